/**
 * Pins the current state of an open volume, at a cost that is independent of its size:
 *   1. Seal the open segment. The boundary after it is the pinned point.
 *   2. Wait until all earlier segments are uploaded.
 *   3. Close the head's run at the boundary, so that recovery does not upload those segments again
 *      under another epoch.
 *   4. Write the pin's row as a draft, and check that we still own the volume. Its next owner will
 *      then find the row.
 *   5. Confirm the row. The pin can now be used.
 */

import { assert, Failure, isFailure, isRecent } from '#common';
import type { Ciphers } from '../ciphers.ts';
import type { EngineContext } from '../context.ts';
import { type Manifest, nextSegmentOf, type VolumeHead } from '../head/head.ts';
import { isFenced } from '../head/head-row.ts';
import type { HeadWriter } from '../head/head-writer.ts';
import type { Lease } from '../head/lease.ts';
import { type Checkpointer, deleteCheckpoint } from '../map/checkpointer.ts';
import { ManifestLoader } from '../map/manifest-loader.ts';
import type { SegmentQueue } from '../segments/segment-queue.ts';
import type { BarrierParticipant } from './group-barrier.ts';
import { closeRuns, withoutExpired, withRunClosed } from './history.ts';
import { findInstant } from './instant.ts';
import {
  confirmPin,
  deletePinRow,
  draftPin,
  isSamePin,
  type Pin,
  type PinState,
  publishPin,
  withdrawDraft,
} from './pin-rows.ts';
import { headNeeds, type PinSet } from './pin-set.ts';

export interface PinRequest {
  readonly id: string;
  readonly name: string;
  readonly state: PinState;
  /** Pins a point in time within the retention period instead of the current state. */
  readonly atMs?: number;
  readonly expiresUs?: number;
  /** The barrier of a group snapshot. */
  readonly meeting?: BarrierParticipant;
}

export interface PinningOptions {
  readonly context: EngineContext;
  readonly headWriter: HeadWriter;
  readonly pins: PinSet;
  readonly ciphers: Ciphers;
  readonly checkpointer: Checkpointer;
  readonly queue: SegmentQueue;
  readonly lease: Lease;
}

/** A pin's row is rewritten only after a concurrent change. */
const attemptsMax = 8;
/** After this time, the request that wrote a draft has failed and will not confirm it. */
export const draftLifeMs = 60_000;

export class Pinning {
  private readonly options: PinningOptions;
  /** Pins whose row write failed or has an unknown outcome. */
  private readonly unsure = new Set<string>();

  constructor(options: PinningOptions) {
    this.options = options;
  }

  pin(request: PinRequest): Promise<Pin> {
    const { pins, context } = this.options;
    return pins.exclusive(async () => {
      const known = pins.get(request.id);
      const present = known && (await this.findEarlier(known, request));
      if (present !== undefined) return present;
      await this.takeBackOldDrafts();
      if (pins.count >= context.settings.snapshotsMax) throw tooManyPins(pins.count);
      return request.atMs === undefined
        ? await this.pinNow(request)
        : await this.pinInstant(request, request.atMs);
    });
  }

  /** The pin from an earlier attempt; undefined if it must be created again. */
  private async findEarlier(known: Pin, { meeting }: PinRequest): Promise<Pin | undefined> {
    const { context } = this.options;
    if (this.unsure.has(known.id) && meeting === undefined) return await this.store(known);
    // Reread the row: a gateway that pinned the closed volume may have confirmed or deleted it.
    if ((await withdrawDraft(context.tables, known)) === undefined) {
      await this.letGo(known);
      return undefined;
    }
    if (meeting === undefined) return await publishPin(context.tables, known.volume, known.id);
    const message = 'A snapshot with this ID already exists. Use another ID';
    throw new Failure('conflict', 'snapshot-exists', message, {
      facts: { volumeId: known.volume, snapshot: known.id },
    });
  }

  /** Frees the space that the drafts of failed requests hold. */
  dropDrafts(): Promise<void> {
    return this.options.pins.exclusive(() => this.takeBackOldDrafts());
  }

  private async takeBackOldDrafts(): Promise<void> {
    const { pins, context, checkpointer } = this.options;
    const drafts = pins.where(
      ({ id, isDraft, createdUs }) =>
        (isDraft === true || this.unsure.has(id)) &&
        !isRecent(context.clock, createdUs, draftLifeMs * 1000),
    );
    for (const draft of drafts) {
      const confirmed = await withdrawDraft(context.tables, draft);
      if (confirmed === undefined) await this.letGo(draft);
      else pins.add(confirmed);
      this.unsure.delete(draft.id);
    }
    if (drafts.length > 0) await checkpointer.sweep();
  }

  /** Drops the history that has expired, and deletes the blobs that only that history needed. */
  expireHistory(): Promise<void> {
    const { pins, context, headWriter, checkpointer } = this.options;
    return pins.exclusive(async () => {
      await headWriter.change((head) => withoutExpired(head, context.clock.earliestUs()));
      await checkpointer.sweep();
    });
  }

  /** Resolves when no pin is being created or released. */
  idle(): Promise<void> {
    return this.options.pins.exclusive(() => Promise.resolve());
  }

  /** Deletes a pin, and the blobs that only this pin needed. */
  release(pin: Pin): Promise<void> {
    const { pins, context, checkpointer } = this.options;
    return pins.exclusive(async () => {
      const known = pins.get(pin.id);
      // Another request may have released the pin already, and reused its ID.
      if (known !== undefined && isSamePin(known, pin)) await this.letGo(pin);
      await deletePinRow(context.tables, pin);
      await checkpointer.sweep();
    });
  }

  /**
   * The pin must accept no new users. Until then, another gateway could have taken over the volume
   * and reverted it to the pin, hence the ownership check.
   */
  private async letGo(pin: Pin): Promise<void> {
    const { pins, context, headWriter } = this.options;
    await this.checkOurs();
    pins.drop(pin.id);
    this.unsure.delete(pin.id);
    await releaseCheckpoint(context, headWriter.now, pins, pin);
  }

  /** Fails with `denied` if the volume was taken over or reverted since this open. */
  private async checkOurs(): Promise<void> {
    const { headWriter, queue } = this.options;
    try {
      await headWriter.change((head) => head);
    } catch (error) {
      if (isFailure(error) && isFenced(error)) queue.lose(error);
      throw error;
    }
  }

  private async pinNow(request: PinRequest): Promise<Pin> {
    const { queue, headWriter, lease } = this.options;
    if (request.meeting !== undefined) await request.meeting.arrive();
    const paused = request.meeting?.paused;
    const cut = () => queue.border();
    const border = paused === undefined ? cut() : await lease.whilePaused(paused, cut);
    const createdUs = this.options.context.clock.latestUs();
    await this.settle(border);
    const head = headWriter.now;
    const tail = closeRuns(head.tail, border);
    const point = { ...checkpointOf(head), tail, lineage: head.revertedBy ?? '' };
    return await this.write(request, border, createdUs, point);
  }

  private async pinInstant(request: PinRequest, atMs: number): Promise<Pin> {
    const { queue, headWriter, context, ciphers } = this.options;
    const end = queue.border();
    await this.settle(end);
    const { id: volumeId, sizeBytes } = headWriter.now;
    const loader = new ManifestLoader({ context, volumeId, sizeBytes, ciphers });
    const nowMs = context.clock.earliestUs() / 1000;
    const manifest = await findInstant(headWriter.now, loader, { atMs, nowMs, end });
    const border = nextSegmentOf(manifest);
    return await this.write(request, border, Math.floor(atMs * 1000), manifest);
  }

  private async settle(border: number): Promise<void> {
    const { queue, headWriter } = this.options;
    await queue.durable(border - 1);
    // Invariant: a pin refers only to stored segments, since other gateways read it.
    const firstUnstored = queue.unstored[0]?.segment.number ?? border;
    assert(firstUnstored >= border, 'all segments of a pin are stored');
    await headWriter.change((head) => {
      // Only a restore can reach a volume that is being created.
      if (head.state !== 'ready' && head.state !== 'creating') {
        throw new Failure(
          'conflict',
          'volume-not-ready',
          'The volume is being deleted. Use another volume as the source',
          { facts: { volumeId: head.id } },
        );
      }
      return withRunClosed(head, border);
    });
  }

  private async write(
    request: PinRequest,
    border: number,
    createdUs: number,
    point: Manifest & Pick<Pin, 'lineage'>,
  ): Promise<Pin> {
    const { headWriter, pins } = this.options;
    const { id: volume, sizeBytes } = headWriter.now;
    const pin: Pin = { ...termsOf(request), volume, sizeBytes, createdUs, border, ...point };
    // Added before the row is written, so that its data is protected if the reply is lost.
    pins.add(pin);
    return await this.store(pin);
  }

  private async store(pin: Pin): Promise<Pin> {
    const { tables } = this.options.context;
    this.unsure.add(pin.id);
    let stray: Pin | undefined;
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const present = await draftPin(tables, pin, stray);
      // After a takeover a different row is the new holder's. Otherwise it is a stray.
      await this.checkOurs();
      stray = isSamePin(present, pin) ? undefined : present;
      if (stray !== undefined || (await confirmPin(tables, pin)) === undefined) continue;
      this.unsure.delete(pin.id);
      return pin;
    }
    throw contended();
  }
}

/** The fields that a pin takes from its request. */
export function termsOf({ id, name, state, expiresUs }: PinRequest) {
  return { id, name, state, ...(expiresUs === undefined ? {} : { expiresUs }) };
}

/** Deletes a pin's checkpoint when neither the head nor another pin needs it. */
export async function releaseCheckpoint(
  context: EngineContext,
  head: VolumeHead,
  others: PinSet,
  pin: Pin,
): Promise<void> {
  const { checkpoint } = pin;
  if (checkpoint === undefined || checkpoint.volume !== undefined) return;
  if (headNeeds(head, checkpoint) || others.needsCheckpoint(checkpoint)) return;
  await deleteCheckpoint(context, pin.volume, checkpoint);
}

function checkpointOf(manifest: Manifest): Pick<Manifest, 'checkpoint'> {
  return manifest.checkpoint === undefined ? {} : { checkpoint: manifest.checkpoint };
}

export function contended(): Failure {
  const message = 'Another request is creating the same snapshots. Retry later';
  return new Failure('busy', 'snapshots-contended', message);
}

export function tooManyPins(count: number): Failure {
  const message = 'The volume has too many snapshots. Delete some of them';
  return new Failure('busy', 'too-many-snapshots', message, { facts: { count } });
}
