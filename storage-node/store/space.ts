/** Admission control for writes, from free space that is polled and estimated in between. */
import { assert, type Clock, type Disk, type DiskSpace, type Failure, isFailure } from '#common';
import type { DeviceState } from '#wire';
import { refusalOf } from '../failures.ts';
import { isAdmitted, type WriteClass } from '../reserve.ts';

export interface SpaceOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly folder: string;
  readonly reserveBytes: number;
}

const freshMs = 1000;
/** Other stores may fill the same file system, so each polls after using this share of it. */
const unpolledShare = 1 / 256;
const unpolledBytesMin = 1024 * 1024;
/** Above this fraction of free disk space, compaction is under no pressure. */
const plentyShare = 1 / 16;

/** After this long, a poll of the free space overrides an earlier rejection as full. */
const refusalRememberedMs = 10_000;

export class Space {
  private readonly options: SpaceOptions;
  private known: DiskSpace = { totalBytes: 0, freeBytes: 0 };
  /** Bytes written since the last poll. */
  private chargedBytes = 0;
  private heldBytes = 0;
  private knownAtMs = 0;
  private polling: Promise<void> | undefined;
  trouble: { readonly state: 'full' | 'read-only' | 'failed'; readonly atMs: number } | undefined;
  closed = false;

  constructor(options: SpaceOptions) {
    this.options = options;
  }

  get totalBytes(): number {
    return this.known.totalBytes;
  }

  /** The space available to clients, without the reserve. */
  get freeBytes(): number {
    return Math.max(0, this.leftBytes - this.options.reserveBytes);
  }

  private get leftBytes(): number {
    return this.known.freeBytes - this.chargedBytes - this.heldBytes;
  }

  get state(): DeviceState {
    if (this.closed) return 'closed';
    const { trouble } = this;
    // Repair sends nothing to a full device, so no write may come to clear this state.
    const isOutdated =
      trouble?.state === 'full' && this.knownAtMs - trouble.atMs > refusalRememberedMs;
    if (trouble !== undefined && !isOutdated) return trouble.state;
    return this.freeBytes === 0 ? 'full' : 'ok';
  }

  /** 0 with plenty of space, 1 with none. */
  get pressure(): number {
    const plenty = this.known.totalBytes * plentyShare;
    return this.state === 'full' ? 1 : Math.max(0, 1 - this.freeBytes / Math.max(1, plenty));
  }

  charge(bytes: number): void {
    this.chargedBytes += bytes;
  }

  /** Reserves space from admission on, so that concurrent writes cannot overcommit it. */
  hold(bytes: number): void {
    this.heldBytes += bytes;
  }

  /** Converts a hold into a charge, when its write has ended. */
  release(bytes: number): void {
    // Invariant: every release matches an earlier hold.
    assert(bytes <= this.heldBytes, 'only held space is released');
    this.heldBytes -= bytes;
    this.charge(bytes);
  }

  /** True if a write may proceed without polling the disk first. */
  isOpen(bytes: number): boolean {
    const age = this.options.clock.monotonicMs() - this.knownAtMs;
    const unpolledBytesMax = Math.max(unpolledBytesMin, this.known.freeBytes * unpolledShare);
    if (age > freshMs || this.chargedBytes > unpolledBytesMax) this.pollSoon();
    return !this.closed && this.trouble === undefined && this.freeBytes > bytes;
  }

  /** Polls the disk, and throws if the write does not fit or the disk has just failed. */
  async ensureOpen(bytes: number, writeClass: WriteClass, holdBytes = 0): Promise<void> {
    if (this.closed) throw refusalOf('closed');
    await this.refresh();
    const leftBytes = this.leftBytes - bytes;
    const fits = isAdmitted(writeClass, { leftBytes, reserveBytes: this.options.reserveBytes });
    this.checkTrouble(bytes, fits);
    if (fits) return this.hold(holdBytes);
    this.trouble = { state: 'full', atMs: this.options.clock.monotonicMs() };
    throw refusalOf('full');
  }

  private checkTrouble(bytes: number, fits: boolean): void {
    const { trouble } = this;
    if (trouble === undefined) return;
    if (trouble.state === 'full') {
      // Space has returned, or the write's class may use the reserve.
      if (this.freeBytes > bytes) this.trouble = undefined;
      if (this.trouble === undefined || fits) return;
    }
    // After `freshMs`, a write is admitted to probe whether the disk has recovered.
    const { clock } = this.options;
    if (clock.monotonicMs() - trouble.atMs < freshMs) throw refusalOf(trouble.state);
  }

  /** Records a write's outcome. A disk failure rejects writes until a probe succeeds. */
  note(failure: Failure | undefined): void {
    if (failure === undefined) {
      this.trouble = undefined;
      return;
    }
    const state = troubleOf(failure);
    if (state !== undefined) this.trouble = { state, atMs: this.options.clock.monotonicMs() };
  }

  noteError(error: unknown): void {
    if (isFailure(error)) this.note(error);
  }

  private pollSoon(): void {
    if (this.polling !== undefined) return;
    // The next write that depends on the result polls again and receives the failure.
    this.refresh().catch(() => {});
  }

  refresh(): Promise<void> {
    this.polling ??= this.poll().finally(() => {
      this.polling = undefined;
    });
    return this.polling;
  }

  private async poll(): Promise<void> {
    const { disk, clock, folder } = this.options;
    this.knownAtMs = clock.monotonicMs();
    const charged = this.chargedBytes;
    this.known = await disk.space(folder);
    this.chargedBytes -= charged;
  }
}

function troubleOf(failure: Failure): 'full' | 'read-only' | 'failed' | undefined {
  if (failure.code === 'disk-full') return 'full';
  if (failure.code === 'disk-read-only') return 'read-only';
  return isFailure(failure, 'unreachable') || isFailure(failure, 'bug') ? 'failed' : undefined;
}

export function asDeviceFailure(error: unknown): unknown {
  if (!isFailure(error)) return error;
  if (error.code === 'disk-full') return refusalOf('full');
  if (error.code === 'disk-read-only') return refusalOf('read-only');
  return error;
}
