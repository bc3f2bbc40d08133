/** Implements `ServerVolumes`, the interface through which servers attach and release volumes. */
import type { ServerVolumes, VolumeForServer, VolumeTermination } from '#core/api';
import { type AnyTransaction, tablesOf } from '#core/state';
import { connect, disconnect, endConnection, reserve, setStage } from './attachments.ts';
import type { VolumeCore } from './core.ts';
import type { Db, Tx } from './database.ts';
import { notFound, volumeFailure } from './failures.ts';
import { parseMap } from './fields.ts';
import { planServerReimage, reimageForServer } from './reimage.ts';
import { findRow, hasSnapshots } from './rows.ts';
import { lockRowForOperation } from './status/operations.ts';
import type { AttachmentRow, VolumeRow, VolumeTables } from './tables.ts';
import { volumeDetailsOf } from './volume-details.ts';
import { refuseOtherClient } from './writers.ts';

export function volumesForServers(core: VolumeCore): ServerVolumes {
  const reader = (transaction: AnyTransaction | undefined) =>
    transaction === undefined ? core.db : tablesOf<VolumeTables>(transaction);
  return {
    find: async (id, projectId, transaction) => {
      const row = await volumeOf(reader(transaction), id, projectId);
      if (transaction === undefined) await refuseOtherClient(core, row);
      return await viewOf(reader(transaction), row);
    },
    reserve: async ({ attachmentId, volumeId, projectId, serverId }, outer) => {
      const work = async (transaction: Tx) => {
        const volume = await volumeOf(transaction, volumeId, projectId);
        await reserve(core, transaction, volume, { id: attachmentId, serverId, mode: 'rw' });
      };
      if (outer !== undefined) await work(tablesOf<VolumeTables>(outer));
      else if ((await findRow(core.db, 'volume_attachment', attachmentId)) === undefined)
        await core.change(work);
    },
    connect: async (attachmentId, connector) => {
      const row = await connect(core, await attachmentOf(core, attachmentId), connector);
      const { exportName } = await core.engine.credentials(row.volume_id, row.id);
      return { exportName, readOnly: row.mode === 'ro' };
    },
    complete: async (attachmentId) => {
      const row = await attachmentOf(core, attachmentId);
      if (row.stage === 'attached') return;
      await setStage(core, row, 'attached', { attached_at_us: core.clock.nowUs() });
    },
    setDetaching: async (transaction, attachmentId, is) => {
      const [from, to] = is
        ? (['attached', 'detaching'] as const)
        : (['detaching', 'attached'] as const);
      await tablesOf<VolumeTables>(transaction)
        .updateTable('volume_attachment')
        .set({ stage: to })
        .where('id', '=', attachmentId)
        .where('stage', '=', from)
        .execute();
    },
    release: async (attachmentId, options) => {
      const row = await findRow(core.db, 'volume_attachment', attachmentId);
      if (row !== undefined) await disconnect(core, row, options);
    },
    releaseAndDelete: (request) => releaseAndDelete(core, request),
    checkReimage: async (volumeId, image, transaction) => {
      const volume = await findRow(reader(transaction), 'volume', volumeId);
      if (volume === undefined) throw notFound('Volume', volumeId);
      if (volume.operation_id !== null && volume.operation_kind === 'volume.revert')
        throw volumeFailure('invalid-volume', {
          why: `Volume ${volumeId} is being reverted. Retry when that has ended.`,
        });
      await planServerReimage(core, reader(transaction), volume, image);
    },
    reimage: (volumeId, image, options) => reimageForServer(core, { volumeId, image }, options),
  };
}

async function volumeOf(db: Db | Tx, id: string, projectId: string): Promise<VolumeRow> {
  const row = await findRow(db, 'volume', id);
  if (row === undefined || row.project_id !== projectId) throw notFound('Volume', id);
  return row;
}

async function attachmentOf(core: VolumeCore, id: string): Promise<AttachmentRow> {
  const row = await findRow(core.db, 'volume_attachment', id);
  if (row === undefined) throw notFound('Volume attachment', id);
  return row;
}

async function viewOf(db: Db | Tx, row: VolumeRow): Promise<VolumeForServer> {
  const { status } = await volumeDetailsOf(db, row);
  return {
    id: row.id,
    sizeGib: row.size_gib,
    bootable: row.bootable === 1,
    status,
    multiattach: row.multiattach === 1,
    imageProperties: parseMap(row.image_metadata_json),
  };
}

/** One transaction detaches and begins the deletion, so a retry cannot delete a reused volume. */
async function releaseAndDelete(core: VolumeCore, ending: VolumeTermination): Promise<void> {
  const { attachmentId, volumeId } = ending;
  const attachment = await findRow(core.db, 'volume_attachment', attachmentId);
  if (attachment !== undefined) await endConnection(core, attachment, { force: true });
  const reasonToKeep = await core.change(async (transaction) => {
    const { numDeletedRows } = await transaction
      .deleteFrom('volume_attachment')
      .where('id', '=', attachmentId)
      .executeTakeFirst();
    const row = await findRow(transaction, 'volume', volumeId);
    if (row === undefined) return undefined;
    if (numDeletedRows === 0n && !isUnused(row, ending))
      return 'it is no longer attached to the server';
    const why = await whyNeeded(transaction, row);
    if (why === undefined) await beginDelete(core, transaction, row);
    return why;
  });
  if (reasonToKeep !== undefined)
    core.log.warn({ volume: volumeId }, `kept a volume of a deleted server: ${reasonToKeep}`);
}

function isUnused(row: VolumeRow, { projectId, unusedSinceUs }: VolumeTermination): boolean {
  if (unusedSinceUs === undefined) return false;
  return row.project_id === projectId && row.updated_at_us <= unusedSinceUs;
}

async function whyNeeded(transaction: Tx, row: VolumeRow): Promise<string | undefined> {
  const { attachments, status } = await volumeDetailsOf(transaction, row);
  if (row.operation_id !== null || row.mirror_of || status === 'awaiting-transfer')
    return `it is ${status}`;
  if (attachments.length > 0) return 'it has other attachments';
  return (await hasSnapshots(transaction, row.id)) ? 'it has snapshots' : undefined;
}

async function beginDelete(core: VolumeCore, transaction: Tx, row: VolumeRow): Promise<void> {
  const operation = await core.operations.start(
    {
      workflow: 'volume.delete',
      input: { volumeId: row.id },
      projectId: row.project_id,
      resource: { type: 'volume', id: row.id },
    },
    transaction,
  );
  await lockRowForOperation(transaction, 'volume', row.id, operation.id, 'volume.delete');
}
