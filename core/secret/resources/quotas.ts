/** A project's effective quotas, and the overrides that administrators set. */
import Type from 'typebox';
import { type ApiReply, closedObject, type Route } from '#core/api';
import { json, parameter, projectOf, type Request, route, type SecretCaller } from '../caller.ts';
import type { SecretCore } from '../core.ts';
import { invalid, missing } from '../failures.ts';
import { pageReply, pagingOf } from '../paging.ts';
import { quotaService, resourceOf, secretQuotaNames } from '../quota-declarations.ts';

const amount = Type.Optional(
  Type.Integer({ minimum: Number.MIN_SAFE_INTEGER, maximum: Number.MAX_SAFE_INTEGER }),
);
const body = closedObject({
  project_quotas: closedObject({
    secrets: amount,
    orders: amount,
    containers: amount,
    consumers: amount,
    // Barbican also has a quota for CAs, which limits nothing here.
    cas: amount,
  }),
});

export function quotaRoutes(core: SecretCore): Route<SecretCaller>[] {
  const path = '/v1/project-quotas/:project_id';
  return [
    route.get('/v1/quotas', {
      policy: 'quotas:get',
      handle: async (request) => {
        const usage = await core.quotas.usage(projectOf(request), quotaService);
        const limits = secretQuotaNames.map((name) => [name, usage[resourceOf(name)]?.limit ?? -1]);
        return { body: { quotas: { ...Object.fromEntries(limits), cas: -1 } } };
      },
    }),
    route.get('/v1/project-quotas', {
      policy: 'project_quotas:get',
      handle: (request) => listQuotas(core, request),
    }),
    route.get(path, {
      policy: 'project_quotas:get',
      handle: async (request) => {
        const quotas = await quotasOf(core, parameter(request, 'project_id'));
        if (quotas === undefined) throw missing('Project quotas not found.');
        return { body: { project_quotas: quotas } };
      },
    }),
    route.put(path, {
      policy: 'project_quotas:put',
      mediaTypes: json,
      body,
      handle: async (request) => {
        const { cas, ...requested } = request.body.project_quotas;
        if (cas !== undefined && cas >= 0)
          throw invalid('CA quotas are not implemented. Set cas to -1.');
        // Omitted quotas return to the default. As in Barbican, any negative value means unlimited.
        const limits = secretQuotaNames.map((name) => [
          resourceOf(name),
          requested[name] && Math.max(-1, requested[name]),
        ]);
        await core.quotas.setLimits(parameter(request, 'project_id'), Object.fromEntries(limits));
        return { status: 204 };
      },
    }),
    route.delete(path, {
      policy: 'project_quotas:delete',
      handle: async (request) => {
        const projectId = parameter(request, 'project_id');
        if ((await quotasOf(core, projectId)) === undefined)
          throw missing('Project quotas not found.');
        await core.quotas.clearLimits(projectId, quotaService);
        return { status: 204 };
      },
    }),
  ];
}

/** A project's overrides, with null for a default. Undefined if the project has no overrides. */
async function quotasOf(core: SecretCore, projectId: string) {
  const limits = (await core.quotas.listLimits(quotaService)).get(projectId);
  if (limits === undefined) return undefined;
  const own = secretQuotaNames.map((name) => [name, limits[resourceOf(name)] ?? null]);
  return { ...Object.fromEntries(own), cas: null };
}

async function listQuotas(core: SecretCore, request: Request): Promise<ApiReply> {
  const page = pagingOf(core, request);
  const scopes = [...(await core.quotas.listLimits(quotaService)).keys()];
  const entries = [];
  for (const scope of scopes.slice(page.offset, page.offset + page.limit))
    entries.push({ project_id: scope, project_quotas: await quotasOf(core, scope) });
  const total = scopes.length;
  return pageReply(request, 'project-quotas', 'project_quotas', { ...page, total, entries });
}
