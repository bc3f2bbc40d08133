/** Quotas. Octavia accepts and shows two spellings of two of them. */
import { type Caller, callerOf, parameter, type Route, type View } from '#core/api';
import { type BalancerCore, type Request, route } from '../core.ts';
import { integer, nullable, readChanges } from '../model/fields.ts';
import { kinds } from '../model/tree.ts';
import { ruleOf } from '../policies.ts';
import { inputOf, ownProject, wrappedSchema } from './collection.ts';
import { listReply } from './listing.ts';

const service = 'balancer';
const names = [...kinds, 'load_balancer', 'health_monitor'];
const resourceOf = (name: string): string => `${service}.${name.replace('_', '')}`;
const fields = Object.fromEntries(
  names.map((name) => [name, nullable(integer(-1, 2_000_000_000))]),
);

export function quotaRoutes(core: BalancerCore): Route<Caller>[] {
  const path = '/lbaas/quotas/:project_id';
  const project = (request: Request): string => parameter(request, 'project_id');
  const show = async (scope: string): Promise<View> => {
    const limits = await core.cloud.quotas.limits(scope, service);
    return Object.fromEntries(names.map((name) => [name, limits[resourceOf(name)]]));
  };
  return [
    route.get('/lbaas/quotas', {
      policy: ruleOf('quota', 'get_all'),
      target: ownProject,
      handle: async (request) => {
        const seesAll = request.may(ruleOf('quota', 'get_all-global'));
        const views: View[] = [];
        for (const id of (await core.cloud.quotas.listLimits(service)).keys())
          if (id !== '' && (seesAll || id === callerOf(request).projectId))
            views.push({ project_id: id, ...(await show(id)) });
        return listReply(request, 'quotas', views);
      },
    }),
    route.get('/lbaas/quotas/defaults', {
      policy: ruleOf('quota', 'get_defaults'),
      target: ownProject,
      handle: async () => ({ body: { quota: await show('') } }),
    }),
    route.get(path, {
      policy: ruleOf('quota', 'get_one'),
      target: ({ params }) => params,
      handle: async (request) => ({ body: { quota: await show(project(request)) } }),
    }),
    route.put(path, {
      policy: ruleOf('quota', 'put'),
      body: wrappedSchema('quota'),
      handle: async (request) => {
        const input = Object.entries(readChanges(fields, inputOf(request, 'quota')));
        const limits = input.map(([name, limit]) => [resourceOf(name), limit ?? undefined]);
        await core.cloud.quotas.setLimits(project(request), Object.fromEntries(limits));
        return { status: 202, body: { quota: await show(project(request)) } };
      },
    }),
    route.delete(path, {
      policy: ruleOf('quota', 'delete'),
      handle: async (request) => {
        await core.cloud.quotas.clearLimits(project(request), service);
        return { status: 202 };
      },
    }),
  ];
}
