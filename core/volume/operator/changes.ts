/**
 * The changes of `pileus volume`. They pass the API's rules (`changes/`) and wait for its
 * workflows, so they exclude concurrent requests and survive a crash. A volume without a row, such
 * as a root disk, is changed in the engine.
 */

import { Failure } from '#common';
import { findRows } from '#core/state';
import { disconnect, endConnection } from '../attachments.ts';
import { beginExtend } from '../changes/extend.ts';
import { refuseChanging } from '../changes/readiness.ts';
import { requestRevert } from '../changes/revert.ts';
import { beginSnapshotDelete, refuseWhileExported, takeSnapshots } from '../changes/snapshots.ts';
import type { VolumeCore } from '../core.ts';
import type { EngineTake } from '../engine.ts';
import { projectRecord } from '../exports/export-records.ts';
import {
  type ExportRow,
  type ExportSpec,
  isExport,
  noteOf,
  ownAddress,
} from '../exports/export-rows.ts';
import { type ExportConnection, exportConnection } from '../exports/export-views.ts';
import { completeExport, nameTaken, reserveExport } from '../exports/exports.ts';
import { takeVolume } from '../exports/holders.ts';
import { newProtocol } from '../exports/listeners.ts';
import { refuseDisabled } from '../resources/services.ts';
import { findRow, touchRow } from '../rows.ts';
import { refuseShare } from '../shares/share-rules.ts';
import { listUndoPoints, type RevertTarget, revertWithUndo, undoPrefixOf } from '../undo-points.ts';
import { requireVolumeRow } from '../workflows/create-volume.ts';
import { refuseClients } from '../writers.ts';
import { isRecorded, type Operator } from './parts.ts';
import { newRequester, run, untilEnded } from './run.ts';

/** The API's conditions for a new volume, which the command then creates in the engine. */
export async function refuseCreation(core: VolumeCore, sourceId?: string): Promise<void> {
  await refuseDisabled(core);
  if (sourceId === undefined) return;
  await core.change(async (transaction) => {
    const source = await findRow(transaction, 'volume', sourceId);
    if (source !== undefined) await refuseChanging(transaction, source);
  });
}

/**
 * Takes the snapshots at one moment, and returns their IDs by volume. Failed snapshots leave no
 * row.
 */
export async function createSnapshots(core: VolumeCore, volumeIds: readonly string[], name = '') {
  const [first = ''] = volumeIds;
  const ids = new Map<string, string>();
  if (new Set(volumeIds).size === 1 && !(await isRecorded(core, first)))
    return ids.set(first, (await core.engine.snapshot(first, { id: core.newId(), name })).id);
  const fields = {
    name: name || null,
    description: null,
    metadata_json: '{}',
    group_snapshot_id: null,
  };
  try {
    await run(core, first, async (transaction, _first, by) => {
      const volumes = [];
      for (const id of new Set(volumeIds))
        volumes.push(await requireVolumeRow({ db: transaction }, id));
      const { rows, operationId } = await takeSnapshots(core, transaction, by, { volumes, fields });
      for (const row of rows) ids.set(row.volume_id, row.id);
      return operationId;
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
  await run(core, volumeId, (transaction, volume, by) =>
    beginExtend(core, transaction, by, { volume, toBytes }),
  );
}

/** Returns the revert's undo point. */
export async function revertVolume(core: VolumeCore, volumeId: string, to: RevertTarget) {
  let id = core.newId();
  if (await isRecorded(core, volumeId)) {
    id = await requestRevert(core, newRequester(core), {
      to,
      find: (db) => requireVolumeRow({ db }, volumeId),
    });
    await untilEnded(core, volumeId, id);
  } else {
    await refuseClients(core, volumeId, 'reverted');
    await revertWithUndo(core, volumeId, to, id);
  }
  const points = await listUndoPoints(core, volumeId);
  return points.findLast((one) => one.id.startsWith(undoPrefixOf(id)));
}

export const renameVolume = (core: VolumeCore, id: string, name: string): Promise<void> =>
  touchRow(core, core.db, 'volume', id, { name });

/** Idempotent for a name. The API's limits do not apply, and a server may have the volume. */
export async function exportVolume(
  core: VolumeCore,
  volumeId: string,
  {
    take,
    ...spec
  }: ExportSpec & { readonly take?: Pick<EngineTake, 'host' | 'force'> | undefined },
): Promise<{ readonly name: string; readonly connection: ExportConnection }> {
  const { mode, snapshot, name = core.newId() } = spec;
  const connect = async (row: Parameters<typeof exportConnection>[1]) => {
    const show = () => exportConnection(core, row);
    if (take === undefined) return await show();
    const request = { ...take, volume: volumeId, attachment: row.export_name };
    return (await takeVolume(core, request, show)).shown;
  };
  if (name === ownAddress.id && (mode === 'ro' || spec.protocol === 'iscsi'))
    throw nameTaken(volumeId, name);
  if (!(await isRecorded(core, volumeId))) {
    const protocol = newProtocol(core.nbd.listeners, spec.protocol);
    const request = { id: name, volume: volumeId, mode, note: noteOf(protocol) };
    const stored = await core.engine.attach({ ...request, ...(snapshot && { snapshot }) });
    if (stored.mode !== mode || stored.snapshot !== snapshot) throw nameTaken(volumeId, name);
    const own = { id: name, volume_id: volumeId, export_name: name, export_protocol: protocol };
    return { name, connection: await connect({ ...own, mode }) };
  }
  const reserved = await core.change(async (transaction): Promise<ExportRow> => {
    const volume = await requireVolumeRow({ db: transaction }, volumeId);
    await refuseChanging(transaction, volume);
    const row = await reserveExport(core, transaction, volume, {
      ...spec,
      record: projectRecord(core),
    });
    // One attachment can serve both NBD and iSCSI. A TLS export has no other way in.
    if (spec.protocol && (row.export_protocol === 'nbd-tls') !== (spec.protocol === 'nbd-tls'))
      throw nameTaken(volumeId, row.export_name);
    return spec.protocol === 'iscsi' ? { ...row, export_protocol: spec.protocol } : row;
  });
  const row = await completeExport(core, reserved);
  const protocol = spec.protocol ?? (row.export_protocol === 'nbd-tls' ? 'nbd-tls' : 'nbd');
  const connection = await connect({ ...row, export_protocol: protocol });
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
  // A share's server has the attachment with the ID of the volume.
  if (name === volumeId) refuseShare(await findRow(core.db, 'volume', volumeId), 'detached');
  if (row === undefined) return await core.engine.detach(volumeId, name, { force });
  if (isExport(row) || row.server_id === null || !(await operator.isServerDisk(volumeId)))
    return await disconnect(core, row, { force });
  // The server keeps its attachment, and connects again when it is next started.
  if (force) return await endConnection(core, row, { force });
  throw new Failure(
    'conflict',
    'volume-in-use',
    `Volume ${volumeId} is a disk of a server. Add --force to cut its connection, or detach it with: openstack server remove volume ${row.server_id} ${volumeId}`,
  );
}
