/** Decides synchronously whether the device accepts a write, from free space that is polled and estimated in between. Deletions may use the reserve. */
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
/** Other stores and devices may fill the same file system, so each asks it again when it has used this share of the free space. */
const unpolledShare = 1 / 256;
const unpolledBytesMin = 1024 * 1024;
/** Of the disk: as long as so much is free, nothing is done for the sake of space. */
const plentyShare = 1 / 16;

/** After so long, a poll of the free space overrules a write that found none. */
const refusalRememberedMs = 10_000;

export class Space {
  private readonly options: SpaceOptions;
  private known: DiskSpace = { totalBytes: 0, freeBytes: 0 };
  /** Written since the disk was last asked. */
  private chargedBytes = 0;
  /** Admitted and not written yet. */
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

  /** What clients may still fill. */
  get freeBytes(): number {
    return Math.max(0, this.leftBytes - this.options.reserveBytes);
  }

  private get leftBytes(): number {
    return this.known.freeBytes - this.chargedBytes - this.heldBytes;
  }

  get state(): DeviceState {
    if (this.closed) return 'closed';
    const { trouble } = this;
    // Repair sends nothing to a full device, so no write may come to show that there is space again.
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

  /** Counts a write from its admission on, so that concurrent ones cannot all be promised the same space. */
  hold(bytes: number): void {
    this.heldBytes += bytes;
  }

  /** The write that was held has ended. */
  release(bytes: number): void {
    // Invariant: every release matches an earlier hold.
    assert(bytes <= this.heldBytes, 'only held space is released');
    this.heldBytes -= bytes;
    this.charge(bytes);
  }

  /** True when a write may go ahead without asking the disk first. */
  isOpen(bytes: number): boolean {
    const age = this.options.clock.monotonicMs() - this.knownAtMs;
    const unpolledBytesMax = Math.max(unpolledBytesMin, this.known.freeBytes * unpolledShare);
    if (age > freshMs || this.chargedBytes > unpolledBytesMax) this.pollSoon();
    return !this.closed && this.trouble === undefined && this.freeBytes > bytes;
  }

  /** Asks the disk, then refuses when there is really no space. After trouble, one try in a while is let through. */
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
      // Space came back, or there may be enough of it for what makes more.
      if (this.freeBytes > bytes) this.trouble = undefined;
      if (this.trouble === undefined || fits) return;
    }
    // Now and then one is let through to see whether the disk takes writes again.
    const { clock } = this.options;
    if (clock.monotonicMs() - trouble.atMs < freshMs) throw refusalOf(trouble.state);
  }

  /** What became of a write: failures of the disk put the device out of service until one succeeds. */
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
    // The next write that needs to know asks again and is told of the failure.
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

/** Failures of the disk as a device's callers know them. */
export function asDeviceFailure(error: unknown): unknown {
  if (!isFailure(error)) return error;
  if (error.code === 'disk-full') return refusalOf('full');
  if (error.code === 'disk-read-only') return refusalOf('read-only');
  return error;
}
