/** A model of the replicator's garbage collection, without a grace period. */
import { volumeReferrers } from '../volumes/references.ts';
import type { MemoryStore } from './memory-store.ts';

/** The blobs that existed before the scan and that no row references. */
export async function orphansOf(store: MemoryStore): Promise<ReadonlySet<string>> {
  const candidates = new Set(store.contents.keys());
  const referrers = volumeReferrers(store);
  for (const { ref, row } of [...store.rows.values()]) {
    const references = referrers[ref.table];
    if (references === undefined) throw new Error(`${ref.table} is not registered`);
    if (references === 'nothing') continue;
    await references({ ...ref, meta: row.meta }, (id) => candidates.delete(id));
  }
  return candidates;
}

/** A scan can miss a reference that moves between rows, so three scans must agree. */
export async function reclaim(store: MemoryStore): Promise<number> {
  const orphans = new Set(await orphansOf(store));
  for (let again = 0; again < 2 && orphans.size > 0; again++) {
    const found = await orphansOf(store);
    for (const id of orphans) if (!found.has(id)) orphans.delete(id);
  }
  for (const id of orphans) store.contents.delete(id);
  return orphans.size;
}
