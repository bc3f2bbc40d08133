/**
 * The rules for merging sparse pages. A tombstone may stay out of a merge only if a majority has
 * omitted it: otherwise a deletion that reached one replica would hide its row from this listing
 * and not from the next.
 */
import { commonPrefixOf, type Row, type ScanPage, type ScanRequest, scanRowsMax } from '#wire';
import type { ReplicaAnswer } from '../quorum.ts';

type Pages = readonly ReplicaAnswer<ScanPage>[];

export const allTombstones = 2 ** 32 - 1;

/** About as many deletions as the consumers of a queue have in flight. */
const marginRows = 32;

/** The largest set of pages that have omitted the same tombstones. */
export function comparablePages(pages: Pages): Pages {
  const sets = Map.groupBy(
    pages,
    ({ value: { omitted } }) => `${omitted?.rows} ${omitted?.digest}`,
  );
  return [...sets.values()].reduce((a, b) => (b.length > a.length ? b : a));
}

/**
 * A request that omits fewer tombstones, and in the end none. The first guess is that the replicas
 * differ in the last ones, as at the head of a queue.
 */
export function narrowed(request: ScanRequest, pages: Pages, majority: number): ScanRequest {
  const { sparse } = request;
  const counts = pages.flatMap(({ value }) => value.omitted?.rows ?? []).sort((a, b) => b - a);
  const omitted = counts[majority - 1];
  if (sparse === undefined || omitted === undefined) return { ...request, sparse: undefined };
  const agreed = sparse.tombstonesMax === allTombstones ? omitted : Math.floor(omitted / 4);
  return {
    ...request,
    limit: Math.min(scanRowsMax, request.limit + 2 * marginRows),
    sparse: { ...sparse, tombstonesMax: Math.max(0, agreed - marginRows) },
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
