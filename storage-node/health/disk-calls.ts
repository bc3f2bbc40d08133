/**
 * Limits and measures one thread's calls to one disk, and reports the oldest wait at every tick.
 *
 * A call takes a ticket from shared memory, and starts when fewer than `callsMax` earlier tickets
 * of any thread are unfinished. Calls therefore start in order, and no thread starves another.
 * Calls are never cancelled or failed here: to its store, a hung disk is only a very slow one.
 */
import { type Clock, isFailure, type Timer } from '#common';
import { counterIndex, type SharedDisk, tickMs } from './shared-disk.ts';

/** `other` calls are not timed, since the kernel may serve them from its caches. */
export type CallKind = 'sync' | 'transfer' | 'other';

interface Queued {
  readonly ticket: number;
  readonly start: () => void;
}

/** A transfer of this size is expected to take twice as long as a small one. */
const doublingBytes = 1024 * 1024;
/** One call that spans a pause of the process must not overflow the sums. */
const sampleUsMax = 10_000_000;

export class DiskCalls {
  readonly shared: SharedDisk;
  /** The disk has been stalled for two ticks, as of this thread's last tick. */
  isBehind = false;
  private readonly thread: number;
  private readonly clock: Clock;
  private readonly calls = new Ages();
  private readonly indexWaits = new Ages();
  /** Bounded by the stores' gates. */
  private readonly queue: Queued[] = [];
  /** Each listener returns whether it needs another tick. */
  private readonly listeners = new Set<() => boolean>();
  private isAwaitingWakeUp = false;
  private timer: Timer | undefined;
  private seenSyncs = 0;
  private seenMeasured = 0;
  private ticksWithoutSync = 0;

  constructor(shared: SharedDisk, { thread, clock }: { thread: number; clock: Clock }) {
    this.shared = shared;
    this.thread = thread;
    this.clock = clock;
  }

  run<T>(kind: CallKind, bytes: number, work: () => Promise<T>): Promise<T> {
    const ticket = this.shared.add(counterIndex.issued, 1);
    if (this.queue.length === 0 && this.shared.mayStart(ticket))
      return this.start(kind, bytes, work);
    return new Promise((resolve) => {
      this.queue.push({ ticket, start: () => resolve(this.start(kind, bytes, work)) });
      this.startQueued();
    });
  }

  /** Measures a wait that needs none of this process's threads, such as an index lookup. */
  readonly watch = <T>(work: Promise<T>): Promise<T> => {
    const cohort = this.indexWaits.begin();
    this.keepTicking();
    work.then(
      () => cohort.count--,
      (error: unknown) => {
        cohort.count--;
        this.noteError(error);
      },
    );
    return work;
  };

  /** Returns an unsubscribe function. Ticks stop when idle, and `keepTicking` resumes them. */
  onTick(listener: () => boolean): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  keepTicking(): void {
    this.timer ??= this.clock.after(tickMs, this.tick);
  }

  private async start<T>(kind: CallKind, bytes: number, work: () => Promise<T>): Promise<T> {
    const cohort = this.calls.begin();
    const startedMs = kind === 'other' ? 0 : this.clock.monotonicMs();
    this.keepTicking();
    try {
      const result = await work();
      if (kind === 'sync') this.shared.add(counterIndex.syncs, 1);
      if (kind !== 'other') this.measure(this.clock.monotonicMs() - startedMs, bytes);
      return result;
    } catch (error) {
      this.noteError(error);
      throw error;
    } finally {
      cohort.count--;
      this.end();
    }
  }

  /** Service time is latency divided by queue depth, so load does not raise it. */
  private measure(latencyMs: number, bytes: number): void {
    const { shared } = this;
    const latencyUs = Math.min(sampleUsMax, (latencyMs * 1000) / (1 + bytes / doublingBytes));
    const unfinished = (shared.get(counterIndex.issued) - shared.get(counterIndex.ended)) | 0;
    const depth = Math.min(unfinished, shared.get(counterIndex.callsMax) || unfinished);
    shared.add(counterIndex.latencyUs, latencyUs);
    shared.add(counterIndex.serviceUs, latencyUs / depth);
    shared.add(counterIndex.measured, 1);
  }

  private noteError(error: unknown): void {
    if (!isDiskError(error)) return;
    this.shared.add(counterIndex.errors, 1);
    this.shared.onUse();
  }

  private end(): void {
    const { shared } = this;
    const ended = shared.add(counterIndex.ended, 1);
    const callsMax = shared.get(counterIndex.callsMax);
    if (callsMax > 0 && ((shared.get(counterIndex.issued) - ended) | 0) > callsMax)
      shared.wakeReady(this.thread);
    if (this.queue.length > 0) this.startQueued();
  }

  private startQueued(): void {
    for (let next = this.queue[0]; next !== undefined; next = this.queue[0]) {
      this.shared.requestWakeUp(this.thread, next.ticket);
      if (this.shared.mayStart(next.ticket)) this.queue.shift()?.start();
      else if (this.awaitWakeUp()) return;
    }
  }

  /** False if the call may start already. A pending wait serves the next call too. */
  private awaitWakeUp(): boolean {
    this.keepTicking();
    if (this.isAwaitingWakeUp) return true;
    const waiting = this.shared.awaitWakeUp(this.thread);
    if (waiting === undefined) return false;
    this.isAwaitingWakeUp = true;
    void waiting.then(() => {
      this.isAwaitingWakeUp = false;
      this.startQueued();
    });
    return true;
  }

  private readonly tick = (): void => {
    this.timer = undefined;
    const syncs = this.shared.get(counterIndex.syncs);
    this.ticksWithoutSync = syncs === this.seenSyncs ? this.ticksWithoutSync + 1 : 0;
    this.seenSyncs = syncs;
    const ofCalls = this.calls.tick();
    const waited = Math.max(ofCalls, this.indexWaits.tick());
    this.shared.report(this.thread, { waited, stalled: Math.min(ofCalls, this.ticksWithoutSync) });
    const measured = this.shared.get(counterIndex.measured);
    if (waited > 0 || measured !== this.seenMeasured) this.shared.onUse();
    this.seenMeasured = measured;
    this.isBehind = this.shared.stalledMs >= 2 * tickMs;
    this.startQueued();
    let needsTick = waited > 0 || this.isBehind || this.queue.length > 0;
    for (const listener of this.listeners) needsTick = listener() || needsTick;
    if (needsTick) this.keepTicking();
  };
}

export function isDiskError(error: unknown): boolean {
  return isFailure(error) && error.code === 'disk-error';
}

/** The unfinished waits that began between two ticks. */
interface Cohort {
  count: number;
  ticks: number;
}

/** Tracks the age of the oldest wait without a timer or an allocation for each. */
class Ages {
  private current: Cohort = { count: 0, ticks: 0 };
  private older: Cohort[] = [];

  /** The caller decrements `count` when its wait ends. */
  begin(): Cohort {
    this.current.count++;
    return this.current;
  }

  tick(): number {
    this.older = [...this.older, this.current].filter(({ count }) => count > 0);
    this.current = { count: 0, ticks: 0 };
    for (const cohort of this.older) cohort.ticks++;
    return this.older[0]?.ticks ?? 0;
  }
}
