/** Quota sets of projects, the defaults, and limits as a user sees them. */
import Type from 'typebox';
import { closedObject, type Route } from '#core/api';
import type { QuotaUsage } from '#core/quotas';
import { callerOf, flagOf, parameter, type Request, scoped, type VolumeCaller } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import { volumeFailure } from '../failures.ts';
import { resourceOf } from '../quota-declarations.ts';
import { typeQuotas } from '../quotas.ts';

const service = 'volume';
const path = '/os-quota-sets';
const limit = Type.Union([
  Type.Integer({ minimum: -1, maximum: 2_147_483_647 }),
  Type.String({ pattern: '^(-1|[0-9]{1,10})$' }),
]);
const quotaBody = closedObject({
  quota_set: Type.Record(
    Type.String({ pattern: '^[^\\x00]{1,255}$' }),
    Type.Union([limit, Type.Boolean(), Type.String({ maxLength: 255 })]),
    {
      additionalProperties: false,
      maxProperties: 256,
    },
  ),
});
const classBody = closedObject({
  quota_class_set: Type.Record(
    Type.String({ pattern: '^[^\\x00]{1,255}$' }),
    Type.Union([limit, Type.String()]),
    {
      additionalProperties: false,
      maxProperties: 256,
    },
  ),
});

export function quotaRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { quotas } = core;
  const projectOfPath = (request: Request) => ({ project_id: parameter(request, 'target_id') });
  const limitsOf = async (projectId: string) => {
    await declareTypes(core);
    return named(await quotas.limits(projectId, service));
  };
  return [
    ...scoped.get(`${path}/:target_id`, {
      policy: 'volume_extension:quotas:show',
      target: projectOfPath,
      handle: async (request) => {
        const id = parameter(request, 'target_id');
        await declareTypes(core);
        const set = flagOf(request.query.get('usage'), 'usage')
          ? named(await quotas.usage(id, service), usageView)
          : named(await quotas.limits(id, service));
        return { body: { quota_set: { ...set, id } } };
      },
    }),
    ...scoped.get(`${path}/:target_id/defaults`, {
      policy: 'volume_extension:quotas:show',
      target: projectOfPath,
      handle: async (request) => ({
        body: { quota_set: { ...(await limitsOf('')), id: parameter(request, 'target_id') } },
      }),
    }),
    ...scoped.put(`${path}/:target_id`, {
      policy: 'volume_extension:quotas:update',
      target: projectOfPath,
      body: quotaBody,
      handle: async (request) => {
        const id = parameter(request, 'target_id');
        if (!(await core.projects.exists(id)))
          throw volumeFailure('refused', { why: `Project ID ${id} is not a valid project.` });
        await declareTypes(core);
        await quotas.setLimits(id, await parseLimits(core, id, request.body.quota_set));
        return { body: { quota_set: await limitsOf(id) } };
      },
    }),
    ...scoped.delete(`${path}/:target_id`, {
      policy: 'volume_extension:quotas:delete',
      target: projectOfPath,
      handle: async (request) => {
        await quotas.clearLimits(parameter(request, 'target_id'), service);
        return {};
      },
    }),
    ...scoped.get('/os-quota-class-sets/:class_name', {
      policy: 'volume_extension:quota_classes:get',
      handle: async (request) => ({
        body: {
          quota_class_set: { ...(await limitsOf('')), id: parameter(request, 'class_name') },
        },
      }),
    }),
    ...scoped.put('/os-quota-class-sets/:class_name', {
      policy: 'volume_extension:quota_classes:update',
      body: classBody,
      handle: async (request) => {
        if (parameter(request, 'class_name') !== 'default')
          throw volumeFailure('refused', {
            why: 'Only the quota class default exists. Use that name.',
          });
        const { id: _id, class_name: _name, ...limits } = request.body.quota_class_set;
        await declareTypes(core);
        await quotas.setLimits('', await parseLimits(core, undefined, limits));
        return { body: { quota_class_set: await limitsOf('') } };
      },
    }),
    ...scoped.get('/limits', {
      policy: 'limits_extension:used_limits',
      handle: async (request) => {
        const requested = request.query.get('project_id') ?? request.query.get('tenant_id');
        const caller = callerOf(request);
        const other = caller.isAdmin && request.version.minor >= 39 ? requested : null;
        return {
          body: {
            limits: { rate: [], absolute: await absolute(core, other ?? caller.projectId ?? '') },
          },
        };
      },
    }),
  ];
}

const usageView = (usage: QuotaUsage) => ({
  limit: usage.limit,
  in_use: usage.used,
  // A resource counts as used as soon as its creation begins.
  reserved: 0,
  allocated: 0,
});

function named<T, V = T>(
  set: Readonly<Record<string, T>>,
  view: (value: T) => V = (value) => value as unknown as V,
): Record<string, V> {
  const entries = Object.entries(set).map(([resource, value]) => [
    resource.slice(service.length + 1),
    view(value),
  ]);
  return Object.fromEntries(entries);
}

async function declareTypes(core: VolumeCore): Promise<void> {
  const types = await core.db.selectFrom('volume_type').select('name').execute();
  for (const { name } of types) for (const quota of typeQuotas(name)) core.declareQuota(quota);
}

/** Clients send back the whole quota set, including these fields. */
const noQuotas = new Set(['tenant_id', 'id', 'force', 'skip_validation']);

/** Rejects unknown quotas, and limits below the current usage. */
async function parseLimits(
  core: VolumeCore,
  projectId: string | undefined,
  input: Readonly<Record<string, unknown>>,
): Promise<Record<string, number>> {
  const usage = await core.quotas.usage(projectId ?? '', service);
  const limits: Record<string, number> = {};
  for (const [name, value] of Object.entries(input)) {
    if (noQuotas.has(name)) continue;
    const resource = resourceOf(name);
    const present = Object.hasOwn(usage, resource) ? usage[resource] : undefined;
    if (present === undefined)
      throw volumeFailure('refused', { why: `Bad key(s) in quota set: ${name.slice(0, 64)}` });
    if (!/^(-1|\d{1,10})$/.test(String(value)))
      throw volumeFailure('refused', { why: `Quota limit for ${name} must be an integer` });
    const amount = Number(value);
    if (
      projectId !== undefined &&
      amount >= 0 &&
      name !== 'per_volume_gigabytes' &&
      amount < present.used
    )
      throw volumeFailure('refused', {
        why: `Quota ${name} limit must be equal or greater than existing resources. Current usage is ${present.used} and the requested limit is ${amount}.`,
      });
    limits[resource] = amount;
  }
  return limits;
}

const limitNames: Readonly<Record<string, readonly [limit: string, used: string]>> = {
  volumes: ['maxTotalVolumes', 'totalVolumesUsed'],
  gigabytes: ['maxTotalVolumeGigabytes', 'totalGigabytesUsed'],
  snapshots: ['maxTotalSnapshots', 'totalSnapshotsUsed'],
  backups: ['maxTotalBackups', 'totalBackupsUsed'],
  backup_gigabytes: ['maxTotalBackupGigabytes', 'totalBackupGigabytesUsed'],
};

async function absolute(core: VolumeCore, projectId: string): Promise<Record<string, number>> {
  const usage = await core.quotas.usage(projectId, service);
  const limits: Record<string, number> = {};
  for (const [name, [max, used]] of Object.entries(limitNames)) {
    const present = usage[resourceOf(name)];
    if (present === undefined) continue;
    limits[max] = present.limit;
    limits[used] = present.used;
  }
  return limits;
}
