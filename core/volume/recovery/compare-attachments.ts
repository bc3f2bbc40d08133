/**
 * Compares attachments. An attachment that only the storage has is added, as a guest may be using
 * it.
 */

import type { Differences } from '#core/operations';
import { deleteRows, findRows, insertRows } from '#core/state';
import { engineIdOf, exportRow, ownAddress, protocolOf } from '../exports/export-rows.ts';
import { isUuid } from '../fields.ts';
import { isShare } from '../shares/share-rules.ts';
import type { AttachmentRow, VolumeRow } from '../tables.ts';
import type { Comparison, StoredAttachment } from './comparison.ts';

/** Marks an attachment that was found in the storage, until its server connects it again. */
export const recoveredConnector = JSON.stringify({ 'pileus:recovered': true });

export async function* compareAttachments(
  { core, store }: Comparison,
  volume: VolumeRow,
): Differences {
  const read = () => findRows(core.db, 'volume_attachment', { volume_id: volume.id });
  // Rows are read before and after the storage, so a running request is not seen as a difference.
  const before = await read();
  const stored = await store.listAttachments(volume.id);
  const after = await read();
  const about = { resource: 'attachment', projectId: volume.project_id };
  for (const row of before) {
    const { id, connected } = row;
    if (
      connected === 0 ||
      stored.some((one) => one.id === engineIdOf(row)) ||
      !after.some((one) => one.id === id)
    )
      continue;
    const repair = async () => {
      await deleteRows(core.db, 'volume_attachment', { id });
      return 'removed from the database';
    };
    yield { ...about, id, kind: 'missing', detail: `of volume ${volume.id} was detached`, repair };
  }
  for (const attachment of stored) {
    const { id } = attachment;
    if ([...before, ...after].some((row) => engineIdOf(row) === id)) continue;
    const protocol = protocolOf(attachment);
    if (id === ownAddress.id && protocol === undefined) continue;
    if (id === volume.id && isShare(volume)) continue;
    const repair = async () => {
      const row =
        protocol === undefined
          ? rowOf(volume, attachment)
          : exportRow(volume, { ...attachment, protocol, name: id, id: core.newId() });
      await insertRows(core.db, 'volume_attachment', row);
      return 'added to the database';
    };
    yield {
      ...about,
      id,
      kind: 'unknown',
      detail: `of volume ${volume.id} is not in the database`,
      repair,
    };
  }
}

function rowOf(volume: VolumeRow, { id, mode, note, createdUs }: StoredAttachment): AttachmentRow {
  // The note is `SERVER on HOST`, or one of the two.
  const [first = '', second] = note.split(' on ');
  const serverId = isUuid(first) ? first : null;
  return {
    id,
    mode,
    volume_id: volume.id,
    project_id: volume.project_id,
    server_id: serverId,
    host: (serverId === null ? note : second) || null,
    mountpoint: null,
    stage: 'attached',
    connector_json: recoveredConnector,
    connected: 1,
    created_at_us: createdUs,
    attached_at_us: createdUs,
  };
}
