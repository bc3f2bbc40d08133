/** The counters and health of one disk, in memory that all worker threads share. */
import { type DiskHealth, slicesMax } from '#wire';
import { accountWords, SpaceAccount } from '../space/account.ts';

/** Waits are counted in ticks of the waiting thread, so a pause of the process counts as one. */
export const tickMs = 100;

/** Indexes into the shared array. Counters wrap, so only their differences are meaningful. */
export const counterIndex = {
  /** Calls that were issued, and calls that have ended. */
  issued: 0,
  ended: 1,
  /** Successful synced writes, which prove that the disk makes progress. */
  syncs: 2,
  errors: 3,
  /** Transfers and syncs, and the sums of their latencies and service times. */
  measured: 4,
  latencyUs: 5,
  serviceUs: 6,
  // Written by the monitor.
  callsMax: 7,
  health: 8,
  isSetAside: 9,
  isHardDisk: 10,
} as const;

const firstWait = 16;
const firstStall = firstWait + slicesMax;
/** For each thread: 1 while it waits to start a call, and the ticket of its first queued call. */
const firstSleeper = firstStall + slicesMax;
const firstTicket = firstSleeper + slicesMax;
const firstOfAccount = firstTicket + slicesMax;
export const sharedDiskWords = firstOfAccount + accountWords;

const healths: readonly DiskHealth[] = ['healthy', 'slow', 'hung', 'failing'];

export class SharedDisk {
  readonly words: Int32Array;
  readonly account: SpaceAccount;
  /** Called in this thread at a tick after a transfer or during a wait, and after a failed call. */
  onUse: () => void = () => {};

  constructor(words = new Int32Array(new SharedArrayBuffer(4 * sharedDiskWords))) {
    this.words = words;
    this.account = new SpaceAccount(words.subarray(firstOfAccount));
  }

  get(index: number): number {
    return Atomics.load(this.words, index);
  }

  /** Returns the previous value. */
  add(index: number, amount: number): number {
    return Atomics.add(this.words, index, amount);
  }

  get health(): DiskHealth {
    return healths[this.get(counterIndex.health)] ?? 'healthy';
  }

  get isSetAside(): boolean {
    return this.get(counterIndex.isSetAside) === 1;
  }

  get isHardDisk(): boolean {
    return this.get(counterIndex.isHardDisk) === 1;
  }

  set isHardDisk(value: boolean) {
    Atomics.store(this.words, counterIndex.isHardDisk, Number(value));
  }

  get isIdle(): boolean {
    return this.get(counterIndex.issued) === this.get(counterIndex.ended) && this.waitedMs === 0;
  }

  publish(health: DiskHealth, isSetAside: boolean): void {
    Atomics.store(this.words, counterIndex.health, healths.indexOf(health));
    Atomics.store(this.words, counterIndex.isSetAside, Number(isSetAside));
  }

  /** 0 means no limit. */
  limitCalls(callsMax: number): void {
    Atomics.store(this.words, counterIndex.callsMax, callsMax);
    this.wakeReady();
  }

  mayStart(ticket: number): boolean {
    const callsMax = this.get(counterIndex.callsMax);
    return callsMax === 0 || ((ticket - this.get(counterIndex.ended)) | 0) < callsMax;
  }

  /**
   * Call this before `mayStart`, so that the wake-up of a call that ends in between is not lost.
   */
  requestWakeUp(thread: number, ticket: number): void {
    Atomics.store(this.words, firstTicket + thread, ticket);
    Atomics.store(this.words, firstSleeper + thread, 1);
  }

  /** Undefined if the thread has been woken since its request. */
  awaitWakeUp(thread: number): Promise<unknown> | undefined {
    const waiting = Atomics.waitAsync(this.words, firstSleeper + thread, 1);
    return waiting.async ? waiting.value : undefined;
  }

  /**
   * Wakes only the threads whose first queued call may start, since a wake-up costs more than a
   * call.
   */
  wakeReady(except?: number): void {
    for (let thread = 0; thread < slicesMax; thread++) {
      if (thread === except || this.get(firstSleeper + thread) === 0) continue;
      if (!this.mayStart(this.get(firstTicket + thread))) continue;
      Atomics.store(this.words, firstSleeper + thread, 0);
      Atomics.notify(this.words, firstSleeper + thread);
    }
  }

  report(thread: number, ticks: { readonly waited: number; readonly stalled: number }): void {
    Atomics.store(this.words, firstWait + thread, ticks.waited);
    Atomics.store(this.words, firstStall + thread, ticks.stalled);
  }

  /** The age of the oldest call to the disk or to an index on it, over all threads. */
  get waitedMs(): number {
    return this.longestMs(firstWait);
  }

  /** How long a call to the disk has waited while no synced write succeeded. */
  get stalledMs(): number {
    return this.longestMs(firstStall);
  }

  private longestMs(first: number): number {
    let ticks = 0;
    for (let thread = 0; thread < slicesMax; thread++)
      ticks = Math.max(ticks, this.get(first + thread));
    return ticks * tickMs;
  }
}
