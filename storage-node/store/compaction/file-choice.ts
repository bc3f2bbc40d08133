/** Chooses the log file to compact next. */
import type { Clock } from '#common';
import type { Log } from '../../log/log.ts';
import type { Ledger } from '../ledger.ts';

export interface FileChoiceParts {
  readonly log: Log;
  readonly ledger: Ledger;
  readonly clock: Clock;
  readonly logFileBytes: number;
}

/** A fuller file is compacted for its space only while the device refuses writes. */
export const liveFractionOfTight = 0.95;
/** A disk that is added to many others takes only a small share of the data off each. */
export const liveFractionOfFull = 0.99;
/**
 * The dead records and tombstones that an idle store may keep, as shares of its live records and
 * blob files.
 */
const [deadShareMax, tombstoneShareMax] = [1 / 10, 1 / 32];
/** Less than this is not worth a new file. */
export const gainBytesMin = 4096;

/** An unreadable file is retried after a second, and then with an eightfold backoff. */
const retryMsMin = 1000;
const retryMsMax = 86_400_000;

export class FileChoice {
  /** Files to compact however full: they have harmless damage, or their removal was interrupted. */
  readonly due = new Set<number>();
  private readonly parts: FileChoiceParts;
  /** Files that cannot be removed because of damage, with their `whyStuck` state at that time. */
  private readonly stuck = new Map<number, string>();
  /** Files whose read failed. A bad sector must not block the compaction of other files. */
  private readonly unreadable = new Map<
    number,
    { readonly retryMs: number; readonly untilMs: number }
  >();

  constructor(parts: FileChoiceParts) {
    this.parts = parts;
  }

  emptiest(liveFractionMax: number): number | undefined {
    const { log, ledger } = this.parts;
    for (const number of this.due) if (this.isEligible(number)) return number;
    // The tombstones of the oldest file are not copied, so the ledger ranks it too high.
    const oldest = log.next() ?? 0;
    const ranked = ledger.files.findEmptiest(liveFractionMax, (file) => this.isEligible(file));
    return [oldest, ranked ?? 0]
      .filter((number) => this.qualifies(number, liveFractionMax))
      .sort((a, b) => this.fractionOf(a) - this.fractionOf(b))[0];
  }

  /** A store of any size may keep this many bytes of dead records, and as many of tombstones. */
  get slackBytes(): number {
    return Math.max(gainBytesMin, this.parts.logFileBytes / 1024);
  }

  /** The file, or the tail, to compact next while the store keeps more than it may at rest. */
  findSurplus(): number | undefined {
    const { log, ledger } = this.parts;
    const { liveBytes, tombstoneBytes } = ledger.files;
    const dataBytes = liveBytes - tombstoneBytes + ledger.counters.blobFileBytes;
    const { file: tail, offset: tailBytes } = log.position;
    if (tombstoneBytes > dataBytes * tombstoneShareMax + this.slackBytes) {
      // Tombstones are dropped only from the oldest file, so the whole log is copied once.
      const oldest = log.next() ?? tail;
      if (oldest === tail || this.isEligible(oldest)) return oldest;
    }
    if (log.writtenBytes - liveBytes <= dataBytes * deadShareMax + this.slackBytes)
      return undefined;
    const hasGain = tailBytes - this.bytesToCopy(tail) >= gainBytesMin;
    const tailFraction = hasGain ? this.fractionOf(tail) : 1;
    const sealed = this.emptiest(Math.min(tailFraction, liveFractionOfTight));
    return sealed ?? (tailFraction <= liveFractionOfTight ? tail : undefined);
  }

  qualifies(number: number, liveFractionMax: number): boolean {
    if (!this.isEligible(number)) return false;
    return this.due.has(number) || this.fractionOf(number) <= liveFractionMax;
  }

  bytesToCopy(number: number): number {
    const { log, ledger } = this.parts;
    const stats = ledger.find(number);
    return (stats?.live ?? 0) - (log.next() === number ? (stats?.tombstones ?? 0) : 0);
  }

  noteStuck(number: number): void {
    this.stuck.set(number, this.whyStuck(number));
  }

  noteUnreadable(number: number): void {
    const last = this.unreadable.get(number);
    const retryMs = last === undefined ? retryMsMin : Math.min(8 * last.retryMs, retryMsMax);
    this.unreadable.set(number, { retryMs, untilMs: this.parts.clock.monotonicMs() + retryMs });
  }

  forget(number: number): void {
    this.due.delete(number);
    this.stuck.delete(number);
    this.unreadable.delete(number);
  }

  private fractionOf(number: number): number {
    return this.bytesToCopy(number) / Math.max(1, this.parts.log.endOf(number));
  }

  /** Skips only the tail, and stuck or unreadable files. */
  private isEligible(number: number): boolean {
    const { log, clock } = this.parts;
    return (
      number !== log.tailNumber &&
      log.has(number) &&
      (this.unreadable.get(number)?.untilMs ?? 0) <= clock.monotonicMs() &&
      this.stuck.get(number) !== this.whyStuck(number)
    );
  }

  /** Changes when a retry may succeed: the scrub rewrote a record, or no older file is left. */
  private whyStuck(number: number): string {
    const { log, ledger } = this.parts;
    return `${ledger.find(number)?.live} ${log.next() === number}`;
  }
}
