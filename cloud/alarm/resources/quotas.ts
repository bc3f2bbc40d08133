/** Routes for the alarm quota of a project. */
import Type from 'typebox';
import type { Route } from '#core/api';
import { unlimited } from '#core/quotas';
import { type AlarmCaller, alarmUserOf, json, parameter, type Request, route } from '../caller.ts';
import { type AlarmCore, alarmQuota } from '../core.ts';

const service = 'alarm';

const body = Type.Object({
  project_id: Type.String({ minLength: 1, maxLength: 64 }),
  quotas: Type.Array(
    Type.Object({ resource: Type.Literal('alarms'), limit: Type.Integer({ minimum: -1 }) }),
    { maxItems: 1 },
  ),
});

export function quotaRoutes(core: AlarmCore): Route<AlarmCaller>[] {
  const answer = async (projectId: string) => {
    const limit = (await core.quotas.usage(projectId, service))[alarmQuota]?.limit ?? unlimited;
    return { project_id: projectId, quotas: [{ resource: 'alarms', limit }] };
  };
  const projectIn = (request: Request) =>
    request.params.project_id ?? alarmUserOf(request).projectId;
  return [
    ...['/v2/quotas', '/v2/quotas/:project_id'].map((path) =>
      route.get(path, {
        policy: 'telemetry:get_quotas',
        target: (request) => ({ project_id: projectIn(request) }),
        handle: async (request) => ({ body: await answer(projectIn(request)) }),
      }),
    ),
    route.post('/v2/quotas', {
      policy: 'telemetry:update_quotas',
      mediaTypes: json,
      body,
      handle: async ({ body: { project_id: projectId, quotas } }) => {
        for (const { limit } of quotas)
          await core.quotas.setLimits(projectId, { [alarmQuota]: limit });
        return { status: 201, body: await answer(projectId) };
      },
    }),
    route.delete('/v2/quotas/:project_id', {
      policy: 'telemetry:delete_quotas',
      handle: async (request) => {
        await core.quotas.clearLimits(parameter(request, 'project_id'), service);
        return { status: 204 };
      },
    }),
  ];
}
