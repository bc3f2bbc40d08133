/**
 * Merges one ordered page from several partition keys. Each returns slightly more than its share,
 * and the page ends with the shortest reply.
 *
 * During resharding the old shards are scanned first, so a row that moves in between is seen twice
 * and returned once. A row whose copy is outdated is read by itself, which repeats the copy.
 */
import { compareUtf8, inParallel } from '#common';
import { compareVersions, type Row, type ScanRequest, scanRowsMax } from '#wire';
import type { KeyHasher } from '../key-hash.ts';
import type { ScanPages } from '../rows/listing.ts';
import type { QuorumPage } from '../rows/quorum-scan.ts';
import type { ListedShards } from '../tables.ts';
import { isMoved, isOutdatedCopy } from './moved-mark.ts';
import type { RowMover } from './row-mover.ts';

export interface ShardScanParts {
  readonly scan: ScanPages;
  readonly hasher: KeyHasher;
  readonly read: RowMover['read'];
}

type ShardPage = QuorumPage & { readonly partition: string };

const readsAtOnceMax = 16;

export async function scanShards(
  { scan, hasher, read }: ShardScanParts,
  spread: ListedShards,
  request: ScanRequest,
): Promise<QuorumPage> {
  const pagesOf = (range: ScanRequest, partitions: readonly string[]) => {
    const limit = shareOf(range.limit, partitions.length);
    const { table } = range;
    return Promise.all(
      partitions.map(async (partition): Promise<ShardPage> => {
        const hash = hasher.ofPartition(table, partition);
        return { ...(await scan({ ...range, partition, hash, limit })), partition };
      }),
    );
  };
  const { leaving } = spread;
  // While rows move, a tombstone in one shard may hide an older copy in another.
  const range = leaving === undefined ? request : { ...request, sparse: undefined };
  const before =
    leaving === undefined ? [] : await pagesOf(beyond(range, leaving.after), leaving.partitions);
  const now = await pagesOf(range, spread.partitions);
  const counts = now.flatMap(({ omitted }) => omitted ?? []);
  const omitted = counts.length === 0 ? undefined : counts.reduce((a, b) => a + b);
  const isDisputed = now.some((page) => page.isDisputed);
  const page = { ...joinPages(before.concat(now), request.reverse === true), omitted, isDisputed };
  const outdated = outdatedCopies(before, now);
  if (outdated.length === 0) return page;
  const { table, fence } = request;
  const current = new Map<string, Row | undefined>();
  await inParallel(outdated, readsAtOnceMax, async ({ sort, from, to }) => {
    const keyAt = (partition: string) => {
      return { table, partition, sort, hash: hasher.ofPartition(table, partition), fence };
    };
    // A listing does not know the step, and `seal` assumes least about the other processes.
    current.set(sort, await read({ from: keyAt(from), to: keyAt(to), step: 'seal' }, false));
  });
  return { ...page, rows: page.rows.map((row) => current.get(row.sort) ?? row) };
}

function outdatedCopies(before: readonly ShardPage[], now: readonly ShardPage[]) {
  if (before.length === 0) return [];
  const old = new Map<string, { readonly row: Row; readonly from: string }>();
  for (const { rows, partition } of before)
    for (const row of rows) old.set(row.sort, { row, from: partition });
  return now.flatMap(({ rows, partition }) =>
    rows.flatMap((copy) => {
      const found = old.get(copy.sort);
      if (found === undefined || !isOutdatedCopy(copy, found.row)) return [];
      return [{ sort: copy.sort, from: found.from, to: partition }];
    }),
  );
}

/** Names are hashed, so a shard rarely exceeds its share by three standard deviations. */
function shareOf(limit: number, partitions: number): number {
  if (partitions === 1) return limit;
  const part = limit / partitions;
  return Math.min(scanRowsMax, limit, Math.ceil(part + 3 * Math.sqrt(part)) + 1);
}

function beyond(request: ScanRequest, after: string): ScanRequest {
  if (after === '') return request;
  if (request.reverse === true) {
    const { until } = request;
    const isFurther = until !== undefined && compareUtf8(until, after) > 0;
    return isFurther ? request : { ...request, until: after };
  }
  const { from } = request;
  const isFurther = from !== undefined && compareUtf8(from, after) > 0;
  return isFurther ? request : { ...request, from: after, inclusive: false };
}

/** Merges up to the end of the shortest page. The newest version wins, ignoring moved markers. */
export function joinPages(pages: readonly QuorumPage[], reverse: boolean): QuorumPage {
  const sign = reverse ? -1 : 1;
  const compare = (a: string, b: string) => sign * compareUtf8(a, b);
  let end: string | undefined;
  for (const { rows, more } of pages) {
    const last = more ? rows.at(-1)?.sort : undefined;
    if (last !== undefined && (end === undefined || compare(last, end) < 0)) end = last;
  }
  // V8's TimSort merges the concatenated sorted runs without sorting them again.
  const all = pages.flatMap(({ rows }) => rows).sort((a, b) => compare(a.sort, b.sort));
  const joined: Row[] = [];
  for (const row of all) {
    if (end !== undefined && compare(row.sort, end) > 0) break;
    const last = joined.at(-1);
    if (last?.sort !== row.sort) joined.push(row);
    else joined[joined.length - 1] = currentOf(last, row);
  }
  return { rows: joined, more: end !== undefined };
}

function currentOf(a: Row, b: Row): Row {
  if (isMoved(a)) return b;
  return isMoved(b) || compareVersions(a.version, b.version) >= 0 ? a : b;
}
