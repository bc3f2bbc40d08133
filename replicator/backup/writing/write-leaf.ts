/** Writes a leaf as the changes to a leaf of the parent backup, or else whole. */
import type { Entry, Keyed } from '../repository/entries.ts';
import { writeIndexFile } from '../repository/index-files.ts';
import type { BackupSummary } from '../schemas.ts';
import type { OldLeaf } from './batches.ts';
import type { Writing } from './store-batch.ts';

/**
 * The limit varies between this number and twice as many, so that no backup rewrites all leaves.
 */
const filesMin = 8;

/** Returns the leaf's files. */
export async function writeLeaf(
  { repository, generation }: Writing,
  entries: readonly Keyed[],
  base: Pick<OldLeaf, 'files' | 'entries'> | undefined,
): Promise<string[]> {
  const keys = new Set(entries.map(([key]) => key));
  const changes: (readonly [string, Entry | null])[] = entries.filter(
    ([key, entry]) => JSON.stringify(entry) !== JSON.stringify(base?.entries.get(key)),
  );
  for (const key of base?.entries.keys() ?? []) if (!keys.has(key)) changes.push([key, null]);
  const below = base?.files ?? [];
  if (changes.length === 0) return below;
  const isWhole =
    changes.length > entries.length / 2 ||
    below.length >= filesMin + repository.random.below(filesMin);
  const file = await writeIndexFile(repository, generation, isWhole ? entries : changes);
  return isWhole ? [file] : [...below, file];
}

/** A `sign` of -1 takes the entries out of the counts. */
export function countEntries(summary: BackupSummary, entries: readonly Keyed[], sign = 1): void {
  for (const [, { bucket, volume, body }] of entries) {
    summary[bucket ? 'buckets' : volume ? 'volumes' : 'objects'] += sign;
    summary.objectBytes += sign * (body?.size ?? 0);
  }
}
