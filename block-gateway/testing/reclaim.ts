/** A model of the replicator's garbage collection: one scan, without a grace period. */
import { volumeReferrers } from '../volumes/references.ts';
import type { MemoryStore } from './memory-store.ts';

type Reading = Pick<MemoryStore, 'tables' | 'blobs'>;

/** The blobs that existed before the scan and that no row references. */
export async function orphansOf(
  store: MemoryStore,
  reading: Reading = store,
): Promise<ReadonlySet<string>> {
  const candidates = new Set(store.contents.keys());
  const referrers = volumeReferrers(reading);
  for (const { ref, row } of [...store.rows.values()]) {
    const references = referrers[ref.table];
    if (references === undefined) throw new Error(`${ref.table} is not registered`);
    if (references === 'nothing') continue;
    await references({ ...ref, meta: row.meta }, (id) => candidates.delete(id));
  }
  return candidates;
}

export async function reclaim(store: MemoryStore, reading: Reading = store): Promise<number> {
  const orphans = await orphansOf(store, reading);
  for (const id of orphans) store.deleteBlob(id);
  return orphans.size;
}
