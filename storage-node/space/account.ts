/**
 * The account of one file system, in memory that all worker threads share. It records what a poll
 * of the free space cannot show: writes in flight, writes since that poll, and compactions' claims.
 */
import type { Disk } from '#common';

/** Amounts are rounded up to this unit, so that 32 bits count 512 GiB. */
const unitBytes = 256;

const wordIndex = {
  /** Bytes that were admitted, and are not written yet. */
  held: 0,
  /** Bytes that were written. The counter wraps, so only differences are meaningful. */
  charged: 1,
  /** The sum of the claims, written or not. A compaction gives back at least its claim. */
  claimed: 2,
  /** Stores that can free space. */
  reclaimers: 3,
  /** Counts the releases of ballast. */
  releases: 4,
  /** How far the live data of all stores is below its peak in this shortage. May be negative. */
  shrunk: 5,
  /** The part of `held` that is marked `frees`, while space is short. */
  freeing: 6,
  devices: 7,
} as const;

export const accountWords = 8;

export type Amount = 'held' | 'charged' | 'claimed' | 'freeing';

export class SpaceAccount {
  /** Wakes the stores of this thread that have stopped polling the free space. */
  readonly sleepers = new Set<() => void>();
  private readonly words: Int32Array;

  constructor(words: Int32Array = new Int32Array(accountWords)) {
    this.words = words;
  }

  get heldBytes(): number {
    return Atomics.load(this.words, wordIndex.held) * unitBytes;
  }

  get claimedBytes(): number {
    return Atomics.load(this.words, wordIndex.claimed) * unitBytes;
  }

  /** The argument for a later `chargedSince`. */
  get mark(): number {
    return Atomics.load(this.words, wordIndex.charged);
  }

  chargedSince(mark: number): number {
    return ((this.mark - mark) >>> 0) * unitBytes;
  }

  add(amount: Amount, bytes: number): void {
    Atomics.add(this.words, wordIndex[amount], Math.ceil(bytes / unitBytes));
  }

  /** Reverts an `add` of the same bytes exactly. */
  subtract(amount: Amount, bytes: number): void {
    Atomics.sub(this.words, wordIndex[amount], Math.ceil(bytes / unitBytes));
  }

  get shrunkBytes(): number {
    return Atomics.load(this.words, wordIndex.shrunk) * unitBytes;
  }

  noteLiveBytes({ before, after }: { readonly before: number; readonly after: number }): void {
    const units = Math.ceil(before / unitBytes) - Math.ceil(after / unitBytes);
    Atomics.add(this.words, wordIndex.shrunk, units);
  }

  /** Takes the present live data as the peak. */
  markPeak(): void {
    Atomics.store(this.words, wordIndex.shrunk, 0);
  }

  get freeingBytes(): number {
    return Atomics.load(this.words, wordIndex.freeing) * unitBytes;
  }

  /** The devices on the file system, each of which may get a replica of a blob. */
  get devices(): number {
    return Math.max(1, Atomics.load(this.words, wordIndex.devices));
  }

  set devices(count: number) {
    Atomics.store(this.words, wordIndex.devices, count);
  }

  get reclaimers(): number {
    return Atomics.load(this.words, wordIndex.reclaimers);
  }

  countReclaimers(change: number): void {
    Atomics.add(this.words, wordIndex.reclaimers, change);
  }

  get releases(): number {
    return Atomics.load(this.words, wordIndex.releases);
  }

  countRelease(): void {
    Atomics.add(this.words, wordIndex.releases, 1);
  }
}

const ofDisk = new WeakMap<Disk, SpaceAccount>();

/** For stores whose file system is not known. */
export function accountOf(disk: Disk): SpaceAccount {
  const account = ofDisk.get(disk) ?? new SpaceAccount();
  ofDisk.set(disk, account);
  return account;
}
