/**
 * Counts one volume's NBD requests, and keeps a day of the counts in memory. It has no timer: the
 * first request after an interval records that interval. Requests that arrive together are timed
 * together, so the clock is read twice for each receive, and twice for each request that waits.
 */
import type { Clock } from '#common';
import { command } from '#common/nbd/protocol';

export const ioSpans = {
  minutes: { lengthS: 300, stepS: 10 },
  hour: { lengthS: 3_600, stepS: 60 },
  day: { lengthS: 86_400, stepS: 900 },
} as const;

export type IoSpan = keyof typeof ioSpans;

/** Where a command's requests, bytes and milliseconds begin in `IoSample.counts`. */
export const ioOffsets = { read: 0, write: 3, flush: 6 } as const;

export interface IoSample {
  /** In seconds since 1970, and a multiple of its span's step. */
  readonly startS: number;
  readonly counts: number[];
}

export const offsetsByCommand: Readonly<Record<number, number>> = {
  [command.read]: ioOffsets.read,
  [command.write]: ioOffsets.write,
  [command.flush]: ioOffsets.flush,
};

export const noCounts = (): number[] => [0, 0, 0, 0, 0, 0, 0, 0, 0];

export const stepStartOf = (timeS: number, span: IoSpan): number =>
  Math.floor(timeS / ioSpans[span].stepS) * ioSpans[span].stepS;

export function addCounts(sums: number[], counts: readonly number[]): void {
  for (const [at, count] of counts.entries()) add(sums, at, count);
}

export function countsSince(before: readonly number[], now: readonly number[]): number[] {
  return now.map((count, at) => count - (before[at] ?? 0));
}

function add(counts: number[], at: number, amount: number): void {
  counts[at] = (counts[at] ?? 0) + amount;
}

export class IoMeter {
  private readonly clock: Clock;
  /** Oldest first, without the intervals in which nothing happened. */
  private readonly history: Record<IoSpan, IoSample[]> = { minutes: [], hour: [], day: [] };
  private current: IoSample | undefined;
  private counts = noCounts();
  /** The sum of the intervals before `current`. */
  private readonly filed = noCounts();
  private currentEndMs = Number.NEGATIVE_INFINITY;
  /** The requests of the running batch, at their offsets. */
  private readonly batch = noCounts();
  private batchStartMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  beginBatch(): void {
    this.batchStartMs = this.clock.monotonicMs();
    if (this.batchStartMs >= this.currentEndMs) this.beginInterval();
  }

  count(type: number, bytes: number): void {
    const at = offsetsByCommand[type];
    if (at === undefined) return;
    add(this.batch, at, 1);
    add(this.counts, at, 1);
    add(this.counts, at + 1, bytes);
  }

  /** The replies of a batch are sent together, so each of its requests took this long. */
  endBatch(): void {
    const { batch, counts } = this;
    const tookMs = this.clock.monotonicMs() - this.batchStartMs;
    for (let at = 0; at < batch.length; at += 3) {
      add(counts, at + 2, (batch[at] ?? 0) * tookMs);
      batch[at] = 0;
    }
  }

  /** Returns the argument for `endWait`. */
  beginWait(): number {
    return this.clock.monotonicMs();
  }

  endWait(type: number, sinceMs: number): void {
    const at = offsetsByCommand[type];
    if (at !== undefined) add(this.counts, at + 2, this.clock.monotonicMs() - sinceMs);
  }

  /** Adds what another thread has counted since its last report. */
  merge(counts: readonly number[]): void {
    this.beginBatch();
    addCounts(this.counts, counts);
  }

  totals(): number[] {
    const totals = [...this.filed];
    addCounts(totals, this.counts);
    return totals;
  }

  /** The intervals that began before `untilS`. Several samples may have the same start. */
  samples(span: IoSpan, untilS: number): IoSample[] {
    const { current, history } = this;
    if (current === undefined || current.startS >= untilS) return history[span];
    return [...history[span], { ...current, startS: stepStartOf(current.startS, span) }];
  }

  private beginInterval(): void {
    const { current } = this;
    if (current !== undefined)
      for (const span of ['minutes', 'hour', 'day'] as const) this.file(current, span);
    const nowS = this.clock.nowUs() / 1e6;
    const startS = stepStartOf(nowS, 'minutes');
    addCounts(this.filed, this.counts);
    this.counts = noCounts();
    this.current = { startS, counts: this.counts };
    this.currentEndMs = this.batchStartMs + (startS + ioSpans.minutes.stepS - nowS) * 1_000;
  }

  private file(sample: IoSample, span: IoSpan): void {
    const { lengthS, stepS } = ioSpans[span];
    const samples = this.history[span];
    const startS = stepStartOf(sample.startS, span);
    const last = samples.at(-1);
    if (last?.startS === startS) addCounts(last.counts, sample.counts);
    else samples.push({ startS, counts: [...sample.counts] });
    if (samples.length > lengthS / stepS + 1) samples.shift();
  }
}
