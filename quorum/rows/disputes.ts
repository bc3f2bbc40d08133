/**
 * Ranges in which the replicas could not agree on tombstones to omit. Further writes usually
 * prolong the disagreement, so scans omit none for a while, and the failed attempts take a bounded
 * share of the time.
 */
import type { Clock } from '#common';
import type { ScanRequest } from '#wire';
import type { ScanPages } from './listing.ts';
import type { QuorumPage } from './quorum-scan.ts';

/** A range is left alone for this multiple of the time that its disputed page took. */
const pauseRatio = 10;
const rangesMax = 1024;

export class Disputes {
  private readonly clock: Clock;
  private readonly untilMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  async page(request: ScanRequest, scan: ScanPages): Promise<QuorumPage> {
    const { table, partition, sparse } = request;
    if (sparse === undefined) return await scan(request);
    const range = `${table}\0${partition}\0${sparse.prefix}`;
    const startedMs = this.clock.monotonicMs();
    if (startedMs < (this.untilMs.get(range) ?? startedMs))
      return await scan({ ...request, sparse: { ...sparse, tombstonesMax: 0 } });
    const page = await scan(request);
    if (page.isDisputed !== true) return page;
    if (this.untilMs.size >= rangesMax) this.untilMs.clear();
    const nowMs = this.clock.monotonicMs();
    this.untilMs.set(range, nowMs + pauseRatio * (nowMs - startedMs));
    return page;
  }
}
