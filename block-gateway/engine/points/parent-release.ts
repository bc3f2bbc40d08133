/**
 * Makes a clone independent of its deleted parent:
 *   1. If the parent keeps much more than its clones read, the cleaner copies what this clone
 *      reads.
 *   2. Once the map has no borrowed data, a checkpoint records that.
 *   3. Once no pin of the clone refers to borrowed blobs either, the clone stops using the parent's
 *      pin. The expiry job then purges the parent.
 *
 * Invariant: every later state of a volume derives from its head or one of its pins. If none of
 * them borrows, the volume never borrows again.
 */
import { Ciphers } from '../ciphers.ts';
import type { Cleaner } from '../cleaning/cleaner.ts';
import type { EngineContext } from '../context.ts';
import { type Manifest, manifestsOf, type Parent, type VolumeHead } from '../head/head.ts';
import type { HeadWriter } from '../head/head-writer.ts';
import type { Checkpointer } from '../map/checkpointer.ts';
import { ManifestLoader } from '../map/manifest-loader.ts';
import type { VolumeState } from '../reading/reader.ts';
import type { SegmentQueue } from '../segments/segment-queue.ts';
import type { Segment } from '../segments/segments.ts';
import { sectorBytes } from '../units.ts';
import { deletedParentsOf } from './deleted-parents.ts';
import { scheduleExpiry, wakeExpiry } from './expiry-rows.ts';
import { listUsers, stopUsing } from './pin-rows.ts';
import type { PinSet } from './pin-set.ts';

export interface ParentReleaseOptions {
  readonly context: EngineContext;
  readonly volumeId: string;
  readonly state: VolumeState;
  readonly pins: PinSet;
  readonly headWriter: HeadWriter;
  readonly queue: SegmentQueue;
  readonly checkpointer: Checkpointer;
  readonly cleaner: Cleaner;
}

/** A clone copies its borrowed data if that is at most this share of the space that it frees. */
const copiedShareMax = 2 / 3;

export class ParentRelease {
  private readonly options: ParentReleaseOptions;
  private readonly wake: () => void;
  /** Whether each checkpoint that was loaded maps borrowed data. */
  private readonly verdicts = new Map<string, boolean>();
  private isCopying = false;
  private isCheckpointing = false;
  private reviewedBytes = 0;

  constructor(options: ParentReleaseOptions, wake: () => void) {
    this.options = options;
    this.wake = wake;
  }

  get isUnderWay(): boolean {
    return this.isCopying || this.isCheckpointing;
  }

  /** Whether the clone has overwritten or discarded a deleted parent's data since the review. */
  async isDue(): Promise<boolean> {
    const { context, headWriter, state } = this.options;
    if (this.reviewedBytes === 0 || bytesOf(borrowedOf(state)) >= this.reviewedBytes) return false;
    return (await deletedParentsOf(context.tables, headWriter.now)).length > 0;
  }

  async review(): Promise<void> {
    const { context, headWriter, state, cleaner } = this.options;
    const { parent } = headWriter.now;
    this.reviewedBytes = bytesOf(borrowedOf(state));
    const wasCopying = this.isCopying;
    this.isCopying &&= cleaner.isCopyingBorrowed;
    if (parent === undefined || this.isUnderWay) return;
    const deleted = await deletedParentsOf(context.tables, headWriter.now);
    if (deleted.length === 0) return;
    const borrowed = borrowedOf(state);
    if (borrowed.length === 0) await this.finish(parent);
    // What is left after a lap is damaged, or the cluster is full.
    else if (!wasCopying && (await this.paysToCopy(borrowed, deleted))) {
      this.isCopying = true;
      cleaner.copyBorrowed();
    }
  }

  private async paysToCopy(
    borrowed: readonly Segment[],
    deleted: readonly VolumeHead[],
  ): Promise<boolean> {
    const { context, pins, cleaner } = this.options;
    const lasting = pins.where(({ expiresUs }) => expiresUs === undefined);
    if (borrowed.some(({ raw }) => raw) || (lasting.length > 0 && !cleaner.arePinsRolling))
      return false;
    let [freedBytes, sharers] = [0, 1];
    for (const { id, keptBytes = 0 } of deleted) {
      sharers *= Math.max(1, (await listUsers(context.tables, id)).length);
      freedBytes += keptBytes / sharers;
    }
    return bytesOf(borrowed) <= copiedShareMax * (freedBytes - context.settings.segmentBytes);
  }

  private async finish({ volume, pin, user }: Parent): Promise<void> {
    const { context, volumeId, pins, headWriter, queue, checkpointer } = this.options;
    if (await pins.exclusive(() => this.isIndependent())) {
      // Another holder may have reverted the volume to a pin that this holder has released since.
      await headWriter.change((head) => head);
      await scheduleExpiry(context.tables, volume, 0);
      await stopUsing(context.tables, volume, pin, user ?? volumeId);
      // The expiry job may have checked the parent in between.
      await scheduleExpiry(context.tables, volume, 0);
      wakeExpiry(context.tables);
    } else if (queue.newest >= checkpointer.next && !queue.isRefused) {
      if (!(await pins.exclusive(() => this.borrows(headWriter.now)))) return;
      // The checkpoint may wait for uploads, and closing the volume waits for this step.
      this.isCheckpointing = true;
      void checkpointer.attempt().then((isWritten) => {
        this.isCheckpointing = false;
        if (isWritten) this.wake();
      });
    }
  }

  private async isIndependent(): Promise<boolean> {
    const { pins, headWriter } = this.options;
    for (const manifest of [...manifestsOf(headWriter.now), ...pins.where(() => true)])
      if (await this.borrows(manifest)) return false;
    return true;
  }

  /** The caller must be inside `pins.exclusive`, which keeps the checkpoint from being deleted. */
  private async borrows({ checkpoint, tail }: Manifest): Promise<boolean> {
    if ([checkpoint, ...tail].some((part) => part?.volume !== undefined)) return true;
    if (checkpoint === undefined) return false;
    const name = `${checkpoint.epoch}/${checkpoint.serial}`;
    const known = this.verdicts.get(name);
    if (known !== undefined) return known;
    const { context, volumeId, headWriter } = this.options;
    const { sizeBytes } = headWriter.now;
    const loader = new ManifestLoader({ context, volumeId, sizeBytes, ciphers: new Ciphers() });
    try {
      await loader.loadCheckpoint(checkpoint);
      const verdict = borrowedOf(loader.state).length > 0;
      if (this.verdicts.size >= context.settings.snapshotsMax) this.verdicts.clear();
      this.verdicts.set(name, verdict);
      return verdict;
    } finally {
      loader.drop();
    }
  }
}

const bytesOf = (segments: readonly Segment[]): number =>
  segments.reduce((sum, { liveSectors }) => sum + liveSectors * sectorBytes, 0);

const borrowedOf = ({ segments }: VolumeState): Segment[] =>
  [...segments.all()].filter(({ owner, liveSectors }) => owner !== undefined && liveSectors > 0);
