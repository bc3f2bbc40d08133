/**
 * Creates exports.
 *
 *  1. A transaction inserts the row as `attaching`. From then on the volume cannot be deleted.
 *  2. The engine issues the credentials, and the gateway creates the iSCSI target.
 *  3. The row becomes `attached`, unless its deletion has begun; then the credentials are revoked.
 *
 * Invariant: credentials exist only while their row does. The next start finishes a row that a
 * crash left `attaching` or `detaching`.
 */

import { isFailure } from '#common';
import type { CredentialRecord } from '#common/credentials';
import { findRows, insertRows, updateRows } from '#core/state';
import { disconnect, endConnection, isMultiattach } from '../attachments.ts';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { notFound, volumeFailure } from '../failures.ts';
import { findRow } from '../rows.ts';
import { refuseShare } from '../shares/share-rules.ts';
import { snapshotStatus } from '../status/status.ts';
import type { VolumeRow } from '../tables.ts';
import {
  type ExportRow,
  type ExportSpec,
  engineIdOf,
  exportRow,
  isExport,
  noteOf,
} from './export-rows.ts';
import { newProtocol } from './listeners.ts';

/** Step 1. Returns the export of that name if there is one, whatever its protocol. */
export async function reserveExport(
  core: VolumeCore,
  transaction: Tx,
  volume: VolumeRow,
  spec: ExportSpec & { readonly record: CredentialRecord },
): Promise<ExportRow> {
  if (spec.snapshot === undefined) refuseShare(volume, 'exported');
  const mode = volume.readonly === 1 ? 'ro' : spec.mode;
  const rows = await findRows(transaction, 'volume_attachment', { volume_id: volume.id });
  const present = rows.find((row) => engineIdOf(row) === spec.name);
  if (present !== undefined) {
    const isSame =
      present.mode === mode && (present.export_snapshot ?? undefined) === spec.snapshot;
    if (isExport(present) && present.stage === 'detaching')
      throw volumeFailure('refused-conflict', {
        why: `The deletion of the export ${spec.name} of volume ${volume.id} has not finished. Delete it again, or run: pileus volume detach ${volume.id} ${spec.name}`,
      });
    if (!isExport(present) || !isSame) throw nameTaken(volume.id, engineIdOf(present));
    // A known holder stays, since that user has the secret.
    const held = { record_json: present.record_json ?? JSON.stringify(spec.record) };
    await updateRows(transaction, 'volume_attachment', { id: present.id }, held);
    return { ...present, ...held };
  }
  const snapshot = await findRow(transaction, 'volume_snapshot', spec.snapshot ?? '');
  if (snapshot !== undefined && snapshotStatus(snapshot) !== 'available')
    throw volumeFailure('invalid-snapshot', {
      why: `Snapshot ${snapshot.id} must be available to export it, but it is ${snapshotStatus(snapshot)}.`,
    });
  const protocol = newProtocol(core.nbd.listeners, spec.protocol);
  const row: ExportRow = {
    ...exportRow(volume, {
      ...spec,
      protocol,
      mode,
      id: core.newId(),
      createdUs: core.clock.nowUs(),
    }),
    stage: 'attaching',
    connected: 0,
    record_json: JSON.stringify(spec.record),
  };
  await insertRows(transaction, 'volume_attachment', row);
  return row;
}

export const nameTaken = (volumeId: string, name: string) =>
  volumeFailure('refused-conflict', {
    why: `Volume ${volumeId} already has a different attachment named ${name}. Delete it, or choose another name.`,
  });

/** Steps 2 and 3. Idempotent. A new export that fails is deleted. */
export async function completeExport(core: VolumeCore, row: ExportRow): Promise<ExportRow> {
  try {
    await issueCredentials(core, row);
  } catch (error) {
    if (row.stage === 'attaching') await disconnect(core, row);
    throw error;
  }
  const done = { stage: 'attached', connected: 1, export_protocol: row.export_protocol };
  const { numUpdatedRows } = await core.db
    .updateTable('volume_attachment')
    .set(done)
    .where('id', '=', row.id)
    .where('stage', '<>', 'detaching')
    .executeTakeFirst();
  if (numUpdatedRows === 1n) return { ...row, ...done };
  await endConnection(core, row);
  throw notFound('Export', row.export_name);
}

async function issueCredentials(core: VolumeCore, row: ExportRow): Promise<void> {
  const { volume_id: volume, export_name: id, export_protocol: protocol } = row;
  const mode = row.mode === 'ro' ? 'ro' : 'rw';
  if (mode === 'rw' && core.regions?.isJoined()) {
    const [own] = await findRows(core.db, 'volume', { id: volume }, ['mirror_of']);
    if (own?.mirror_of == null) await (await core.mirrors()).ensureWritable(volume);
  }
  const multiattach = await isMultiattach(core, volume);
  const note = noteOf(protocol);
  const snapshot = row.export_snapshot ?? undefined;
  const request = { id, volume, mode, note, multiattach, ...(snapshot && { snapshot }) } as const;
  const credentials = await core.engine.attach({
    ...request,
    ...(row.record_json && { record: row.record_json }),
  });
  // Credentials that existed before the row, as the volume's own address does, keep their mode.
  if ((mode === 'ro' && credentials.mode === 'rw') || credentials.snapshot !== snapshot)
    throw nameTaken(volume, id);
  if (protocol === 'iscsi') await iscsiTargetOf(core, row);
}

/** Creates the target if this machine does not serve it yet. */
export async function iscsiTargetOf(
  core: VolumeCore,
  { volume_id: volume, export_name: name }: Pick<ExportRow, 'volume_id' | 'export_name'>,
) {
  const refusal = (cause: string) => ({
    why: `Volume ${volume} cannot be exported over iSCSI: ${cause}`,
  });
  if (core.exportIscsi === undefined)
    throw volumeFailure('refused-conflict', refusal('this cloud serves only NBD'));
  try {
    return await core.exportIscsi(volume, name);
  } catch (error) {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    throw volumeFailure('refused-conflict', refusal(error.message), error);
  }
}

/** Finishes the creations and deletions that a crash has interrupted. */
export async function finishExports(core: VolumeCore): Promise<void> {
  const rows = await core.db
    .selectFrom('volume_attachment')
    .selectAll()
    .where('export_name', 'is not', null)
    .where('stage', '<>', 'attached')
    .execute();
  for (const row of rows.filter(isExport))
    await (row.stage === 'detaching' ? disconnect(core, row) : completeExport(core, row));
}
