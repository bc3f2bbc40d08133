/** Compares attachments. One that only the store has is added, as a guest may be using it. */
import type { Differences } from '#cloud/operations';
import { deleteRows, findRows, insertRows } from '#cloud/state';
import { uuidPattern } from '../fields.ts';
import type { AttachmentRow, VolumeRow } from '../tables.ts';
import type { Comparison, StoredAttachment } from './comparison.ts';

/** Marks an attachment that was found in the store, until its server connects it again. */
export const recoveredConnector = JSON.stringify({ 'pileus:recovered': true });

const uuid = new RegExp(uuidPattern);

export async function* compareAttachments(
  { core, store }: Comparison,
  volume: VolumeRow,
): Differences {
  const read = () => findRows(core.db, 'volume_attachment', { volume_id: volume.id });
  // Rows are read before and after the store, so a running request is not seen as a difference.
  const before = await read();
  const stored = await store.listAttachments(volume.id);
  const after = await read();
  const about = { resource: 'attachment', projectId: volume.project_id };
  for (const { id, connected } of before) {
    if (
      connected === 0 ||
      stored.some((one) => one.id === id) ||
      !after.some((row) => row.id === id)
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
    if ([...before, ...after].some((row) => row.id === id)) continue;
    const repair = async () => {
      await insertRows(core.db, 'volume_attachment', rowOf(volume, attachment));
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
  const serverId = uuid.test(first) ? first : null;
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
