/** Snapshots of volumes. */
import { sql } from 'kysely';
import Type, { type Static } from 'typebox';
import { type ApiReply, closedObject, type Route } from '#core/api';
import { updateRows } from '#core/state';
import {
  callerOf,
  flagOf,
  listingRoutes,
  parameter,
  type Request,
  scoped,
  type VolumeCaller,
} from '../caller.ts';
import { beginSnapshotDelete, takeSnapshots } from '../changes/snapshots.ts';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { volumeFailure } from '../failures.ts';
import * as fields from '../fields.ts';
import { asOfName, retainedInstant } from '../instants.ts';
import { listRows, type Page } from '../listing.ts';
import { reserveVolumeQuota, snapshotAmounts } from '../quotas.ts';
import { targetOf, visibleRow } from '../rows.ts';
import { snapshotStatus } from '../status/status.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { SnapshotRow, VolumeRow } from '../tables.ts';
import { refuseTakenName, uniqueName } from '../unique-names.ts';
import { atLeast } from '../versions.ts';
import { pageReply, type View } from '../views.ts';
import { volumeDetailsOf } from '../volume-details.ts';
import { typeNameOf } from '../workflows/change-volume.ts';
import { requireVolumeRow } from '../workflows/create-volume.ts';

const described = {
  ...fields.described,
  display_name: fields.optional(fields.text),
  display_description: fields.optional(fields.text),
};
/** An extension: further volumes, which each get such a snapshot at the same moment. */
const othersName = 'pileus:other_volume_ids';
const createBody = closedObject({
  snapshot: Type.Object({
    volume_id: fields.nullable(fields.uuid),
    ...described,
    force: Type.Optional(fields.flagOrNull),
    [othersName]: Type.Optional(Type.Array(fields.uuid, { maxItems: 63 })),
    metadata: fields.optional(fields.metadata),
  }),
});
const updateBody = closedObject({
  snapshot: Type.Object(described, { additionalProperties: false, minProperties: 1 }),
});
type Described = { [K in keyof typeof described]?: string | null };

export function snapshotRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const { db } = core;
  const target = targetOf(db, 'volume_snapshot', 'snapshot_id');
  const theSnapshot = (request: Request, from: typeof db | Tx = db) =>
    visibleRow(from, request, 'volume_snapshot', parameter(request, 'snapshot_id'));
  const reply = (request: Request, row: SnapshotRow): ApiReply => ({
    body: { snapshot: snapshotView(request, row) },
  });
  const list = (full: boolean) => async (request: Request) =>
    pageReply(request, 'snapshots', await listSnapshots(core, request), (row) =>
      full ? snapshotDetail(request, row) : snapshotSummary(request, row),
    );
  return [
    ...listingRoutes('/snapshots', { policy: 'volume:get_all_snapshots' }, list),
    ...scoped.post('/snapshots', {
      policy: 'volume:create_snapshot',
      body: createBody,
      handle: async (request) => {
        const [first, ...others] = await core.change((transaction) =>
          createSnapshots(core, transaction, request, request.body.snapshot),
        );
        const views = others.map((row) => snapshotView(request, row));
        const more = others.length > 0 && { 'pileus:other_snapshots': views };
        return { status: 202, body: { snapshot: first && snapshotView(request, first), ...more } };
      },
    }),
    ...scoped.get('/snapshots/:snapshot_id', {
      policy: 'volume:get_snapshot',
      target,
      handle: async (request) => ({
        body: { snapshot: snapshotDetail(request, await theSnapshot(request)) },
      }),
    }),
    ...scoped.put('/snapshots/:snapshot_id', {
      policy: 'volume:update_snapshot',
      target,
      body: updateBody,
      handle: async (request) => {
        const row = await theSnapshot(request);
        const spec = namesOf(request.body.snapshot);
        const named = new Set(
          Object.keys(request.body.snapshot).map((name) => name.replace('display_', '')),
        );
        const after = {
          ...(named.has('name') ? { name: spec.name } : {}),
          ...(named.has('description') ? { description: spec.description } : {}),
          updated_at_us: core.clock.nowUs(),
        };
        return await core.changeOf(row.project_id, async (transaction) => {
          const present = await theSnapshot(request, transaction);
          const isRenamed = named.has('name') && spec.name !== present.name;
          const own = isRenamed && (await takeFromSchedule(core, transaction, request, present));
          await updateRows(transaction, 'volume_snapshot', { id: row.id }, after);
          return reply(request, { ...present, ...own, ...after });
        });
      },
    }),
    ...scoped.delete('/snapshots/:snapshot_id', {
      policy: 'volume:delete_snapshot',
      target,
      handle: async (request) => {
        await core.change(async (transaction) =>
          beginSnapshotDelete(core, transaction, request, await theSnapshot(request, transaction)),
        );
        return { status: 202 };
      },
    }),
  ];
}

/** A scheduled snapshot that is renamed becomes an ordinary snapshot, which stays until deleted. */
async function takeFromSchedule(
  core: VolumeCore,
  transaction: Tx,
  request: Request,
  row: SnapshotRow,
): Promise<Partial<SnapshotRow>> {
  if (row.scheduled !== 1) return {};
  const own = { scheduled: 0, user_id: callerOf(request).userId };
  await updateRows(transaction, 'volume_snapshot', { id: row.id }, own);
  const volume = await requireVolumeRow({ db: transaction }, row.volume_id);
  const amounts = snapshotAmounts(await typeNameOf(transaction, volume.type_id), {
    ...row,
    ...own,
  });
  await reserveVolumeQuota(core, transaction, row.project_id, row.id, amounts);
  await recordVolumeUsage(core, transaction, 'snapshot', row.id);
  return own;
}

const namesOf = (spec: Described) => ({
  name: fields.trimmed(spec.name ?? spec.display_name),
  description: fields.trimmed(spec.description ?? spec.display_description),
});

async function refuseBusy(
  transaction: Tx,
  request: Request,
  volume: VolumeRow,
  force: unknown,
): Promise<void> {
  const newer = request.version.minor >= 66;
  const forced = force === undefined || force === null ? undefined : flagOf(force, 'force');
  if (newer && forced === false)
    throw volumeFailure('refused', {
      why: "Since microversion 3.66 the 'force' flag is invalid for this request. For backward compatibility, however, when the 'force' flag is passed with a value evaluating to True, it is silently ignored.",
    });
  const { status } = await volumeDetailsOf(transaction, volume);
  if (status === 'available' || (status === 'in-use' && (newer || forced === true))) return;
  throw volumeFailure('invalid-volume', {
    why: `Volume ${volume.id} status must be available${newer ? ' or in-use' : ''}, but current status is: ${status}.`,
  });
}

async function createSnapshots(
  core: VolumeCore,
  transaction: Tx,
  request: Request,
  spec: Static<typeof createBody>['snapshot'],
): Promise<SnapshotRow[]> {
  const { [othersName]: others = [] } = spec;
  const asOf = spec.metadata?.[asOfName];
  if (asOf !== undefined && others.length > 0)
    throw volumeFailure('invalid-input', {
      why: `${asOfName} applies to one volume. Omit ${othersName}.`,
    });
  const names = {
    ...namesOf(spec),
    metadata_json: JSON.stringify(spec.metadata ?? {}),
    group_snapshot_id: null,
  };
  const volumes: VolumeRow[] = [];
  let when = {};
  for (const id of [spec.volume_id ?? 'None', ...others]) {
    const volume = await visibleRow(transaction, request, 'volume', id);
    await refuseBusy(transaction, request, volume, spec.force);
    if (asOf !== undefined) when = { atMs: await retainedInstant(core, volume.id, asOf) };
    const named = { name: names.name, project_id: volume.project_id };
    await refuseTakenName(transaction, 'volume_snapshot', named, spec.metadata?.[uniqueName]);
    volumes.push(volume);
  }
  const { rows, operationId } = await takeSnapshots(core, transaction, request, {
    volumes,
    fields: names,
    ...when,
  });
  return rows.map((row) => ({
    ...row,
    operation_id: operationId,
    operation_kind: 'snapshot.create',
  }));
}

async function listSnapshots(core: VolumeCore, request: Request): Promise<Page<SnapshotRow>> {
  const { query } = request;
  const status = query.get('status');
  const metadata = request.version.minor >= 22 ? query.get('metadata') : null;
  const pairs = metadata === null ? [] : Object.entries(fields.parseDictionary(metadata));
  const none = request.version.minor >= 65 && !flagOf(query.get('consumes_quota'), '', true);
  return listRows(core, request, 'volume_snapshot', {
    filters: ['id', 'name', 'volume_id', 'display_name'],
    sortKeys: ['name', 'display_name', 'size', 'volume_size'],
    where: none ? [sql<boolean>`1 = 0`] : [],
    keep: (batch) =>
      batch.filter((row) => {
        if (status !== null && snapshotStatus(row) !== status) return false;
        const present = fields.parseMap(row.metadata_json);
        return pairs.every(([key, value]) => present[key] === value);
      }),
  });
}

function snapshotSummary(_request: Request, row: SnapshotRow): View {
  return {
    id: row.id,
    name: row.name,
    description: row.description,
    volume_id: row.volume_id,
    status: snapshotStatus(row),
    size: row.size_gib,
    metadata: fields.parseMap(row.metadata_json),
    created_at: fields.timeOf(row.created_at_us),
    updated_at: fields.timeOf(row.updated_at_us),
    ...(row.scheduled === 1 && { 'pileus:scheduled': true }),
  };
}

function snapshotDetail(request: Request, row: SnapshotRow): View {
  return {
    ...snapshotView(request, row),
    'os-extended-snapshot-attributes:progress':
      row.said_progress ?? (row.made === 1 ? '100%' : '0%'),
    'os-extended-snapshot-attributes:project_id': row.project_id,
  };
}

/** The response to a create or an update. */
export function snapshotView(request: Request, row: SnapshotRow): View {
  return {
    ...snapshotSummary(request, row),
    ...(request.version.minor >= 14 ? { group_snapshot_id: row.group_snapshot_id } : {}),
    ...(atLeast(request, 'snapshotUser') ? { user_id: row.user_id } : {}),
    ...(atLeast(request, 'consumesQuota') ? { consumes_quota: true } : {}),
  };
}
