/** Flavors, with their extra specs and access lists. */

import Type from 'typebox';
import { propertyRoutes, type Route, type Sort } from '#core/api';
import { unlessMissing } from '#core/operations';
import { deleteRows, findRow, findRows, updateRows } from '#core/state';
import {
  type ComputeCaller,
  callerOf,
  compute,
  flagOf,
  ownTarget,
  parameter,
  type Request,
  requirePolicy,
} from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { computeFailure, conflicting, missing, refused } from '../failures.ts';
import * as fields from '../fields.ts';
import type { FlavorRow } from '../tables.ts';
import { pageOf } from './pages.ts';
import { linksOf, type View } from './servers/server-views.ts';

export const defaultFlavors: readonly (readonly [
  id: string,
  name: string,
  memoryMib: number,
  vcpus: number,
  diskGib: number,
])[] = [
  ['1', 'm1.tiny', 512, 1, 1],
  ['2', 'm1.small', 2048, 1, 20],
  ['3', 'm1.medium', 4096, 2, 40],
  ['4', 'm1.large', 8192, 4, 80],
  ['5', 'm1.xlarge', 16_384, 8, 160],
];

/** Creates the default flavors, unless a flavor has ever existed. */
export async function ensureFlavors(core: ComputeCore): Promise<void> {
  const any = await core.db.selectFrom('compute_flavor').select('id').executeTakeFirst();
  if (any !== undefined) return;
  const created_at_us = core.clock.nowUs();
  await core.db
    .insertInto('compute_flavor')
    .values(
      defaultFlavors.map(([id, name, memory_mib, vcpus, disk_gib]) => ({
        id,
        name,
        memory_mib,
        vcpus,
        disk_gib,
        created_at_us,
        ephemeral_gib: 0,
        swap_mib: 0,
        rxtx_factor: '1.0',
        is_public: 1,
        is_disabled: 0,
        description: null,
        specs_json: '{}',
      })),
    )
    .onConflict((conflict) => conflict.doNothing())
    .execute();
}

export async function findFlavor(
  core: ComputeCore,
  request: Request,
  ref: string,
): Promise<FlavorRow> {
  const id = ref.split('/').at(-1) ?? ref;
  const row = await findRow(core.db, 'compute_flavor', { id });
  if (row !== undefined && (await mayUse(core, request, row))) return row;
  throw missing(`Flavor ${id.slice(0, 64)} could not be found.`);
}

/** For a flavor named in a body: a missing or inaccessible one is a bad request. */
export async function requestedFlavor(
  core: ComputeCore,
  request: Request,
  ref: string,
): Promise<FlavorRow> {
  const row = await unlessMissing(findFlavor(core, request, ref));
  if (row === undefined) throw refused(`Flavor ${ref} could not be found.`);
  return row;
}

async function mayUse(core: ComputeCore, request: Request, row: FlavorRow): Promise<boolean> {
  const caller = callerOf(request);
  if (row.is_public === 1 || caller.isAdmin) return true;
  const access = await findRow(
    core.db,
    'compute_flavor_access',
    { flavor_id: row.id, project_id: caller.projectId ?? '' },
    ['flavor_id'],
  );
  return access !== undefined;
}

const createBody = fields.object({
  flavor: fields.object({
    name: fields.name,
    id: fields.optional(
      Type.Union([Type.String({ maxLength: 255, pattern: '^[a-zA-Z0-9. _-]*$' }), Type.Number()]),
    ),
    ram: fields.count(1),
    vcpus: fields.count(1),
    disk: fields.count(0),
    'OS-FLV-EXT-DATA:ephemeral': Type.Optional(fields.count(0)),
    swap: Type.Optional(fields.count(0)),
    rxtx_factor: Type.Optional(
      Type.Union([Type.Number({ minimum: 0 }), Type.String({ pattern: '^[0-9]+(\\.[0-9]+)?$' })]),
    ),
    'os-flavor-access:is_public': Type.Optional(fields.flag),
    description: fields.optional(Type.String({ maxLength: 65_535 })),
  }),
});
const specValue = Type.Union([Type.String({ maxLength: 255 }), Type.Number()]);
const specs = Type.Record(Type.String({ pattern: '^[a-zA-Z0-9-_:. ]{1,255}$' }), specValue, {
  additionalProperties: false,
});

export function flavorView(request: Request, row: FlavorRow): View {
  const { minor } = request;
  return {
    id: row.id,
    name: row.name,
    ram: row.memory_mib,
    disk: row.disk_gib,
    swap: row.swap_mib === 0 && minor < 75 ? '' : row.swap_mib,
    'OS-FLV-EXT-DATA:ephemeral': row.ephemeral_gib,
    'OS-FLV-DISABLED:disabled': row.is_disabled === 1,
    vcpus: row.vcpus,
    'os-flavor-access:is_public': row.is_public === 1,
    rxtx_factor: Number(row.rxtx_factor),
    links: linksOf(request, 'flavors', row.id),
    ...(minor >= 55 ? { description: row.description } : {}),
    ...(minor >= 61 ? { extra_specs: JSON.parse(row.specs_json) as object } : {}),
  };
}

export function flavorRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const theFlavor = (request: Request) =>
    findFlavor(core, request, parameter(request, 'flavor_id'));
  const list = (view: (request: Request, row: FlavorRow) => View) => async (request: Request) => {
    const { rows, links } = await listFlavors(core, request);
    return { body: { flavors: rows.map((row) => view(request, row)), ...links } };
  };
  return [
    compute.get('/flavors', {
      policy: 'os_compute_api:flavors',
      handle: list((request, row) => ({
        id: row.id,
        name: row.name,
        links: linksOf(request, 'flavors', row.id),
        ...(request.minor >= 55 ? { description: row.description } : {}),
      })),
    }),
    compute.get('/flavors/detail', {
      policy: 'os_compute_api:flavors',
      handle: list(flavorView),
    }),
    compute.get('/flavors/:flavor_id', {
      policy: 'os_compute_api:flavors',
      handle: async (request) => ({
        body: { flavor: flavorView(request, await theFlavor(request)) },
      }),
    }),
    compute.post('/flavors', {
      policy: 'os_compute_api:os-flavor-manage:create',
      body: createBody,
      handle: async (request) => ({
        body: { flavor: flavorView(request, await createFlavor(core, request.body.flavor)) },
      }),
    }),
    compute.put('/flavors/:flavor_id', {
      policy: 'os_compute_api:os-flavor-manage:update',
      versions: { from: '2.55' },
      body: fields.object({
        flavor: fields.object({ description: fields.nullable(Type.String({ maxLength: 65_535 })) }),
      }),
      handle: async (request) => {
        const row = await theFlavor(request);
        const { description } = request.body.flavor;
        await updateRows(core.db, 'compute_flavor', { id: row.id }, { description });
        return { body: { flavor: flavorView(request, { ...row, description }) } };
      },
    }),
    compute.delete('/flavors/:flavor_id', {
      policy: 'os_compute_api:os-flavor-manage:delete',
      handle: async (request) => {
        const { id } = await theFlavor(request);
        await core.change(async (transaction) => {
          await deleteRows(transaction, 'compute_flavor_access', { flavor_id: id });
          await deleteRows(transaction, 'compute_flavor', { id });
        });
        return { status: 202 };
      },
    }),
    ...specRoutes(core, theFlavor),
    ...accessRoutes(core, theFlavor),
  ];
}

async function createFlavor(core: ComputeCore, spec: Record<string, unknown>): Promise<FlavorRow> {
  const requested = spec.id;
  const id =
    requested === undefined || requested === null || requested === 'auto' || requested === ''
      ? core.newId()
      : String(requested).trim();
  const row: FlavorRow = {
    id,
    name: String(spec.name).trim(),
    memory_mib: Number(spec.ram),
    vcpus: Number(spec.vcpus),
    disk_gib: Number(spec.disk),
    ephemeral_gib: Number(spec['OS-FLV-EXT-DATA:ephemeral'] ?? 0),
    swap_mib: Number(spec.swap ?? 0),
    rxtx_factor: String(spec.rxtx_factor ?? '1.0'),
    is_public: flagOf(spec['os-flavor-access:is_public'], 'is_public', true) ? 1 : 0,
    is_disabled: 0,
    description: (spec.description as string | null | undefined) ?? null,
    specs_json: '{}',
    created_at_us: core.clock.nowUs(),
  };
  const created = await core.db
    .insertInto('compute_flavor')
    .values(row)
    .onConflict((conflict) => conflict.doNothing())
    .executeTakeFirst();
  if (created.numInsertedOrUpdatedRows !== 1n) {
    const same = await findRow(core.db, 'compute_flavor', { id }, ['id']);
    throw computeFailure('refused-conflict', {
      why:
        same === undefined
          ? `Flavor with name ${row.name} already exists.`
          : `Flavor with ID ${id} already exists.`,
      problem: 'duplicate',
    });
  }
  return row;
}

async function listFlavors(core: ComputeCore, request: Request) {
  const { query } = request;
  const caller = callerOf(request);
  let select = core.db.selectFrom('compute_flavor').selectAll();
  const isPublic = query.get('is_public');
  if (!caller.isAdmin || isPublic === null) {
    const allowed = core.db
      .selectFrom('compute_flavor_access')
      .select('flavor_id')
      .where('project_id', '=', caller.projectId ?? '');
    select = select.where((where) =>
      where.or([where('is_public', '=', 1), where('id', 'in', allowed)]),
    );
  } else if (isPublic.toLowerCase() !== 'none')
    select = select.where('is_public', '=', flagOf(isPublic, 'is_public') ? 1 : 0);
  for (const [name, column] of [
    ['minRam', 'memory_mib'],
    ['minDisk', 'disk_gib'],
  ] as const) {
    const least = query.get(name);
    if (least === null) continue;
    if (!/^\d{1,9}$/.test(least)) throw refused(`Invalid ${name} filter [${least.slice(0, 32)}]`);
    select = select.where(column, '>=', Number(least));
  }
  return await pageOf(core, request, select, { order: orderOf(query), links: 'flavors_links' });
}

function orderOf(query: URLSearchParams): Sort[] {
  const keys: Readonly<Record<string, string>> = {
    flavorid: 'id',
    id: 'id',
    name: 'name',
    memory_mb: 'memory_mib',
    vcpus: 'vcpus',
    root_gb: 'disk_gib',
    ephemeral_gb: 'ephemeral_gib',
    swap: 'swap_mib',
    created_at: 'created_at_us',
    rxtx_factor: 'rxtx_factor',
    is_public: 'is_public',
    disabled: 'is_disabled',
    description: 'description',
  };
  const key = query.get('sort_key') ?? 'flavorid';
  const column = Object.hasOwn(keys, key) ? keys[key] : undefined;
  if (column === undefined) throw refused(`Sort key ${key.slice(0, 64)} is not valid`);
  const direction = query.get('sort_dir') === 'desc' ? 'desc' : 'asc';
  return [column, 'id'].map((one) => [one, direction]);
}

type TheFlavor = (request: Request) => Promise<FlavorRow>;

function specRoutes(core: ComputeCore, theFlavor: TheFlavor): Route<ComputeCaller>[] {
  const policy = (verb: string) => `os_compute_api:os-flavor-extra-specs:${verb}`;
  return propertyRoutes<Request, Route<ComputeCaller>>({
    route: (declaration) => compute(declaration),
    path: '/flavors/:flavor_id/os-extra_specs',
    member: 'extra_specs',
    pairs: specs,
    pair: Type.Record(Type.String(), specValue, { maxProperties: 1 }),
    policies: {
      list: policy('index'),
      merge: policy('create'),
      show: policy('show'),
      set: policy('update'),
      delete: policy('delete'),
    },
    echoes: true,
    read: async (request) => fields.parseMap((await theFlavor(request)).specs_json),
    change: async (request, after) => {
      const { id } = await theFlavor(request);
      return await core.change(async (transaction) => {
        const row = await findRow(transaction, 'compute_flavor', { id }, ['specs_json']);
        if (row === undefined) throw missing(`Flavor ${id} could not be found.`);
        const specs = after(fields.parseMap(row.specs_json));
        const specs_json = JSON.stringify(specs);
        await updateRows(transaction, 'compute_flavor', { id }, { specs_json });
        return specs;
      });
    },
    missing: (request, key) =>
      missing(`Flavor ${parameter(request, 'flavor_id')} has no extra specs with key ${key}.`),
    mismatched: () => refused('Request body and URI mismatch'),
  });
}

function accessRoutes(core: ComputeCore, theFlavor: TheFlavor): Route<ComputeCaller>[] {
  const list = async (id: string) => {
    const rows = await findRows(core.db, 'compute_flavor_access', { flavor_id: id });
    return {
      body: {
        flavor_access: rows.map((row) => ({ flavor_id: row.flavor_id, tenant_id: row.project_id })),
      },
    };
  };
  const tenant = fields.object({ tenant: Type.String({ minLength: 1, maxLength: 255 }) });
  return [
    compute.get('/flavors/:flavor_id/os-flavor-access', {
      policy: 'os_compute_api:os-flavor-access',
      handle: async (request) => {
        const row = await theFlavor(request);
        if (row.is_public === 1) throw missing('Access list not available for public flavors.');
        return list(row.id);
      },
    }),
    compute.post('/flavors/:flavor_id/action', {
      // Each action has its own rule.
      policy: 'any-token',
      body: Type.Object(
        { addTenantAccess: Type.Optional(tenant), removeTenantAccess: Type.Optional(tenant) },
        { additionalProperties: false, minProperties: 1, maxProperties: 1 },
      ),
      handle: async (request) => {
        const { addTenantAccess: add, removeTenantAccess: remove } = request.body;
        const rule = add === undefined ? 'remove_tenant_access' : 'add_tenant_access';
        requirePolicy(request, `os_compute_api:os-flavor-access:${rule}`, ownTarget(request));
        const row = await theFlavor(request);
        if (row.is_public === 1) throw conflicting('Can not add access to a public flavor.');
        if (add !== undefined) {
          await core.checkProject(add.tenant);
          const created = await core.db
            .insertInto('compute_flavor_access')
            .values({ flavor_id: row.id, project_id: add.tenant })
            .onConflict((conflict) => conflict.doNothing())
            .executeTakeFirst();
          if (created.numInsertedOrUpdatedRows !== 1n)
            throw conflicting(
              `Flavor access already exists for flavor ${row.id} and project ${add.tenant} combination.`,
            );
        } else if (remove !== undefined) {
          const removed = await core.db
            .deleteFrom('compute_flavor_access')
            .where('flavor_id', '=', row.id)
            .where('project_id', '=', remove.tenant)
            .executeTakeFirst();
          if (removed.numDeletedRows !== 1n)
            throw missing(`Flavor access not found for ${row.id} / ${remove.tenant} combination.`);
        }
        return list(row.id);
      },
    }),
  ];
}
