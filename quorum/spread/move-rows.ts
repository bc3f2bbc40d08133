/** Moves rows to their new partition keys, one page at a time, in key order. */
import { inParallel } from '#common';
import { type Row, type ScanRequest, scanRowsMax } from '#wire';
import type { Core } from '../core.ts';
import type { QuorumPage } from '../rows/quorum-scan.ts';
import type { MovedRowsPage, MoveRowsRequest } from '../tables.ts';
import { checkHeadroom } from './check-headroom.ts';
import { isMoved } from './moved-mark.ts';
import type { RowMover } from './row-mover.ts';

export async function moveRows(
  scan: (request: ScanRequest) => Promise<QuorumPage>,
  core: Core,
  mover: RowMover,
  request: MoveRowsRequest,
): Promise<MovedRowsPage> {
  const { hasher } = core;
  const { table, after, place, deletedSinceUs, atOnceMax } = request;
  const page = await scan({
    table,
    partition: '',
    hash: 0,
    limit: Math.min(scanRowsMax, request.limit),
    ...(after === '' ? {} : { from: after }),
  });
  // A tombstone must move only if an older version of its row may have been copied already.
  const due = page.rows.filter(
    (row) => !isMoved(row) && !(row.deleted && row.version.timeUs < deletedSinceUs),
  );
  const keyAt = (partition: string, { sort }: Row) => {
    return { table, partition, sort, hash: hasher.ofPartition(table, partition) };
  };
  let rows = 0;
  const carry = async (row: Row) => {
    const { from, to } = place(row.sort);
    if (await mover.carry(keyAt(from, row), keyAt(to, row), row)) rows += 1;
  };
  const targets = new Set(due.filter((row) => !row.deleted).map(({ sort }) => place(sort).to));
  await checkHeadroom(
    core,
    [...targets].map((to) => hasher.ofPartition(table, to)),
  );
  // One row goes first, so that full devices reject one write and not a whole batch.
  const probe = due.find((row) => !row.deleted);
  if (probe !== undefined) await carry(probe);
  await inParallel(
    due.filter((row) => row !== probe),
    atOnceMax,
    carry,
  );
  const last = page.rows.at(-1)?.sort;
  return { rows, ...(page.more && last !== undefined ? { after: last } : {}) };
}
