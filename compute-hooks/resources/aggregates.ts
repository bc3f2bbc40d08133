/** Host aggregates: groups of hosts with metadata, some of which are availability zones. */
import Type from 'typebox';
import type { Route } from '#core/api';
import { deleteRows, findRow, insertRows, updateRows } from '#core/state';
import {
  type ComputeCaller,
  collection,
  compute,
  ownTarget,
  parameter,
  type Request,
  requirePolicy,
} from '../caller.ts';
import type { ComputeCore, Db, Tx } from '../core.ts';
import { computeFailure, conflicting, missing, refused } from '../failures.ts';
import * as fields from '../fields.ts';
import { hostsIn } from '../hosts/host-views.ts';
import type { AggregateRow } from '../tables.ts';
import type { View } from './servers/server-views.ts';

const zone = fields.optional(Type.String({ minLength: 1, maxLength: 255, pattern: '^[^:]+$' }));
const hostField = fields.object({ host: fields.name });

type AggregateChange = Partial<AggregateRow>;

export function aggregateRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  const policy = (name: string) => `os_compute_api:os-aggregates:${name}`;
  const write = (
    request: Request,
    change: (row: AggregateRow, transaction: Tx) => AggregateChange | Promise<AggregateChange>,
  ): Promise<AggregateRow> =>
    core.change(async (transaction) => {
      const row = await findAggregate(transaction, parameter(request, 'aggregate_id'));
      const set = await change(row, transaction);
      const after = { ...row, ...set, updated_at_us: core.clock.nowUs() };
      await updateRows(transaction, 'compute_aggregate', { id: row.id }, after);
      return after;
    });
  return [
    ...collection({
      route: (declaration) => compute(declaration),
      path: '/os-aggregates',
      id: 'aggregate_id',
      names: ['aggregate', 'aggregates'],
      policies: {
        list: policy('index'),
        create: policy('create'),
        show: policy('show'),
        update: policy('update'),
        delete: policy('delete'),
      },
      find: (_request, id) => findAggregate(core.db, id),
      views: (request, rows, verb) =>
        rows.map((row) => {
          const { hosts, metadata, ...fresh } = view(request, row);
          // Nova omits `hosts` and `metadata` from the creation response.
          return verb === 'create' ? fresh : { ...fresh, hosts, metadata };
        }),
      list: async () => ({
        rows: await core.db.selectFrom('compute_aggregate').selectAll().orderBy('number').execute(),
      }),
      create: {
        status: 200,
        body: fields.object({
          aggregate: fields.object({ name: fields.name, availability_zone: zone }),
        }),
        run: ({ body: { aggregate } }) =>
          create(core, aggregate.name.trim(), aggregate.availability_zone ?? null),
      },
      update: {
        body: fields.object({
          aggregate: Type.Object(
            { name: Type.Optional(fields.name), availability_zone: zone },
            { additionalProperties: false, minProperties: 1 },
          ),
        }),
        run: (request) => {
          const { name, availability_zone } = request.body.aggregate;
          return write(request, () => ({
            ...(name === undefined ? {} : { name: name.trim() }),
            ...(availability_zone === undefined ? {} : { zone: availability_zone }),
          }));
        },
      },
      delete: {
        status: 200,
        run: (request) =>
          core.change(async (transaction) => {
            const row = await findAggregate(transaction, parameter(request, 'aggregate_id'));
            if (hostsIn(row).length > 0)
              throw refused(
                `Cannot remove host from aggregate ${row.number}. Reason: Host aggregate is not empty.`,
              );
            await deleteRows(transaction, 'compute_aggregate', { id: row.id });
          }),
      },
    }),
    compute.post('/os-aggregates/:aggregate_id/action', {
      // Each action has its own rule.
      policy: 'any-token',
      body: Type.Object(
        {
          add_host: Type.Optional(hostField),
          remove_host: Type.Optional(hostField),
          set_metadata: Type.Optional(
            fields.object({
              metadata: Type.Record(
                Type.String({ minLength: 1, maxLength: 255 }),
                fields.nullable(Type.String({ maxLength: 255 })),
              ),
            }),
          ),
        },
        { additionalProperties: false, minProperties: 1, maxProperties: 1 },
      ),
      handle: async (request) => {
        for (const action of Object.keys(request.body))
          requirePolicy(request, policy(action), ownTarget(request));
        const { add_host: add, remove_host: remove, set_metadata: set } = request.body;
        const after = await write(request, (row, transaction) => {
          if (add !== undefined) return added(transaction, row, add.host);
          if (remove !== undefined) return removed(row, remove.host);
          return metadataAfter(row, set?.metadata ?? {});
        });
        return { body: { aggregate: view(request, after) } };
      },
    }),
    compute.post('/os-aggregates/:aggregate_id/images', {
      policy: policy('update'),
      versions: { from: '2.81' },
      handle: async () => {
        throw computeFailure('not-implemented', {
          what: 'Image caching on hosts (servers boot from clones and need no cache)',
        });
      },
    }),
  ];
}

async function findAggregate(db: Db | Tx, id: string): Promise<AggregateRow> {
  const row = await findRow(db, 'compute_aggregate', {
    number: /^\d{1,10}$/.test(id) ? Number(id) : -1,
  });
  if (row !== undefined) return row;
  throw missing(`Aggregate ${id} could not be found.`);
}

async function create(core: ComputeCore, name: string, zone: string | null): Promise<AggregateRow> {
  return core.change(async (transaction) => {
    const all = await transaction
      .selectFrom('compute_aggregate')
      .select(['name', 'number'])
      .execute();
    if (all.some((one) => one.name === name))
      throw conflicting(`Aggregate ${name} already exists.`);
    const row: AggregateRow = {
      id: core.newId(),
      number: Math.max(0, ...all.map((one) => one.number)) + 1,
      name,
      zone,
      metadata_json: '{}',
      hosts_json: '[]',
      created_at_us: core.clock.nowUs(),
      updated_at_us: null,
    };
    await insertRows(transaction, 'compute_aggregate', row);
    return row;
  });
}

async function added(transaction: Tx, row: AggregateRow, host: string) {
  const known = await findRow(transaction, 'compute_host', { name: host }, ['id']);
  if (known === undefined) throw missing(`Compute host ${host} could not be found.`);
  const hosts = hostsIn(row);
  if (hosts.includes(host)) throw conflicting(`Aggregate ${row.number} already has host ${host}.`);
  if (row.zone !== null) await refuseOtherZone(transaction, row, host);
  return { hosts_json: JSON.stringify([...hosts, host]) };
}

async function refuseOtherZone(transaction: Tx, row: AggregateRow, host: string): Promise<void> {
  const all = await transaction.selectFrom('compute_aggregate').selectAll().execute();
  const other = all.find(
    (one) => one.zone !== null && one.zone !== row.zone && hostsIn(one).includes(host),
  );
  if (other !== undefined)
    throw conflicting(
      `Cannot add host to aggregate ${row.number}. Reason: One or more hosts already in availability zone(s) ['${other.zone}'].`,
    );
}

function removed(row: AggregateRow, host: string) {
  const hosts = hostsIn(row);
  if (!hosts.includes(host)) throw missing(`Aggregate ${row.number} has no host ${host}.`);
  return { hosts_json: JSON.stringify(hosts.filter((one) => one !== host)) };
}

function metadataAfter(
  row: AggregateRow,
  set: Record<string, string | null>,
): Partial<AggregateRow> {
  const { availability_zone: zone, ...others } = set;
  const metadata = fields.parseMap(row.metadata_json);
  for (const [key, value] of Object.entries(others)) {
    if (value === null) delete metadata[key];
    else metadata[key] = value;
  }
  return { metadata_json: JSON.stringify(metadata), ...(zone === undefined ? {} : { zone }) };
}

function view(request: Request, row: AggregateRow): View {
  const metadata = fields.parseMap(row.metadata_json);
  return {
    id: row.number,
    name: row.name,
    availability_zone: row.zone,
    hosts: hostsIn(row),
    metadata: row.zone === null ? metadata : { ...metadata, availability_zone: row.zone },
    created_at: fields.microsTimestamp(row.created_at_us),
    updated_at: fields.microsTimestamp(row.updated_at_us),
    deleted: false,
    deleted_at: null,
    ...(request.minor >= 41 ? { uuid: row.id } : {}),
  };
}
