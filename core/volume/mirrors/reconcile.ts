/**
 * Brings a mirror's row in line with its record in the storage, at its first use in a process.
 *
 * Invariant: each change is committed to the database, then to the record, and takes effect only
 * then. A row is therefore at its record's revision or one ahead. Otherwise the row or the record
 * was restored, and the record is right, because it is stored with the data that it describes.
 */
import { unlessMissing } from '#core/operations';
import { findRow } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { ensureVolumeKey } from '../key-holders.ts';
import type { MirrorRow } from '../tables.ts';
import { isStored } from './lineage.ts';
import type { MirrorLink, VolumeDescription } from './mirror-link.ts';
import { type MirrorRecord, stateOf } from './mirror-record.ts';
import { isSending, newMirror, noTransfer } from './mirror-roles.ts';
import { saveOffered } from './mirror-volume.ts';

/** Also updates the two derived columns of the volume's row, unless `keepsStatus`. */
export type SaveMirror = (row: MirrorRow, options?: { keepsStatus: boolean }) => Promise<void>;

export function isOutOfStep(row: MirrorRow | undefined, record: MirrorRecord): boolean {
  if (row === undefined) return !record.is_removed;
  return row.revision !== record.revision && row.revision !== record.revision + 1;
}

/** The part of a `MirrorStore` that this file uses. */
interface Mirrors {
  readonly core: VolumeCore;
  readonly link: MirrorLink;
  find(ids: readonly string[]): Promise<MirrorRow[]>;
  update(rows: readonly MirrorRow[], change: Partial<MirrorRow>): Promise<MirrorRow[]>;
  change<T>(
    work: (transaction: Tx, save: SaveMirror) => Promise<T>,
    projectId?: string,
  ): Promise<T>;
}

/** Requires the mirror's lock. */
export async function reconcile(
  store: Mirrors,
  id: string,
  record: MirrorRecord | undefined,
): Promise<void> {
  const [row] = await store.find([id]);
  if (record !== undefined && isOutOfStep(row, record)) {
    const facts = { volume: id, database: row?.role ?? 'none', store: record.role };
    store.core.log.warn(
      facts,
      "the database has an outdated role of a mirror; taking the storage's",
    );
    await adopt(store, { id, row, record });
  } else if (row !== undefined && (row.revision !== record?.revision || row.peer_id === null))
    await store.update([row], { peer_id: await peerIdOf(store, row) });
}

/** Release 0.3 stored only the name. */
async function peerIdOf({ link }: Mirrors, { peer, peer_id }: MirrorRow): Promise<string> {
  return peer_id ?? (await link.view()).peers.find(({ name }) => name === peer)?.id ?? '';
}

async function adopt(
  store: Mirrors,
  { id, row, record }: { id: string; row: MirrorRow | undefined; record: MirrorRecord },
): Promise<void> {
  const recorded: MirrorRow = {
    ...(row ?? { ...newMirror, id, type_id: '' }),
    ...noTransfer,
    ...stateOf(record),
  };
  const hasData = await isStored(store.core, id);
  const isForgotten = row === undefined || (row.role === 'ended' && record.role !== 'ended');
  if (record.is_removed) {
    // The restored type asks for a mirror again. Only the former primary may start the mirror.
    const role = hasData && isSending(record) ? 'primary' : 'ended';
    await store.update([recorded], { ...noTransfer, role, pin: null });
  } else if (isForgotten && hasData && record.volume_json !== null)
    await restoreVolume(store, recorded, JSON.parse(record.volume_json));
  // The primary of a deleted volume must still delete the secondary.
  else if (!isForgotten || hasData || isSending(record)) await store.update([recorded], {});
}

/** Recreates what the database lacks of a volume, its type, its group and its key. */
async function restoreVolume(
  store: Mirrors,
  mirror: MirrorRow,
  description: VolumeDescription,
): Promise<void> {
  const { core } = store;
  const stored = await unlessMissing(core.engine.get(mirror.id));
  const known = await findRow(core.db, 'volume', { id: mirror.id });
  const row = known ?? {
    ...description.row,
    encryption_key_id: stored?.encryption?.keyId ?? null,
  };
  if (known === undefined) await ensureVolumeKey(core, row);
  const offered = { ...description, row, sizeBytes: stored?.sizeBytes ?? 0 };
  await store.change(async (transaction, save) => {
    const { type_id } = await saveOffered(core, transaction, { from: undefined, offered });
    await save({ ...mirror, type_id });
  }, row.project_id);
}
