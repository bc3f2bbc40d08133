/**
 * Compares the content of mirrors, regularly and on request. A pass reads a few windows after each
 * round, at the pin that is then common, so it holds no snapshot and resumes after a restart. The
 * next round sends the chunks that differ, and the pass goes on once their window is equal.
 */

import { isFailure, isInFuture, messageOf } from '#common';
import { updateRows } from '#core/state';
import type { MirrorRow } from '../tables.ts';
import { compareWindow, endOfVolume } from './content-digests.ts';
import { brokenMirror } from './mirror-faults.ts';
import type { MirrorStore } from './mirror-store.ts';
import type { Sender } from './sender.ts';

/** A request to compare one volume. It is settled by work that begins after it. */
export interface Demand {
  readonly id: string;
  /** Otherwise a round, or a secondary's check of its primary, is enough. */
  readonly readsContent: boolean;
  stage: 'new' | 'seen' | 'scanning' | 'done';
  differences: number;
  failures: number;
  error?: string;
}

/** After each volume, a regular pass pauses for this multiple of the time that the volume took. */
const restRatio = 4;
const demandedScansMax = 4;
const failuresMax = 5;
const repairsMax = 3;
const dayUs = 86_400_000_000;

export class Verifier {
  private readonly store: MirrorStore;
  private readonly demands = new Map<string, Demand[]>();
  /** The windows that differ or cannot be read, by volume. */
  private readonly suspects = new Map<string, { offset: number; repairs: number }>();
  private restsUntilMs = 0;
  private demandedScans = 0;

  constructor(store: MirrorStore) {
    this.store = store;
  }

  demand(id: string, readsContent: boolean): Demand {
    const demand: Demand = { id, readsContent, stage: 'new', differences: 0, failures: 0 };
    this.demands.set(id, [...this.open([id]), demand]);
    return demand;
  }

  open(ids: readonly string[]): Demand[] {
    return ids.flatMap((id) => this.demands.get(id) ?? []);
  }

  /** Whether the work on these rows should not wait for its interval. */
  isWaiting(rows: readonly MirrorRow[]): boolean {
    const canScan = rows[0]?.role === 'primary' && this.demandedScans < demandedScansMax;
    return this.open(rows.map(({ id }) => id)).some(
      ({ stage, readsContent }) => stage === 'new' || (readsContent && canScan),
    );
  }

  settle(demands: readonly Demand[], error?: string): void {
    for (const demand of demands.filter(({ stage }) => stage !== 'done')) {
      Object.assign(demand, { stage: 'done' }, error !== undefined && { error });
      const others = this.open([demand.id]).filter((other) => other !== demand);
      if (others.length > 0) this.demands.set(demand.id, others);
      else this.demands.delete(demand.id);
    }
  }

  /** A failover or a restart fails a few rounds, which is no reason to give up. */
  noteFailure(demands: readonly Demand[], error: unknown): void {
    const isFinal = isFailure(error) && error.code === 'mirror-broken';
    const failed = demands.filter((demand) => ++demand.failures >= failuresMax || isFinal);
    this.settle(failed, messageOf(error));
  }

  /** `demands` were open when the round began. */
  async afterRound(sender: Sender, ids: readonly string[], demands: readonly Demand[]) {
    const { clock, settings } = this.store.core;
    const untilMs = clock.monotonicMs() + settings.mirrorIntervalMs;
    for (const row of await this.store.find(ids)) {
      if (row.role !== 'primary') continue;
      const own = demands.filter(({ id }) => id === row.id);
      this.settle(own.filter(({ readsContent }) => !readsContent));
      const scans = own.filter(({ stage }) => stage !== 'done');
      if (scans.length === 0) await this.scanRegularly(sender, row);
      else if (this.demandedScans < demandedScansMax && clock.monotonicMs() < untilMs) {
        this.demandedScans++;
        await this.scan(sender, row, { demands: scans, untilMs }).finally(() => {
          this.demandedScans--;
        });
      }
    }
  }

  private async scanRegularly(sender: Sender, row: MirrorRow): Promise<void> {
    const { clock, settings } = this.store.core;
    const startedMs = clock.monotonicMs();
    const isDue =
      row.scan_at_us !== 0 ||
      row.verified_at_us === 0 ||
      isInFuture(clock, row.verified_at_us) ||
      clock.nowUs() - row.verified_at_us > settings.mirrorVerifyDays * dayUs;
    if (!isDue || startedMs < this.restsUntilMs) return;
    this.restsUntilMs = Number.POSITIVE_INFINITY;
    const untilMs = startedMs + settings.mirrorIntervalMs / (restRatio + 1);
    await this.scan(sender, row, { demands: [], untilMs }).finally(() => {
      this.restsUntilMs = clock.monotonicMs() + restRatio * (clock.monotonicMs() - startedMs);
    });
  }

  /** A failed comparison is reported, and does not fail the round. */
  private async scan(
    sender: Sender,
    row: MirrorRow,
    { demands, untilMs }: { demands: readonly Demand[]; untilMs: number },
  ): Promise<void> {
    const { db, clock } = this.store.core;
    const isNewPass = row.scan_at_us === 0 || demands.some(({ stage }) => stage !== 'scanning');
    const scan_at_us = isNewPass ? clock.nowUs() : row.scan_at_us;
    let offset = isNewPass ? 0 : row.scan_offset;
    for (const demand of demands) demand.stage = 'scanning';
    try {
      do {
        const end = await this.checkWindow(sender, row, { offset, demands });
        if (end === offset) break;
        offset = end;
        for (const demand of demands) demand.failures = 0;
      } while (offset < endOfVolume && clock.monotonicMs() < untilMs);
    } catch (error) {
      await this.reportFailure(row, { offset, demands, error });
    }
    const progress =
      offset < endOfVolume
        ? { scan_at_us, scan_offset: offset }
        : { scan_at_us: 0, scan_offset: 0, verified_at_us: scan_at_us };
    await updateRows(db, 'volume_mirror', { id: row.id }, progress);
    if (offset === endOfVolume) this.settle(demands);
  }

  /** Returns the offset up to which the content is equal. */
  private async checkWindow(
    sender: Sender,
    row: MirrorRow,
    { offset, demands }: { offset: number; demands: readonly Demand[] },
  ): Promise<number> {
    const { link, faults, core } = this.store;
    const { id, peer } = row;
    const pin = row.pin ?? '';
    const { end, chunks } = await compareWindow(link, row, { ownPin: pin, peerPin: pin, offset });
    const suspect = this.suspects.get(id);
    if (chunks.length === 0) {
      if (end <= (suspect?.offset ?? 0)) return end;
      this.suspects.delete(id);
      await faults.clear(id, ['content']);
      return end;
    }
    const repairs = suspect?.offset === offset ? suspect.repairs + 1 : 1;
    this.suspects.set(id, { offset, repairs });
    sender.repairs.set(id, chunks);
    const differs = `The mirror of volume ${id} in region ${peer} differs at offset ${chunks[0]}`;
    if (repairs > repairsMax)
      throw brokenMirror(`${differs} after repairs. Check the devices there with pileus doctor`);
    for (const demand of demands) demand.differences += chunks.length;
    core.log.warn({ volume: id, chunks: chunks.length }, 'a volume mirror differs; repairing it');
    await faults.set(id, 'content', `${differs}. The next update repairs it`);
    return offset;
  }

  private async reportFailure(
    { id }: MirrorRow,
    { offset, demands, error }: { offset: number; demands: readonly Demand[]; error: unknown },
  ): Promise<void> {
    const { faults } = this.store;
    const code = isFailure(error) ? error.code : undefined;
    this.noteFailure(demands, error);
    // Other failures say nothing about the content: the link broke, or the pin was replaced.
    if (code !== undefined && code !== 'mirror-broken' && !isFailure(error, 'corrupt')) return;
    if (this.suspects.get(id)?.offset !== offset) this.suspects.set(id, { offset, repairs: 0 });
    await faults.set(id, 'content', messageOf(error));
  }
}
