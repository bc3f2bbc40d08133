/** Quotas and limits. */
import Type from 'typebox';
import type { Route } from '#core/api';
import {
  type ComputeCaller,
  callerOf,
  compute,
  parameter,
  projectOf,
  type Request,
} from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { refused, schemaInvalid } from '../failures.ts';
import * as fields from '../fields.ts';
import { olderQuotaLimits, resourceOf } from '../quota-declarations.ts';
import type { View } from './servers/server-views.ts';

const counted = [
  'instances',
  'cores',
  'ram',
  'key_pairs',
  'metadata_items',
  'server_groups',
  'server_group_members',
];
/** Quotas that exist only before 2.36, or before 2.57 for injected files. */
const older = Object.keys(olderQuotaLimits);

const amount = Type.Union([
  Type.Integer({ minimum: -1, maximum: 2_147_483_647 }),
  Type.String({ pattern: '^-?[0-9]{1,10}$' }),
]);

const amounts = Object.fromEntries(
  [...counted, ...older].map((name) => [name, Type.Optional(amount)]),
);

function limitsIn(
  { minor }: Request,
  spec: Readonly<Record<string, unknown>>,
): Record<string, number> {
  const known = namesAt(minor);
  const other = [...counted, ...older].find(
    (name) => Number(spec[name] ?? -1) !== -1 && !known.includes(name),
  );
  if (other !== undefined)
    throw schemaInvalid(`Additional properties are not allowed ('${other}' was unexpected)`);
  const named = known.filter((name) => spec[name] !== undefined);
  return Object.fromEntries(named.map((name) => [resourceOf(name), Number(spec[name])]));
}

export function quotaRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [...quotaSetRoutes(core), ...limitRoutes(core)];
}

const namesAt = (minor: number) => [
  ...counted,
  ...older.filter(
    (name) =>
      (minor < 57 || !name.startsWith('injected')) && (minor < 36 || name.startsWith('injected')),
  ),
];

function quotaSetRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const path = '/os-quota-sets/:project_id';
  const target = (request: Request) => ({ project_id: parameter(request, 'project_id') });
  const limits = async (scope: string) => {
    const all = await core.quotas.limits(scope, 'compute');
    return (name: string) => all[resourceOf(name)] ?? -1;
  };
  const set = async (request: Request, scope: string): Promise<View> => {
    const limit = await limits(scope);
    return Object.fromEntries(namesAt(request.minor).map((name) => [name, limit(name)]));
  };
  const theProject = async (request: Request) => {
    const id = parameter(request, 'project_id');
    await core.checkProject(id);
    return id;
  };
  return [
    compute.get(path, {
      policy: 'os_compute_api:os-quota-sets:show',
      target,
      handle: async (request) => {
        const id = await theProject(request);
        return { body: { quota_set: { id, ...(await set(request, id)) } } };
      },
    }),
    compute.get(`${path}/defaults`, {
      policy: 'os_compute_api:os-quota-sets:defaults',
      handle: async (request) => ({
        body: { quota_set: { id: parameter(request, 'project_id'), ...(await set(request, '')) } },
      }),
    }),
    compute.get(`${path}/detail`, {
      policy: 'os_compute_api:os-quota-sets:show',
      target,
      handle: async (request) => {
        const id = await theProject(request);
        const usage = await core.quotas.usage(id, 'compute');
        const detail = Object.fromEntries(
          namesAt(request.minor).map((name) => {
            const { limit = -1, used = 0 } = usage[resourceOf(name)] ?? {};
            return [name, { limit, in_use: used, reserved: 0 }];
          }),
        );
        return { body: { quota_set: { id, ...detail } } };
      },
    }),
    compute.put(path, {
      policy: 'os_compute_api:os-quota-sets:update',
      body: fields.object({
        quota_set: fields.object({ ...amounts, force: Type.Optional(fields.flag) }),
      }),
      handle: async (request) => {
        const id = await theProject(request);
        const spec = request.body.quota_set as Record<string, unknown>;
        await core.quotas.setLimits(id, limitsIn(request, spec));
        return { body: { quota_set: await set(request, id) } };
      },
    }),
    compute.delete(path, {
      policy: 'os_compute_api:os-quota-sets:delete',
      handle: async (request) => {
        await core.quotas.clearLimits(parameter(request, 'project_id'), 'compute');
        return { status: 202 };
      },
    }),
    compute.put('/os-quota-class-sets/:class_id', {
      policy: 'os_compute_api:os-quota-class-sets:update',
      body: fields.object({ quota_class_set: fields.object(amounts) }),
      handle: async (request) => {
        if (parameter(request, 'class_id') !== 'default')
          throw refused('Only the quota class default exists. Use that name.');
        const spec = request.body.quota_class_set as Record<string, unknown>;
        await core.quotas.setLimits('', limitsIn(request, spec));
        return { body: { quota_class_set: await set(request, '') } };
      },
    }),
    compute.get('/os-quota-class-sets/:class_id', {
      policy: 'os_compute_api:os-quota-class-sets:show',
      handle: async (request) => ({
        body: {
          quota_class_set: { id: parameter(request, 'class_id'), ...(await set(request, '')) },
        },
      }),
    }),
  ];
}

function limitRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [
    compute.get('/limits', {
      policy: 'os_compute_api:limits',
      handle: async (request) => {
        const requested = request.query.get('tenant_id');
        const scope =
          requested !== null && callerOf(request).isAdmin ? requested : projectOf(request);
        const usage = await core.quotas.usage(scope, 'compute');
        const of = (name: string) => usage[resourceOf(name)] ?? { limit: -1, used: 0 };
        const absolute = {
          maxTotalInstances: of('instances').limit,
          maxTotalCores: of('cores').limit,
          maxTotalRAMSize: of('ram').limit,
          maxTotalKeypairs: of('key_pairs').limit,
          maxServerMeta: of('metadata_items').limit,
          maxServerGroups: of('server_groups').limit,
          maxServerGroupMembers: of('server_group_members').limit,
          totalInstancesUsed: of('instances').used,
          totalCoresUsed: of('cores').used,
          totalRAMUsed: of('ram').used,
          totalServerGroupsUsed: of('server_groups').used,
          ...(request.minor < 57
            ? {
                maxPersonality: of('injected_files').limit,
                maxPersonalitySize: of('injected_file_content_bytes').limit,
              }
            : {}),
          ...(request.minor < 39 ? { maxImageMeta: of('metadata_items').limit } : {}),
          ...(request.minor < 36
            ? {
                maxSecurityGroups: of('security_groups').limit,
                maxSecurityGroupRules: of('security_group_rules').limit,
                maxTotalFloatingIps: of('floating_ips').limit,
                totalFloatingIpsUsed: 0,
                totalSecurityGroupsUsed: 0,
              }
            : {}),
        };
        return { body: { limits: { rate: [], absolute } } };
      },
    }),
  ];
}
