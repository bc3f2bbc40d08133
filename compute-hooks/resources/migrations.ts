/** Server migrations: listing them, and aborting or force-completing a live migration. */
import { createHash } from 'node:crypto';
import Type from 'typebox';
import type { Route } from '#core/api';
import { type ComputeCaller, callerOf, compute, parameter, type Request } from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { missing, refused } from '../failures.ts';
import * as fields from '../fields.ts';
import { microsTimestamp } from '../fields.ts';
import { record } from '../operations.ts';
import { serverInPath, serverTarget } from '../rows.ts';
import type { MigrationRow } from '../tables.ts';
import { pageOf } from './pages.ts';
import type { View } from './servers/server-views.ts';
import { changesIn } from './time-filter.ts';

/** Nova reports a flavor's database row number here, so derive a stable number from the ID. */
const flavorNumber = (id: string): number =>
  /^\d{1,9}$/.test(id)
    ? Number(id)
    : createHash('sha256').update(id).digest().readUInt32BE() % 2_147_483_647;

export function migrationRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const target = serverTarget(core);
  const path = '/servers/:server_id/migrations';
  const policy = (name: string) => `os_compute_api:servers:migrations:${name}`;
  return [
    compute.get('/os-migrations', {
      policy: 'os_compute_api:os-migrations:index',
      handle: async (request) => {
        const { rows, links } = await list(core, request);
        return { body: { migrations: rows.map((row) => summary(request, row)), ...links } };
      },
    }),
    compute.get(path, {
      policy: policy('index'),
      versions: { from: '2.23' },
      target,
      handle: async (request) => {
        const server = await serverInPath(core, request);
        const rows = await runningMigrations(core, server.id).execute();
        return { body: { migrations: rows.map((row) => detail(core, request, row)) } };
      },
    }),
    compute.get(`${path}/:migration_id`, {
      policy: policy('show'),
      versions: { from: '2.23' },
      target,
      handle: async (request) => ({
        body: { migration: detail(core, request, await theMigration(core, request)) },
      }),
    }),
    compute.delete(`${path}/:migration_id`, {
      policy: policy('delete'),
      versions: { from: '2.24' },
      target,
      handle: async (request) => {
        const row = await theMigration(core, request);
        const server = await serverInPath(core, request);
        await core.operations.cancel(row.id);
        await core.change((tx) => record(core, tx, request, server, 'live_migration_cancel'));
        return { status: 202 };
      },
    }),
    compute.post(`${path}/:migration_id/action`, {
      policy: policy('force_complete'),
      versions: { from: '2.22' },
      target,
      body: fields.object({ force_complete: Type.Null() }),
      handle: async (request) => {
        await theMigration(core, request);
        const server = await serverInPath(core, request);
        // A paused guest dirties no more memory, so the copy can finish.
        await core.host(server.host).hypervisor.pause(server.id);
        await core.change((tx) =>
          record(core, tx, request, server, 'live_migration_force_complete'),
        );
        return { status: 202 };
      },
    }),
  ];
}

const runningMigrations = (core: ComputeCore, serverId: string) =>
  core.db
    .selectFrom('compute_migration')
    .selectAll()
    .where('server_id', '=', serverId)
    .where('kind', '=', 'live-migration')
    .where('status', '=', 'running');

async function theMigration(core: ComputeCore, request: Request): Promise<MigrationRow> {
  const server = await serverInPath(core, request);
  const id = parameter(request, 'migration_id');
  const row = await core.db
    .selectFrom('compute_migration')
    .selectAll()
    .where('server_id', '=', server.id)
    .where('number', '=', /^\d{1,10}$/.test(id) ? Number(id) : -1)
    .executeTakeFirst();
  if (row === undefined)
    throw missing(`Migration ${id.slice(0, 64)} for server ${server.id} could not be found.`);
  if (row.kind !== 'live-migration' || row.status !== 'running')
    throw refused(
      `Migration ${row.number} state of instance ${server.id} is ${row.status}. Cannot force_complete while the migration is in this state.`,
    );
  return row;
}

const filters = {
  host: 'host',
  instance_uuid: 'server_id',
  status: 'status',
  migration_type: 'kind',
  source_compute: 'source_host',
  project_id: 'project_id',
  user_id: 'user_id',
} as const;

async function list(core: ComputeCore, request: Request) {
  callerOf(request);
  let query = core.db.selectFrom('compute_migration').selectAll();
  for (const [name, column] of Object.entries(filters)) {
    const value = request.query.get(name);
    if (value === null) continue;
    query =
      column === 'host'
        ? query.where((where) =>
            where.or([where('source_host', '=', value), where('target_host', '=', value)]),
          )
        : query.where(column, '=', value);
  }
  const { since, before } = request.minor >= 59 ? changesIn(request) : {};
  if (since !== undefined) query = query.where('updated_at_us', '>=', since);
  if (before !== undefined) query = query.where('updated_at_us', '<=', before);
  const paging = { links: 'migrations_links', since: 59 };
  return await pageOf(core, request, query, { ...paging, order: [['number', 'desc']] });
}

function summary({ minor }: Request, row: MigrationRow): View {
  return {
    ...commonFields(minor, row),
    instance_uuid: row.server_id,
    old_instance_type_id: flavorNumber(row.old_flavor),
    new_instance_type_id: flavorNumber(row.new_flavor),
    ...(minor >= 23 ? { migration_type: row.kind, links: [] } : {}),
  };
}

function detail(core: ComputeCore, { minor }: Request, row: MigrationRow): View {
  const progress = core.moving.get(row.id);
  return {
    ...commonFields(minor, row),
    server_uuid: row.server_id,
    memory_total_bytes: progress?.totalBytes ?? null,
    memory_processed_bytes: progress?.doneBytes ?? null,
    memory_remaining_bytes: progress?.leftBytes ?? null,
    // Disks are shared volumes, and are not copied.
    disk_total_bytes: 0,
    disk_processed_bytes: 0,
    disk_remaining_bytes: 0,
  };
}

function commonFields(minor: number, row: MigrationRow): View {
  return {
    id: row.number,
    source_node: row.source_host,
    source_compute: row.source_host,
    dest_node: row.target_host,
    dest_compute: row.target_host,
    dest_host: row.target_host,
    status: row.status,
    created_at: microsTimestamp(row.created_at_us),
    updated_at: microsTimestamp(row.updated_at_us),
    ...(minor >= 59 ? { uuid: row.id } : {}),
    ...(minor >= 80 ? { user_id: row.user_id, project_id: row.project_id } : {}),
  };
}
