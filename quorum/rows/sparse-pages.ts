/**
 * The rules for merging sparse pages. A tombstone may stay out of a merge only if a majority has
 * omitted it: otherwise a deletion that reached one replica would hide its row from this listing
 * and not from the next.
 */
import { commonPrefixOf, type Row, type ScanPage, type ScanRequest, scanRowsMax } from '#wire';
import type { ReplicaAnswer } from '../quorum.ts';

type Pages = readonly ReplicaAnswer<ScanPage>[];

export const allTombstones = 2 ** 32 - 1;

/** About as many deletions as a queue has in flight: with few consumers, and with many. */
const marginsRows = [32, 512];

/** A scan that is repeated more often than this omits no tombstones. */
export const guessesMax = marginsRows.length;

/** The largest set of pages that have omitted the same tombstones. */
export function comparablePages(pages: Pages): Pages {
  const sets = Map.groupBy(
    pages,
    ({ value: { omitted } }) => `${omitted?.rows} ${omitted?.digest}`,
  );
  return [...sets.values()].reduce((a, b) => (b.length > a.length ? b : a));
}

/**
 * A request that omits fewer tombstones, on the guess that the replicas differ in the last
 * tombstones, as at the head of a queue. It omits none if they are few, or if the guesses have
 * failed.
 */
export function narrowed(
  request: ScanRequest,
  pages: Pages,
  { majority, repeats }: { readonly majority: number; readonly repeats: number },
): ScanRequest {
  const { sparse, limit } = request;
  const counts = pages.flatMap(({ value }) => value.omitted?.rows ?? []).sort((a, b) => b - a);
  const omitted = counts[majority - 1];
  if (sparse === undefined || omitted === undefined) return { ...request, sparse: undefined };
  const margin = marginsRows[repeats];
  if (margin === undefined) return { ...request, sparse: { ...sparse, tombstonesMax: 0 } };
  const returned = omitted <= Math.max(limit, margin) ? omitted : margin;
  return {
    ...request,
    limit: Math.min(scanRowsMax, limit + returned + margin),
    sparse: { ...sparse, tombstonesMax: omitted - returned },
  };
}

/**
 * A replica skips the rest of a common prefix after a row that it has as live. If that row proves
 * to be deleted, the merged page must end with it. Returns its index, or -1.
 */
export function firstWrongSkip(
  { sparse }: ScanRequest,
  pages: Pages,
  merged: readonly Row[],
): number {
  if (!sparse?.delimiter) return -1;
  const skippedAfter = new Set<string>();
  for (const { value } of pages)
    for (const { sort, deleted } of value.rows)
      if (!deleted && commonPrefixOf(sort, sparse) !== undefined) skippedAfter.add(sort);
  return merged.findIndex(({ sort, deleted }) => deleted && skippedAfter.has(sort));
}
