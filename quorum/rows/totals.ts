/**
 * Totals of a partition key. If a quorum has the same digest, its aggregate is exact. Otherwise
 * this retries briefly and then counts rows, which also repairs them. A large key under constant
 * writes, counting tombstones, gets the median replica's totals, which may be off by the writes in
 * flight.
 */
import { type Aggregate, type Row, type ScanRequest, scanRowsMax } from '#wire';
import type { Core } from '../core.ts';
import { sendHedged, shortestLimitMs } from '../gather.ts';
import { quorumFailure, type ReplicaAnswer, thresholdsOf } from '../quorum.ts';
import type { PartitionTotals } from '../tables.ts';
import type { ScanPages } from './listing.ts';

type CountedKey = Pick<ScanRequest, 'table' | 'partition' | 'hash' | 'fence'>;

const attemptsMax = 6;

export class Totals {
  private readonly core: Core;
  private readonly scan: ScanPages;

  constructor(core: Core, scan: ScanPages) {
    this.core = core;
    this.scan = scan;
  }

  async of(key: CountedKey): Promise<PartitionTotals> {
    const { totalsScanRowsMax } = this.core.settings;
    let first: readonly ReplicaAnswer<Aggregate>[] = [];
    let last: readonly ReplicaAnswer<Aggregate>[] = [];
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      if (attempt > 0) await this.core.backOff(attempt);
      const round = await this.aggregates(key);
      last = round.answers;
      if (attempt === 0) first = last;
      const agreed = agreedOn(last, round.majority);
      if (agreed !== undefined) return { rows: agreed.rows, bytes: agreed.bytes };
      if (middleOf(last).rows > totalsScanRowsMax && allMoving(first, last)) break;
    }
    const { rows, bytes } = middleOf(last);
    // An estimate never reports a key as empty.
    const mayEstimate = rows > 0 && allMoving(first, last);
    if (mayEstimate && rows > totalsScanRowsMax) return { rows, bytes };
    const rowsMax = mayEstimate ? totalsScanRowsMax : Number.POSITIVE_INFINITY;
    return (await this.count(key, rowsMax)) ?? { rows, bytes };
  }

  private async aggregates({ table, partition, hash, fence }: CountedKey): Promise<{
    readonly answers: readonly ReplicaAnswer<Aggregate>[];
    readonly majority: number;
  }> {
    const primaries = this.core.primariesOf(hash);
    const { majority } = thresholdsOf(primaries.length);
    const query = (patienceMs?: number) =>
      sendHedged<Aggregate>({
        wheel: this.core.wheel,
        kind: 'row',
        candidates: primaries,
        needed: patienceMs === undefined ? majority : primaries.length,
        send: (replica) =>
          replica.call('row', 0, (device) => device.aggregate(table, partition, hash, fence)),
        ...(patienceMs === undefined ? {} : { patienceMs }),
      });
    const all = await query(shortestLimitMs(primaries, 'row'));
    if (all.answers.length >= majority) return { answers: all.answers, majority };
    const enough = await query();
    if (!enough.enough) throw quorumFailure('totals', enough.failures);
    return { answers: enough.answers, majority };
  }

  /** Undefined if there are more than `rowsMax` rows and tombstones. */
  private async count(key: CountedKey, rowsMax: number): Promise<PartitionTotals | undefined> {
    const request = { ...key, limit: Math.min(scanRowsMax, rowsMax) };
    let rows = 0;
    let bytes = 0;
    let position: Pick<ScanRequest, 'from' | 'inclusive'> = {};
    for (let read = 0; read < rowsMax;) {
      const page = await this.scan({ ...request, ...position });
      for (const row of page.rows) {
        if (row.deleted) continue;
        rows += 1;
        bytes += row.bytes;
      }
      const last: Row | undefined = page.rows.at(-1);
      if (!page.more || last === undefined) return { rows, bytes };
      position = { from: last.sort, inclusive: false };
      read += page.rows.length;
    }
    return undefined;
  }
}

function agreedOn(
  answers: readonly ReplicaAnswer<Aggregate>[],
  majority: number,
): Aggregate | undefined {
  return answers.find(
    ({ value }) =>
      answers.filter((other) => other.value.digest === value.digest).length >= majority,
  )?.value;
}

function middleOf(answers: readonly ReplicaAnswer<Aggregate>[]): Aggregate {
  const sorted = answers.map(({ value }) => value).sort((a, b) => a.rows - b.rows);
  return sorted[Math.floor(sorted.length / 2)] ?? { rows: 0, bytes: 0, digest: '' };
}

function allMoving(
  first: readonly ReplicaAnswer<Aggregate>[],
  last: readonly ReplicaAnswer<Aggregate>[],
): boolean {
  return last.every(({ device, value }) =>
    first.every((before) => before.device !== device || before.value.digest !== value.digest),
  );
}
