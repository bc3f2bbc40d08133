/** Volume transfers between projects: an offer with an auth key, and its acceptance. */

import { Buffer } from 'node:buffer';
import { createHmac, timingSafeEqual } from 'node:crypto';
import Type from 'typebox';
import { pollUntil, randomHex } from '#common';
import { parseRecord } from '#common/credential-record';
import { closedObject, type Route } from '#core/api';
import { deleteRows, findRow, findRows, insertRows, updateRows } from '#core/state';
import {
  callerOf,
  flagOf,
  isVisible,
  listingRoutes,
  parameter,
  projectOf,
  type Request,
  scoped,
  type VolumeCaller,
} from '../caller.ts';
import { refuseWhileCloning } from '../changes/readiness.ts';
import { beginSnapshotDelete } from '../changes/snapshots.ts';
import type { VolumeCore } from '../core.ts';
import type { Db, Tx } from '../database.ts';
import { notFound, volumeFailure } from '../failures.ts';
import * as fields from '../fields.ts';
import { keptHolderOf, reserveVolumeQuota, snapshotAmounts, volumeAmounts } from '../quotas.ts';
import { isRestoredOffer } from '../recovery/restored-offers.ts';
import { visibleRow } from '../rows.ts';
import { scheduledSnapshots } from '../schedules/schedule-rows.ts';
import { beginRowOperation } from '../status/operations.ts';
import { snapshotStatus } from '../status/status.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { TransferRow, VolumeRow } from '../tables.ts';
import { atLeast } from '../versions.ts';
import { linksOf, type View } from '../views.ts';
import { volumeDetailsOf } from '../volume-details.ts';
import { typeNameOf } from '../workflows/change-volume.ts';
import { refuseWriters } from '../writers.ts';

const saltBytes = 4;
const keyBytes = 8;
const acceptWaitMs = 30_000;
const paths = ['/os-volume-transfer', '/volume-transfers'];

const createBody = closedObject({
  transfer: closedObject({
    volume_id: fields.uuid,
    name: fields.optional(fields.text),
    no_snapshots: Type.Optional(fields.flagOrNull),
    'pileus:scheduled_snapshots': Type.Optional(Type.Boolean()),
  }),
});

export function transferRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  return paths.flatMap((path) => routesOf(core, path));
}

function routesOf(core: VolumeCore, path: string): Route<VolumeCaller>[] {
  const { db } = core;
  const newer = path === '/volume-transfers';
  const versions = newer ? { versions: { from: '3.55' } } : {};
  const theTransfer = (request: Request, from: Db | Tx = db) =>
    visibleTransfer(from, request, parameter(request, 'transfer_id'));
  const target = async (request: Request) => ({
    project_id: (await theTransfer(request)).source_project_id,
  });
  const list = (full: boolean) => async (request: Request) => {
    const rows = await listTransfers(db, request);
    return {
      body: { transfers: rows.map((row) => (full ? detail(request, row) : summary(request, row))) },
    };
  };
  return [
    ...listingRoutes(path, { policy: 'volume:get_all_transfers', ...versions }, list),
    ...scoped.post(path, {
      policy: 'volume:create_transfer',
      ...versions,
      body: createBody,
      handle: async (request) => {
        const spec = request.body.transfer;
        const noSnapshots = newer && flagOf(spec.no_snapshots, 'no_snapshots');
        const { row, key } = await offer(core, request, spec.volume_id, spec.name ?? null, {
          noSnapshots,
          withScheduled: spec['pileus:scheduled_snapshots'] === true,
          newer,
        });
        return { status: 202, body: { transfer: { ...detail(request, row), auth_key: key } } };
      },
    }),
    ...scoped.get(`${path}/:transfer_id`, {
      policy: 'volume:get_transfer',
      ...versions,
      target,
      handle: async (request) => ({
        body: { transfer: detail(request, await theTransfer(request)) },
      }),
    }),
    ...scoped.post(`${path}/:transfer_id/accept`, {
      policy: 'volume:accept_transfer',
      ...versions,
      body: closedObject({
        accept: Type.Object({ auth_key: Type.String({ minLength: 1, maxLength: 255 }) }),
      }),
      handle: async (request) => {
        const row = await accept(
          core,
          request,
          parameter(request, 'transfer_id'),
          request.body.accept.auth_key,
        );
        return { status: 202, body: { transfer: summary(request, row) } };
      },
    }),
    ...scoped.delete(`${path}/:transfer_id`, {
      policy: 'volume:delete_transfer',
      ...versions,
      target,
      handle: async (request) => {
        await core.change(async (transaction) => {
          const { id } = await theTransfer(request, transaction);
          await deleteRows(transaction, 'volume_transfer', { id });
        });
        return { status: 202 };
      },
    }),
  ];
}

async function visibleTransfer(db: Db | Tx, request: Request, id: string): Promise<TransferRow> {
  const row = await findRow(db, 'volume_transfer', { id });
  if (row === undefined || !isVisible(request, { project_id: row.source_project_id }))
    throw notFound('Transfer', id);
  return row;
}

async function listTransfers(db: Db, request: Request): Promise<TransferRow[]> {
  const caller = callerOf(request);
  const all = caller.isAdmin && flagOf(request.query.get('all_tenants'), 'all_tenants');
  let query = db.selectFrom('volume_transfer').selectAll().orderBy('created_at_us').limit(1000);
  if (!all) query = query.where('source_project_id', '=', caller.projectId ?? '');
  for (const column of ['name', 'volume_id', 'id'] as const) {
    const value = request.query.get(column);
    if (value !== null) query = query.where(column, '=', value);
  }
  return await query.execute();
}

async function offer(
  core: VolumeCore,
  request: Request,
  volumeId: string,
  name: string | null,
  {
    noSnapshots,
    withScheduled,
    newer,
  }: Readonly<Record<'noSnapshots' | 'withScheduled' | 'newer', boolean>>,
): Promise<{ row: TransferRow; key: string }> {
  const { id } = await visibleRow(core.db, request, 'volume', volumeId);
  await refuseWriters(core, id, { change: 'transferred' });
  const key = randomHex(core.random, keyBytes);
  const salt = randomHex(core.random, saltBytes);
  const record = await core.users.newRecord(callerOf(request).token);
  const row = await core.change(async (transaction) => {
    const volume = await visibleRow(transaction, request, 'volume', volumeId);
    const { status } = await volumeDetailsOf(transaction, volume);
    if (status !== 'available')
      throw volumeFailure('invalid-volume', { why: 'status must be available' });
    if (volume.group_id !== null)
      throw volumeFailure('invalid-volume', { why: `Volume ${volumeId} is in a group.` });
    await refuseUnfit(core, transaction, volume);
    if (!noSnapshots && !withScheduled) await refuseScheduled(transaction, volumeId);
    if (volume.encryption_key_id !== null && !(newer && atLeast(request, 'encryptedTransfer')))
      throw volumeFailure('invalid-volume', {
        why: 'transferring encrypted volume is not supported',
      });
    const created: TransferRow = {
      id: core.newId(),
      volume_id: volumeId,
      name: fields.trimmed(name),
      salt,
      key_hash: hashOf(salt, key),
      no_snapshots: noSnapshots ? 1 : 0,
      source_project_id: volume.project_id,
      record_json: JSON.stringify(record),
      created_at_us: core.clock.nowUs(),
    };
    await insertRows(transaction, 'volume_transfer', created);
    return created;
  });
  return { row, key };
}

/**
 * Nobody chose what scheduled snapshots hold. `no_snapshots: false` is no consent, because
 * Cinder's client sends it by default.
 */
async function refuseScheduled(transaction: Tx, volumeId: string): Promise<void> {
  if ((await scheduledSnapshots(transaction, volumeId)).length === 0) return;
  throw volumeFailure('invalid-volume', {
    why: `Volume ${volumeId} has scheduled snapshots, from which the recipient could read data that you have erased. Delete them and end the schedule; or, if it has no other snapshots, use --no-snapshots (API version 3.55) to have them deleted at the acceptance; or set "pileus:scheduled_snapshots": true to hand them over.`,
  });
}

/** The auth key suffices. The volume moves to the token's project and its quotas. */
async function accept(
  core: VolumeCore,
  request: Request,
  transferId: string,
  key: string,
): Promise<TransferRow> {
  const projectId = projectOf(request);
  // Identity cannot be read inside the transaction.
  const offered = await findRow(core.db, 'volume_transfer', { id: transferId });
  const state =
    offered &&
    (await core.users.stateOf(parseRecord(offered.record_json), offered.source_project_id));
  const isRestored = offered !== undefined && (await isRestoredOffer(core, offered));
  const accepted = await core.changeOf(projectId, async (transaction) => {
    const row = await findRow(transaction, 'volume_transfer', { id: transferId });
    if (row === undefined || isRestored) throw notFound('Transfer', transferId);
    const presented = Buffer.from(hashOf(row.salt, key));
    if (!timingSafeEqual(presented, Buffer.from(row.key_hash)))
      throw volumeFailure('refused', {
        why: `Invalid auth key: Attempt to transfer ${transferId} with invalid auth key.`,
      });
    if (state !== 'active')
      throw volumeFailure('refused', {
        why: `Transfer ${transferId} cannot be accepted, because the user who offered it has lost access. Ask the volume's project for a new offer.`,
      });
    const volume = await findRow(transaction, 'volume', { id: row.volume_id });
    if (volume === undefined) throw notFound('Volume', row.volume_id);
    await refuseUnfit(core, transaction, volume);
    await move(core, transaction, request, volume, row.no_snapshots === 1);
    await deleteRows(transaction, 'volume_transfer', { id: row.id });
    const { encryption_key_id: keyId } = volume;
    const { userId } = callerOf(request);
    if (keyId !== null) await core.keys.move(transaction, keyId, { projectId, userId });
    const keptSinceUs = Math.ceil(core.clock.latestUs());
    const operationId = await beginRowOperation(core, transaction, request, {
      table: 'volume',
      id: volume.id,
      kind: 'volume.transfer',
      input: { volumeId: volume.id, project: projectId, keptSinceUs },
      projectId,
    });
    return { row, operationId };
  });
  // Clients expect the volume to be available at once. During an outage, its status says otherwise.
  await pollUntil({ clock: core.clock, everyMs: 20, limitMs: acceptWaitMs }, async () => {
    const volume = await findRow(core.db, 'volume', { id: accepted.row.volume_id });
    return volume?.operation_id !== accepted.operationId;
  });
  return accepted.row;
}

/**
 * The previous owner must retain no access: no clone of the volume or its snapshots may be pending,
 * and no resource that stays behind may need its key.
 */
async function refuseUnfit(core: VolumeCore, transaction: Tx, volume: VolumeRow): Promise<void> {
  await refuseWhileCloning(transaction, 'source_volid', volume.id);
  const snapshots = await findRows(transaction, 'volume_snapshot', { volume_id: volume.id });
  for (const snapshot of snapshots) {
    await refuseWhileCloning(transaction, 'snapshot_id', snapshot.id);
    if (snapshotStatus(snapshot) !== 'available')
      throw volumeFailure('invalid-snapshot', { why: 'status must be available' });
  }
  const { encryption_key_id: keyId } = volume;
  if (keyId !== null && (await core.keys.heldByOthers(keyId, { kind: 'volumes', id: volume.id })))
    throw volumeFailure('invalid-volume', {
      why: `backups or images of encrypted volume ${volume.id} need its key. Delete them before transferring the volume.`,
    });
}

async function move(
  core: VolumeCore,
  transaction: Tx,
  request: Request,
  volume: VolumeRow,
  noSnapshots: boolean,
): Promise<void> {
  const projectId = projectOf(request);
  const all = await findRows(transaction, 'volume_snapshot', { volume_id: volume.id });
  const snapshots = all.filter(({ scheduled }) => !noSnapshots || scheduled !== 1);
  if (snapshots.length > 0 && noSnapshots)
    throw volumeFailure('invalid-volume', {
      why: `Volume ${volume.id} has snapshots, but the transfer excludes them. Delete the snapshots first.`,
    });
  // The snapshots stay in the donor's project until they are gone, so the recipient never sees
  // them.
  if (noSnapshots)
    for (const one of all) await beginSnapshotDelete(core, transaction, request, one);
  const typeName = await typeNameOf(transaction, volume.type_id);
  const change = { project_id: projectId, user_id: callerOf(request).userId };
  await core.quotas.release(transaction, volume.id);
  await reserveVolumeQuota(
    core,
    transaction,
    projectId,
    volume.id,
    volumeAmounts(typeName, volume.size_gib),
  );
  const kept = { gigabytes: volume.kept_gib ?? 0 };
  await core.quotas.release(transaction, keptHolderOf(volume.id));
  await reserveVolumeQuota(core, transaction, projectId, keptHolderOf(volume.id), kept);
  await updateRows(transaction, 'volume', { id: volume.id }, change);
  await recordVolumeUsage(core, transaction, 'volume', volume.id);
  await updateRows(transaction, 'volume_schedule', { id: volume.id }, { user_id: change.user_id });
  for (const { id, ...snapshot } of snapshots) {
    await core.quotas.release(transaction, id);
    await reserveVolumeQuota(core, transaction, projectId, id, snapshotAmounts(typeName, snapshot));
    await updateRows(transaction, 'volume_snapshot', { id }, change);
    await recordVolumeUsage(core, transaction, 'snapshot', id);
  }
}

const hashOf = (salt: string, key: string) => createHmac('sha256', salt).update(key).digest('hex');

function summary(request: Request, row: TransferRow): View {
  return {
    id: row.id,
    volume_id: row.volume_id,
    name: row.name,
    links: linksOf(request, 'os-volume-transfer', row.id),
  };
}

function detail(request: Request, row: TransferRow): View {
  return {
    ...summary(request, row),
    created_at: fields.timeOf(row.created_at_us),
    ...(request.version.minor >= 55 ? { no_snapshots: row.no_snapshots === 1 } : {}),
    ...(atLeast(request, 'transferHistory')
      ? {
          source_project_id: row.source_project_id,
          destination_project_id: null,
          accepted: false,
        }
      : {}),
  };
}
