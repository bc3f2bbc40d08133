/**
 * Scans one page of a partition key's rows with quorum consistency.
 *
 * 1. One replica scans while the rest of a majority returns its digests, and the others if those
 *    differ. If a majority has the scan's digest, the page is valid.
 * 2. Otherwise a majority scans, in parallel from the start if this key's last page was merged too.
 *    The pages are merged up to the end of the shortest. A row whose newest version is on a
 *    majority is settled.
 * 3. If many rows are unsettled, the remaining replicas scan too, which outvotes a stale one.
 * 4. The rest, mostly writes in flight, are settled by individual quorum reads.
 *
 * Sparse pages are merged only with those that omit the same tombstones. Without a majority of
 * such pages, the scan is repeated and omits fewer.
 */
import { assert, compareUtf8 } from '#common';
import {
  type Aggregate,
  compareVersions,
  noDigest,
  type Row,
  type ScanPage,
  type ScanRequest,
  sameVersion,
} from '#wire';
import type { Core } from '../core.ts';
import { readOrder, sendHedged, shortestLimitMs } from '../gather.ts';
import { quorumFailure, type ReplicaAnswer, thresholdsOf } from '../quorum.ts';
import type { Replica } from '../replica.ts';
import { noBytes } from './row-key.ts';
import type { RowReader } from './row-reader.ts';
import type { RowRepair } from './row-repair.ts';
import { comparablePages, firstWrongSkip, guessesMax, narrowed } from './sparse-pages.ts';

export interface QuorumPage {
  /** In order, tombstones included. Never empty if `more` is set. */
  readonly rows: readonly Row[];
  readonly more: boolean;
  /** A majority holds only tombstones under the whole partition key. */
  readonly isEmpty?: boolean;
  /** The number of tombstones left out. Undefined if the devices did not scan sparsely. */
  readonly omitted?: number | undefined;
  /** The replicas could not agree on tombstones to omit. */
  readonly isDisputed?: boolean;
}

interface Round {
  readonly majority: number;
  /** The earlier scans of this page, whose answers could not be merged. */
  readonly repeats: number;
}

/** With more unsettled rows than this, the remaining replicas scan too. */
const unsettledFewMax = 16;
const readsAtOnceMax = 16;
const movingMax = 1024;
const localFirst = { prefersLocal: true };

export class QuorumScan {
  private readonly core: Core;
  private readonly reader: RowReader;
  private readonly repair: RowRepair;
  /** Partition keys under write load: their last page was merged, so the next will be too. */
  private readonly moving = new Set<string>();

  constructor(core: Core, reader: RowReader, repair: RowRepair) {
    this.core = core;
    this.reader = reader;
    this.repair = repair;
  }

  async page(request: ScanRequest, repeats = 0): Promise<QuorumPage> {
    const order = readOrder(this.core.primariesOf(request.hash), request.hash, 'row', localFirst);
    const { majority } = thresholdsOf(order.length);
    const round = { majority, repeats };
    if (this.moving.has(nameOf(request))) return this.movingPage(request, order, round);
    const digests = this.aggregates(request, order.slice(1, majority));
    const leading = await this.scan(request, order, 1);
    const leader = leading.answers[0];
    if (leader === undefined) throw quorumFailure('list', leading.failures);
    if (confirmed(leader, await digests, majority)) return this.agreed(request, leader);
    const spare = order.slice(majority).filter(({ suspect }) => !suspect);
    const all = [...(await digests), ...(await this.aggregates(request, spare))];
    if (confirmed(leader, all, majority)) return this.agreed(request, leader);
    const others = order.filter(({ device }) => device !== leader.device);
    const second = await this.scan(request, others, majority - 1);
    if (!second.enough) throw quorumFailure('list', second.failures);
    return this.merged(request, [leader, ...second.answers], second.unused, round);
  }

  private async movingPage(
    request: ScanRequest,
    order: readonly Replica[],
    round: Round,
  ): Promise<QuorumPage> {
    const { majority } = round;
    const { enough, answers, failures, unused } = await this.scan(request, order, majority);
    const leader = answers[0];
    if (!enough || leader === undefined) throw quorumFailure('list', failures);
    const digests = answers.map(({ device, value }) => ({ device, value: value.aggregate }));
    if (confirmed(leader, digests, majority)) return this.agreed(request, leader);
    return this.merged(request, answers, unused, round);
  }

  private agreed(request: ScanRequest, leader: ReplicaAnswer<ScanPage>): QuorumPage {
    this.moving.delete(nameOf(request));
    const { rows, more, aggregate, omitted } = leader.value;
    return { rows, more, isEmpty: aggregate.rows === 0, omitted: omitted?.rows };
  }

  private remember(name: string): void {
    const [oldest] = this.moving;
    if (this.moving.size >= movingMax && oldest !== undefined) this.moving.delete(oldest);
    this.moving.add(name);
  }

  private scan(
    request: ScanRequest,
    candidates: readonly Replica[],
    needed: number,
    patienceMs?: number,
  ) {
    return sendHedged<ScanPage>({
      ...(patienceMs === undefined ? {} : { patienceMs }),
      wheel: this.core.wheel,
      kind: 'scan',
      candidates,
      needed,
      send: (replica) => replica.call('scan', 0, (device) => device.scanRows(request)),
    });
  }

  /** Does not wait for a slow replica. */
  private async aggregates(
    request: ScanRequest,
    candidates: readonly Replica[],
  ): Promise<readonly ReplicaAnswer<Aggregate>[]> {
    if (candidates.length === 0) return [];
    const { table, partition, hash, fence } = request;
    const round = await sendHedged<Aggregate>({
      wheel: this.core.wheel,
      kind: 'row',
      candidates,
      needed: candidates.length,
      send: (replica) =>
        replica.call('row', 0, (device) => device.aggregate(table, partition, hash, fence)),
      patienceMs: shortestLimitMs(candidates, 'row'),
    });
    return round.answers;
  }

  private async merged(
    request: ScanRequest,
    majorityPages: readonly ReplicaAnswer<ScanPage>[],
    unasked: readonly Replica[],
    round: Round,
  ): Promise<QuorumPage> {
    const { majority } = round;
    // Invariant: the pages come from a quorum, so they include every acknowledged write.
    assert(majorityPages.length >= majority, 'a quorum has scanned');
    this.remember(nameOf(request));
    let answers = majorityPages;
    let pages = comparablePages(answers);
    let merge = mergePages(pages, request.reverse === true, majority);
    const isContested = pages.length < majority || merge.unsettled.length > unsettledFewMax;
    if (isContested && unasked.length > 0) {
      // A hung replica must not delay what another scan of the others can settle.
      const patienceMs = Math.min(
        Math.max(...unasked.map((replica) => replica.graceMs)),
        pages.length < majority ? shortestLimitMs(unasked, 'scan') : Number.POSITIVE_INFINITY,
      );
      const rest = await this.scan(request, unasked, unasked.length, patienceMs);
      answers = answers.concat(rest.answers);
      pages = comparablePages(answers);
      merge = mergePages(pages, request.reverse === true, majority);
    }
    if (pages.length < majority) {
      const page = await this.page(narrowed(request, answers, round), round.repeats + 1);
      return round.repeats < guessesMax ? page : { ...page, isDisputed: true };
    }
    for (const { sort, device } of merge.stale)
      this.repair.later(
        { table: request.table, partition: request.partition, sort, hash: request.hash },
        device,
      );
    await this.settle(request, merge);
    const omitted = pages[0]?.value.omitted?.rows;
    const last = firstWrongSkip(request, pages, merge.rows);
    if (last >= 0) return { rows: merge.rows.slice(0, last + 1), more: true, omitted };
    return { rows: merge.rows, more: pages.some(({ value }) => value.more), omitted };
  }

  private async settle(request: ScanRequest, merge: Merge): Promise<void> {
    const { table, partition, hash, fence } = request;
    for (let at = 0; at < merge.unsettled.length; at += readsAtOnceMax) {
      const batch = merge.unsettled.slice(at, at + readsAtOnceMax);
      await Promise.all(
        batch.map(async (index) => {
          const met = merge.rows[index];
          if (met === undefined) return;
          const { sort } = met;
          const row = await this.reader.read({ table, partition, sort, hash, fence }, false);
          merge.rows[index] = row ?? absent(met);
        }),
      );
    }
  }
}

/** A majority has no such row: the others rejected the write that one replica returned. */
function absent({ sort, version }: Row): Row {
  return { sort, version, deleted: true, meta: noBytes, bytes: 0, bodyLength: 0 };
}

function nameOf({ table, partition }: ScanRequest): string {
  return `${table}\0${partition}`;
}

function confirmed(
  leader: ReplicaAnswer<ScanPage>,
  aggregates: readonly ReplicaAnswer<Aggregate>[],
  majority: number,
): boolean {
  if (leader.value.aggregate.digest === noDigest) return majority === 1;
  let agreeing = 1;
  for (const { device, value } of aggregates)
    if (device !== leader.device && value.digest === leader.value.aggregate.digest) agreeing += 1;
  return agreeing >= majority;
}

export interface Merge {
  readonly rows: Row[];
  /** Indexes of rows whose newest version is not known to be on a majority. */
  readonly unsettled: readonly number[];
  /** Replicas that lack a settled row, or have an older version of it. */
  readonly stale: readonly { readonly sort: string; readonly device: number }[];
}

/** Merges the replicas' pages of one range, up to the end of the shortest. */
export function mergePages(
  pages: readonly ReplicaAnswer<ScanPage>[],
  reverse: boolean,
  majority: number,
): Merge {
  const compare = reverse
    ? (a: string, b: string) => compareUtf8(b, a)
    : (a: string, b: string) => compareUtf8(a, b);
  const horizon = horizonOf(pages, compare);
  const at = pages.map(() => 0);
  const rows: Row[] = [];
  const unsettled: number[] = [];
  const stale: { sort: string; device: number }[] = [];
  for (;;) {
    const agreed = takeAgreed(pages, at);
    if (agreed !== undefined) {
      if (pages.length < majority) unsettled.push(rows.length);
      rows.push(agreed);
      continue;
    }
    const sort = nextSort(pages, at, compare);
    if (sort === undefined || (horizon !== undefined && compare(sort, horizon) > 0)) break;
    const copies = takeCopies(pages, at, sort);
    const newest = copies.reduce(newer);
    if (newest === undefined) break;
    const holders = copies.filter((copy) => sameVersion(copy?.version, newest.version)).length;
    if (holders < majority) unsettled.push(rows.length);
    else if (holders < copies.length)
      copies.forEach((copy, index) => {
        const device = pages[index]?.device;
        if (device !== undefined && !sameVersion(copy?.version, newest.version))
          stale.push({ sort, device });
      });
    rows.push(newest);
  }
  return { rows, unsettled, stale };
}

/** The allocation-free fast path: all pages continue with the same version of the same row. */
function takeAgreed(pages: readonly ReplicaAnswer<ScanPage>[], at: number[]): Row | undefined {
  const first = pages[0]?.value.rows[at[0] ?? 0];
  if (first === undefined) return undefined;
  for (let index = 1; index < pages.length; index++) {
    const row = pages[index]?.value.rows[at[index] ?? 0];
    if (row?.sort !== first.sort || !sameVersion(row.version, first.version)) return undefined;
  }
  for (let index = 0; index < at.length; index++) at[index] = (at[index] ?? 0) + 1;
  return first;
}

function horizonOf(
  pages: readonly ReplicaAnswer<ScanPage>[],
  compare: (a: string, b: string) => number,
): string | undefined {
  let horizon: string | undefined;
  for (const { value } of pages) {
    const last = value.more ? value.rows.at(-1)?.sort : undefined;
    if (last === undefined) continue;
    if (horizon === undefined || compare(last, horizon) < 0) horizon = last;
  }
  return horizon;
}

function nextSort(
  pages: readonly ReplicaAnswer<ScanPage>[],
  at: readonly number[],
  compare: (a: string, b: string) => number,
): string | undefined {
  let next: string | undefined;
  for (let index = 0; index < pages.length; index++) {
    const sort = pages[index]?.value.rows[at[index] ?? 0]?.sort;
    if (sort === undefined) continue;
    if (next === undefined || (sort !== next && compare(sort, next) < 0)) next = sort;
  }
  return next;
}

function takeCopies(
  pages: readonly ReplicaAnswer<ScanPage>[],
  at: number[],
  sort: string,
): (Row | undefined)[] {
  return pages.map(({ value }, index) => {
    const position = at[index] ?? 0;
    const row = value.rows[position];
    if (row?.sort !== sort) return undefined;
    at[index] = position + 1;
    return row;
  });
}

function newer(a: Row | undefined, b: Row | undefined): Row | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareVersions(b.version, a.version) > 0 ? b : a;
}
