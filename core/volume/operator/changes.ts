/**
 * The changes of `pileus volume`. They run the API's workflows and wait for them, so they exclude
 * concurrent requests and survive a crash. Quotas count them and do not refuse them. A volume
 * without a row, such as a root disk, is changed in the engine.
 */

import { Failure, pollUntil, toleratedSkewUs } from '#common';
import { hasEnded } from '#core/operations';
import { deleteRows, findRows } from '#core/state';
import { disconnect, endConnection } from '../attachments.ts';
import type { Tx, VolumeCore } from '../core.ts';
import {
  type ExportRow,
  type ExportSpec,
  engineIdOf,
  isExport,
  noteOf,
  ownAddress,
} from '../exports/export-rows.ts';
import { type ExportConnection, exportConnection } from '../exports/export-views.ts';
import { completeExport, nameTaken, reserveExport } from '../exports/exports.ts';
import { newProtocol } from '../exports/listeners.ts';
import { volumeFailure } from '../failures.ts';
import { refuseMirror } from '../mirrors/mirror-rules.ts';
import { countExisting, volumeAmounts } from '../quotas.ts';
import { gibOf } from '../recovery/comparison.ts';
import { beginSnapshotDelete, refuseWhileExported } from '../resources/snapshots.ts';
import { beginDelete, refuseWhileCloning } from '../resources/volumes.ts';
import { findRow, hasSnapshots, touchRow } from '../rows.ts';
import { failureMessage } from '../status/operation-failure.ts';
import { beginRowOperation, type Requester } from '../status/operations.ts';
import type { VolumeRow } from '../tables.ts';
import { listUndoPoints, type RevertTarget, revertWithUndo, undoPrefixOf } from '../undo-points.ts';
import { volumeDetailsOf } from '../volume-details.ts';
import { typeNameOf } from '../workflows/change-volume.ts';
import { requireVolumeRow } from '../workflows/create-volume.ts';
import { refuseOtherSnapshots } from '../workflows/delete-volume.ts';
import { beginSnapshots } from '../workflows/snapshots.ts';
import {
  isMount,
  refuseClients,
  refuseHolders,
  refuseWriters,
  whyConnected,
  whyInUse,
} from '../writers.ts';
import { recordSnapshot } from './adoption.ts';
import { type Operator, operatorUser } from './parts.ts';

const waiting = { everyMs: 20, limitMs: 10 * 60_000 };

const isRecorded = async ({ db }: VolumeCore, id: string): Promise<boolean> =>
  (await findRow(db, 'volume', id)) !== undefined;

/** `begin` checks the volume and starts an operation in one transaction, and returns its ID. */
async function run(
  core: VolumeCore,
  volumeId: string,
  begin: (transaction: Tx, volume: VolumeRow, by: Requester) => Promise<string>,
): Promise<string> {
  const by = { caller: { userId: operatorUser }, requestId: `req-${core.newId()}` };
  const { project_id: projectId } = await requireVolumeRow(core, volumeId);
  const id = await core.changeOf(projectId, async (transaction) =>
    begin(transaction, await requireVolumeRow({ db: transaction }, volumeId), by),
  );
  const ended = await pollUntil({ ...waiting, clock: core.clock }, async () => {
    const operation = await core.operations.find(id);
    if (operation === undefined || hasEnded(operation)) return operation ?? false;
    if (operation.error !== undefined) await failIfStuck(core, id);
    return false;
  });
  if (ended === undefined) {
    const message = `The change of volume ${volumeId} is still running. Follow it with pileus operation show ${id}`;
    throw new Failure('busy', 'operation-running', message);
  }
  if (ended.state === 'succeeded') return id;
  const { kind = 'conflict', code = 'operation-cancelled' } = ended.error ?? {};
  throw new Failure(kind, code, failureMessage(ended));
}

async function failIfStuck({ db }: VolumeCore, id: string): Promise<void> {
  const [stuck] = await findRows(db, 'volume_message', { id });
  if (stuck === undefined) return;
  const message = `${stuck.text}. Follow it with pileus operation show ${id}`;
  throw new Failure('busy', 'operation-running', message);
}

/** A backup or an upload reads a snapshot, so it is not in the way of an export or a snapshot. */
export async function refuseChanging(transaction: Tx, volume: VolumeRow): Promise<void> {
  const { status, transferring } = await volumeDetailsOf(transaction, volume);
  const isIdle = volume.operation_id === null || ['backing-up', 'uploading'].includes(status);
  if (isIdle && volume.made === 1 && !transferring) return;
  const message = `Volume ${volume.id} is ${status}. Retry when it is available`;
  throw new Failure('conflict', 'volume-not-ready', message);
}

/** Takes them at one moment, and returns their IDs by volume. Failed ones leave no row. */
export async function createSnapshots(core: VolumeCore, volumeIds: readonly string[], name = '') {
  const [first = ''] = volumeIds;
  const ids = new Map(volumeIds.map((volumeId) => [volumeId, core.newId()]));
  if (ids.size === 1 && !(await isRecorded(core, first))) {
    for (const [volumeId, id] of ids) await core.engine.snapshot(volumeId, { id, name });
    return ids;
  }
  try {
    await run(core, first, async (transaction, _first, by) => {
      const rows = [];
      for (const [volumeId, id] of ids) {
        const volume = await requireVolumeRow({ db: transaction }, volumeId);
        refuseMirror(volume);
        await refuseChanging(transaction, volume);
        const { size_gib, project_id } = volume;
        const own = {
          id,
          name: name || null,
          size_gib,
          created_at_us: core.clock.nowUs(),
          made: 0,
        };
        await recordSnapshot(core, transaction, volume, own);
        rows.push({ id, volume_id: volumeId, project_id });
      }
      return await beginSnapshots(core, transaction, by, { rows, name });
    });
  } catch (error) {
    for (const [volumeId, id] of ids) {
      const row = await findRow(core.db, 'volume_snapshot', id);
      if (row?.operation_id === null) await deleteSnapshot(core, volumeId, id);
    }
    throw error;
  }
  return ids;
}

export async function deleteSnapshot(core: VolumeCore, volumeId: string, id: string) {
  if ((await findRow(core.db, 'volume_snapshot', id)) === undefined) {
    await refuseWhileExported(core.db, volumeId, id);
    return await core.engine.deleteSnapshot(volumeId, id);
  }
  await run(core, volumeId, async (transaction, _volume, by) => {
    const row = await findRow(transaction, 'volume_snapshot', id);
    if (row !== undefined) return await beginSnapshotDelete(core, transaction, by, row);
    throw new Failure('missing', 'snapshot-missing', `Snapshot ${id} was deleted meanwhile`);
  });
}

export async function extendVolume(core: VolumeCore, volumeId: string, toBytes: number) {
  // The engine refuses to shrink a volume, and accepts its present size.
  const isLarger = toBytes > (await core.engine.get(volumeId)).sizeBytes;
  if (!isLarger || !(await isRecorded(core, volumeId)))
    return void (await core.engine.extend(volumeId, toBytes));
  await run(core, volumeId, async (transaction, volume, by) => {
    await refuseChanging(transaction, volume);
    await refuseWhileCloning(transaction, 'source_volid', volumeId);
    const { size_gib: fromGib, project_id: projectId } = volume;
    const toGib = Math.max(gibOf(toBytes), fromGib);
    const amounts = volumeAmounts(await typeNameOf(transaction, volume.type_id), toGib);
    await countExisting(core, transaction, projectId, volumeId, amounts);
    const input = { volumeId, fromGib, toGib, toBytes };
    const start = { id: volumeId, kind: 'volume.extend', input, projectId };
    return await beginRowOperation(core, transaction, by, { ...start, table: 'volume' });
  });
}

/** Takes any snapshot or time, and allows exports without a client. Returns its undo point. */
export async function revertVolume(core: VolumeCore, volumeId: string, to: RevertTarget) {
  await refuseClients(core, volumeId, 'reverted');
  let id = core.newId();
  if (await isRecorded(core, volumeId))
    id = await run(core, volumeId, (transaction, volume, by) =>
      beginRevertTo(core, transaction, by, { volume, to }),
    );
  else await revertWithUndo(core, volumeId, to, id);
  const points = await listUndoPoints(core, volumeId);
  return points.findLast((one) => one.id.startsWith(undoPrefixOf(id)));
}

/** To any snapshot or time, unlike Cinder's action. Call `refuseClients` first. */
export async function beginRevertTo(
  core: VolumeCore,
  transaction: Tx,
  by: Parameters<typeof beginRowOperation>[2],
  { volume, to }: { readonly volume: VolumeRow; readonly to: RevertTarget },
) {
  await refuseChanging(transaction, volume);
  const { id, project_id: projectId } = volume;
  await refuseHolders(core, id, { transaction, change: 'reverted' });
  if ('atMs' in to && to.atMs * 1000 > core.clock.latestUs() + toleratedSkewUs)
    throw volumeFailure('refused', {
      why: `Volume ${id} cannot be reverted to a time in the future. Check the time and its zone.`,
    });
  const input = { volumeId: id, ...('snapshot' in to ? { snapshotId: to.snapshot } : to) };
  const start = { id, kind: 'volume.revert', input, projectId };
  return await beginRowOperation(core, transaction, by, { ...start, table: 'volume' });
}

export const renameVolume = (core: VolumeCore, id: string, name: string): Promise<void> =>
  touchRow(core, core.db, 'volume', id, { name });

const inUse = (message: string) => new Failure('conflict', 'volume-in-use', message);

/** An export has no client while its guest is shut down, so every attachment is in the way. */
export async function deleteVolume({ core }: Operator, id: string, cascade: boolean) {
  const why = await whyInUse(core, id, 'deleted');
  if (why !== undefined) throw inUse(why);
  if (!(await isRecorded(core, id))) {
    await core.engine.delete(id, { cascade });
    await deleteRows(core.db, 'volume_unmanaged', { id });
    return;
  }
  await refuseOtherSnapshots(core, { volumeId: id, cascade });
  await run(core, id, async (transaction, volume, by) => {
    await refuseHolders(core, id, { transaction, change: 'deleted' });
    const [other] = await findRows(transaction, 'volume_attachment', { volume_id: id });
    if (other !== undefined)
      throw inUse(
        `Volume ${id} is in use by attachment ${engineIdOf(other)}. Remove that first with: pileus volume detach ${id} ${engineIdOf(other)}`,
      );
    if (!cascade && (await hasSnapshots(transaction, id))) {
      const message = `Volume ${id} has snapshots. Delete them first, or add --cascade`;
      throw new Failure('conflict', 'snapshot-in-use', message);
    }
    return await beginDelete(core, transaction, by, volume, { cascade, force: false });
  });
  // The workflow keeps a volume to which a client has connected meanwhile.
  if (await isRecorded(core, id)) throw inUse(whyConnected(id, 'deleted'));
}

/** Idempotent for a name. The API's limits do not apply, and a server may have the volume. */
export async function exportVolume(
  core: VolumeCore,
  volumeId: string,
  spec: ExportSpec,
): Promise<{ readonly name: string; readonly connection: ExportConnection }> {
  const { mode, snapshot, name = core.newId() } = spec;
  if (name === ownAddress.id && (mode === 'ro' || spec.protocol === 'iscsi'))
    throw nameTaken(volumeId, name);
  if (!(await isRecorded(core, volumeId))) {
    const protocol = newProtocol(core.nbd.listeners, spec.protocol);
    if (isMount({ export_name: name, mode })) {
      await refuseHolders(core, volumeId, { change: 'mounted' });
      await refuseWriters(core, volumeId, { change: 'mounted', own: name });
    }
    const request = { id: name, volume: volumeId, mode, note: noteOf(protocol) };
    const stored = await core.engine.attach({ ...request, ...(snapshot && { snapshot }) });
    if (stored.mode !== mode || stored.snapshot !== snapshot) throw nameTaken(volumeId, name);
    const own = { id: name, volume_id: volumeId, export_name: name, export_protocol: protocol };
    return { name, connection: await exportConnection(core, { ...own, mode }) };
  }
  const reserved = await core.change(async (transaction): Promise<ExportRow> => {
    const volume = await requireVolumeRow({ db: transaction }, volumeId);
    await refuseChanging(transaction, volume);
    const row = await reserveExport(core, transaction, volume, { ...spec, creator: operatorUser });
    // One attachment can serve both NBD and iSCSI. A TLS export has no other way in.
    if (spec.protocol && (row.export_protocol === 'nbd-tls') !== (spec.protocol === 'nbd-tls'))
      throw nameTaken(volumeId, row.export_name);
    return spec.protocol === 'iscsi' ? { ...row, export_protocol: spec.protocol } : row;
  });
  const row = await completeExport(core, reserved);
  const protocol = spec.protocol ?? (row.export_protocol === 'nbd-tls' ? 'nbd-tls' : 'nbd');
  const connection = await exportConnection(core, { ...row, export_protocol: protocol });
  return { name: row.export_name, connection };
}

/** `name` is an export's name or an attachment's ID. */
export async function detachVolume(
  operator: Operator,
  volumeId: string,
  { name, force }: { readonly name: string; readonly force: boolean },
): Promise<void> {
  const { core } = operator;
  const rows = await findRows(core.db, 'volume_attachment', { volume_id: volumeId });
  const row = rows.find((one) => one.id === name || one.export_name === name);
  if (row === undefined) return await core.engine.detach(volumeId, name, { force });
  if (isExport(row) || row.server_id === null || !(await operator.isServerDisk(volumeId)))
    return await disconnect(core, row, { force });
  // The server keeps its attachment, and connects again when it is next started.
  if (force) return await endConnection(core, row, { force });
  throw inUse(
    `Volume ${volumeId} is a disk of a server. Add --force to cut its connection, or detach it with: openstack server remove volume ${row.server_id} ${volumeId}`,
  );
}
