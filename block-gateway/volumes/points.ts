/** Creates, uses and releases pins, and purges deleted volumes after their last pin. */
import { Failure, isFailure } from '#common';
import type { EngineContext } from '../engine/context.ts';
import {
  type BorrowedData,
  decodeHead,
  headRef,
  nextSegmentOf,
  type VolumeHead,
} from '../engine/head/head.ts';
import {
  changeHead,
  changeThisHead,
  findHead,
  isHeldBy,
  missingVolume,
} from '../engine/head/head-row.ts';
import { closeRuns } from '../engine/points/history.ts';
import {
  changePin,
  confirmPin,
  deletePinRow,
  draftPin,
  findPin,
  hasUsers,
  isSamePin,
  isSamePoint,
  listPins,
  missingSnapshot,
  type Pin,
  publishPin,
  stopUsing,
  usePin,
  withdrawDraft,
} from '../engine/points/pin-rows.ts';
import { PinSet } from '../engine/points/pin-set.ts';
import { contended, type PinRequest, releaseCheckpoint } from '../engine/points/pinning.ts';
import { deleteBootSet } from '../engine/reading/boot-set.ts';
import { deleteVolumeBlobs } from '../engine/segments/deletion.ts';
import type { Router } from './holder/router.ts';
import { settleIndex } from './index-rows.ts';
import { checkNotOpenElsewhere } from './open-elsewhere.ts';
import type { OpenVolumes } from './open-volumes.ts';

export interface PointsOptions {
  readonly context: EngineContext;
  readonly open: OpenVolumes;
  readonly router: () => Router;
  /** Releases a purged volume's external references. */
  readonly ended: (lent: BorrowedData) => Promise<void>;
}

/** Snapshot IDs by volume. */
type SnapshotIds = ReadonlyMap<string, string>;

/** Identifies one incarnation of a volume, since a retry may reuse the ID. */
type Incarnation = Pick<VolumeHead, 'id' | 'createdUs'>;

const keyOf = ({ id, createdUs }: Incarnation): string => `${id}/${createdUs}`;

const isSnapshot = ({ state, isDraft }: Pin): boolean => state === 'live' && isDraft !== true;

export class Points {
  private readonly options: PointsOptions;
  private readonly purging = new Map<string, { again: boolean; done: Promise<void> }>();
  private readonly endings = new Map<string, Promise<void>>();
  /** Serializes group snapshots, since two with common volumes would deadlock. */
  private together: Promise<unknown> = Promise.resolve();

  constructor(options: PointsOptions) {
    this.options = options;
  }

  /** Pins the current state or a point in time. A retry with the same ID returns the same pin. */
  pin(head: VolumeHead, request: PinRequest): Promise<Pin> {
    return this.options.router().atHolder(head, (holder, now) => holder.pin(now, request));
  }

  async pinHere(head: VolumeHead, request: PinRequest): Promise<Pin> {
    const { open } = this.options;
    // An open volume tracks its pins in memory, so only a closed one is pinned by row alone.
    if (head.gateway === '' && !open.has(head.id) && request.meeting === undefined) {
      const pin = await this.pinAtRest(head, request);
      if (pin !== undefined) return pin;
    }
    checkNotOpenElsewhere(head, this.options.context.gateway);
    return await open.within(head.id, (volume) => volume.pin(request));
  }

  /**
   * Snapshots several volumes at one instant, all or none. Attempts may run concurrently. Each
   * marks the rows (`isTold`) before it returns them. It rolls back only rows that it read before
   * it found the set incomplete, and that are unchanged since. So no attempt rolls back a snapshot
   * that another has returned.
   */
  async snapshotTogether(heads: readonly VolumeHead[], ids: SnapshotIds): Promise<readonly Pin[]> {
    const left = await this.findAll(ids);
    const present = await this.publish(ids);
    if (present !== undefined) return present;
    for (const pin of left) await this.takeBack(pin);
    const mine = this.together.then(() => this.pinAll(heads, ids));
    this.together = mine.catch(() => undefined);
    await mine;
    const created = await this.publish(ids);
    if (created === undefined) throw contended();
    return created;
  }

  private async pinAll(heads: readonly VolumeHead[], ids: SnapshotIds): Promise<void> {
    const meeting = this.options.router().groupCut(heads.length);
    const outcomes = await Promise.allSettled(
      heads.map(async (head) => {
        try {
          const request: PinRequest = {
            id: ids.get(head.id) ?? '',
            name: '',
            state: 'live',
            meeting: meeting.join(),
          };
          return await this.pin(head, request);
        } catch (error) {
          meeting.cancel(error);
          throw error;
        }
      }),
    );
    const failed = outcomes.find((outcome) => outcome.status === 'rejected');
    const pins = outcomes.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    if (failed === undefined) return;
    for (const pin of pins) await this.undo(pin);
    throw failed.reason;
  }

  /** Another attempt may since have returned the pin to a client, or recreated it. */
  private async undo({ volume, id, createdUs }: Pin): Promise<void> {
    const isOurs = (present: Pin) => present.createdUs === createdUs && present.isTold !== true;
    await this.change(volume, id, (present) =>
      isOurs(present) && present.state === 'live' ? { ...present, state: 'hidden' } : present,
    );
  }

  /** The existing rows, in any state. */
  private async findAll(ids: SnapshotIds): Promise<Pin[]> {
    const { tables } = this.options.context;
    const pins = await Promise.all([...ids].map(([volume, id]) => findPin(tables, volume, id)));
    return pins.flatMap((pin) => pin ?? []);
  }

  /** Marks and returns the snapshots, if all of them exist. */
  private async publish(ids: SnapshotIds): Promise<readonly Pin[] | undefined> {
    const pins = (await this.findAll(ids)).filter(isSnapshot);
    if (pins.length < ids.size) return undefined;
    for (const pin of pins) {
      const published = await publishPin(this.options.context.tables, pin.volume, pin.id);
      if (published === undefined || !isSnapshot(published) || !isSamePin(published, pin))
        return undefined;
    }
    return pins;
  }

  /** Removes an earlier attempt's pin, which may be hidden already but still blocks its ID. */
  private async takeBack(left: Pin): Promise<void> {
    const now = await this.change(left.volume, left.id, (present) => {
      const isAsSeen = isSamePin(present, left) && present.isTold === left.isTold;
      return isAsSeen && present.state === 'live' ? { ...present, state: 'hidden' } : present;
    });
    if (now?.state === 'live') throw contended();
  }

  /** Undefined if the volume was opened meanwhile, or must be opened for this pin. */
  private async pinAtRest(head: VolumeHead, request: PinRequest): Promise<Pin | undefined> {
    const { tables } = this.options.context;
    const mine = request.atMs === undefined ? this.pinOf(head, request) : undefined;
    const present = mine
      ? await draftPin(tables, mine)
      : await findPin(tables, head.id, request.id);
    if (present === undefined) return undefined;
    if (present.isDraft !== true) {
      const published = await publishPin(tables, head.id, request.id);
      return published?.isDraft !== true && (await this.isAtRest(head)) ? published : undefined;
    }
    // Another attempt's draft can be confirmed if it pins the same state.
    if (present.state !== mine?.state || !isSamePoint(present, mine)) return undefined;
    if (await this.isAtRest(head)) return await confirmPin(tables, present);
    await withdrawDraft(tables, mine);
    return undefined;
  }

  /** An open raises the epoch before it lists pins, so this check fails or the open sees ours. */
  private async isAtRest(head: VolumeHead): Promise<boolean> {
    let still = false;
    await changeHead(this.options.context.tables, head.id, (now) => {
      still = isHeldBy(now, head) && now.gateway === '' && now.state === 'ready';
      return now;
    });
    return still;
  }

  /** The pin for a closed volume's current state. */
  private pinOf(head: VolumeHead, { id, name, state }: PinRequest): Pin {
    const { checkpoint, sizeBytes } = head;
    const border = nextSegmentOf(head);
    return {
      id,
      volume: head.id,
      name,
      state,
      sizeBytes,
      createdUs: this.options.context.clock.latestUs(),
      border,
      ...(checkpoint === undefined ? {} : { checkpoint }),
      tail: closeRuns(head.tail, border),
      lineage: head.revertedBy ?? '',
    };
  }

  /** The first confirmed, hidden pin whose ID has the prefix. */
  async findHidden(volume: string, prefix: string): Promise<Pin | undefined> {
    const pins = await listPins(this.options.context.tables, volume);
    return pins.find(
      ({ id, state, isDraft }) => state === 'hidden' && isDraft !== true && id.startsWith(prefix),
    );
  }

  use(volume: string, pin: string, user: string): Promise<Pin> {
    return usePin(this.options.context.tables, volume, pin, user);
  }

  /** Also deletes the pin if it is hidden and this was its last user. */
  async stopUsing(volume: string, pin: string, user: string): Promise<void> {
    await stopUsing(this.options.context.tables, volume, pin, user);
    await this.endIfUnused(volume, pin);
  }

  /** Deletes a snapshot from its owner's view. The pin remains while clones use it. */
  async hide(volume: string, pin: string): Promise<void> {
    const hidden = await this.change(volume, pin, (present) =>
      present.state === 'live' ? { ...present, state: 'hidden' } : present,
    );
    if (hidden === undefined) throw missingSnapshot(volume, pin);
  }

  private async change(
    volume: string,
    id: string,
    change: (present: Pin) => Pin,
  ): Promise<Pin | undefined> {
    const changed = await changePin(this.options.context.tables, volume, id, change);
    if (changed !== undefined && changed.state !== 'live') await this.endIfUnused(volume, id);
    return changed;
  }

  /** Releases the leftover pins of a volume that was just opened. */
  async endLeft(volume: string, pins: readonly Pin[]): Promise<void> {
    try {
      if (pins.some(({ isDraft }) => isDraft === true))
        await this.options.open.within(volume, (open) => open.dropDrafts());
      for (const { id, state } of pins) if (state === 'ending') await this.endIfUnused(volume, id);
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      const facts = { err: error, volumeId: volume };
      this.options.context.log.warn(
        facts,
        'could not free a deleted or failed snapshot; retrying when the volume is next opened',
      );
    }
  }

  /** Serialized per pin, so that no call relies on a mark that another is about to clear. */
  private async endIfUnused(volume: string, id: string): Promise<void> {
    const key = `${volume}/${id}`;
    const before = this.endings.get(key) ?? Promise.resolve();
    const mine = before.catch(() => undefined).then(() => this.endOnce(volume, id));
    this.endings.set(key, mine);
    try {
      await mine;
    } finally {
      if (this.endings.get(key) === mine) this.endings.delete(key);
    }
  }

  /**
   * Mark first, then list users, so that a new user sees the mark. Another gateway may have relied
   * on our mark, so check again after clearing it.
   */
  private async endOnce(volume: string, id: string): Promise<void> {
    const { tables } = this.options.context;
    do {
      const pin = await changePin(tables, volume, id, (present) =>
        present.state === 'hidden' ? { ...present, state: 'ending' } : present,
      );
      if (pin?.state !== 'ending') return;
      if (!(await hasUsers(tables, volume, id))) {
        await this.release(pin);
        return;
      }
      await changePin(tables, volume, id, (present) =>
        isSamePin(present, pin) ? { ...present, state: 'hidden' } : present,
      );
    } while (!(await hasUsers(tables, volume, id)));
  }

  private async release(pin: Pin): Promise<void> {
    const { context, router } = this.options;
    const head = await findHead(context.tables, pin.volume);
    if (head !== undefined && head.state !== 'gone' && head.sealed !== true) {
      // The pin stays marked as ending, and is released when the volume is next opened.
      const whenDown = async () => {};
      try {
        await router().atHolder(head, (holder, now) => holder.releasePin(now, pin), whenDown);
      } catch (error) {
        // A concurrent deletion of the volume finds the ending pin and completes its removal.
        const now = await findHead(context.tables, pin.volume);
        if (now !== undefined && now.state === 'ready') throw error;
      }
      return;
    }
    if (head !== undefined) {
      const others = (await listPins(context.tables, pin.volume)).filter(({ id }) => id !== pin.id);
      await releaseCheckpoint(context, head, new PinSet(others), pin);
    }
    await deletePinRow(context.tables, pin);
    if (head?.state === 'gone') await this.purgeAgain(head);
  }

  /** An earlier attempt may have ended the pin of a deleted parent, and failed in its purge. */
  private async resumePurge(id: string): Promise<void> {
    const { tables } = this.options.context;
    const head = await findHead(tables, id);
    const isUnused = head?.state === 'gone' && (await listPins(tables, id)).length === 0;
    if (head?.state === 'deleting' || isUnused) await this.purgeAgain(head);
  }

  private async purgeAgain(head: VolumeHead): Promise<void> {
    // The running purge, which may be our caller, checks again.
    const running = this.purging.get(keyOf(head));
    if (running === undefined) await this.purge(head);
    else running.again = true;
  }

  /**
   * Deletes a volume's data, or marks it `gone` while clones share it. Concurrent calls share one
   * run. A newer volume with the same ID is not affected.
   */
  async purge(head: Incarnation): Promise<void> {
    const key = keyOf(head);
    const running = this.purging.get(key);
    if (running !== undefined) {
      running.again = true;
      return await running.done;
    }
    const mine = { again: true, done: Promise.resolve() };
    this.purging.set(key, mine);
    mine.done = this.purgeUntilDone(head, mine).finally(() => this.purging.delete(key));
    return await mine.done;
  }

  private async purgeUntilDone(head: Incarnation, mine: { again: boolean }): Promise<void> {
    while (mine.again) {
      mine.again = false;
      try {
        await this.purgeOnce(head);
      } catch (error) {
        // Another process may have purged it meanwhile, and reused its ID.
        if (!isFailure(error, 'missing') || (await this.find(head)) !== undefined) throw error;
      }
    }
  }

  private async endOfDeleted(id: string, pin: Pin): Promise<void> {
    try {
      if (pin.state === 'live') await this.hide(id, pin.id);
      else await this.endIfUnused(id, pin.id);
    } catch (error) {
      // A concurrent request has deleted the snapshot.
      if (!isFailure(error, 'missing')) throw error;
    }
  }

  private async find({ id, createdUs }: Incarnation): Promise<VolumeHead | undefined> {
    const head = await findHead(this.options.context.tables, id);
    return head?.createdUs === createdUs ? head : undefined;
  }

  private async purgeOnce(volume: Incarnation): Promise<void> {
    const { context } = this.options;
    const { tables } = context;
    const { id } = volume;
    if ((await this.find(volume)) === undefined) return;
    if (!(await deleteVolumeBlobs(context, volume))) {
      await changeThisHead(tables, volume, (head) => ({ ...head, state: 'gone' }));
      // Snapshots that were being created or deleted concurrently are deleted too.
      const pins = await listPins(tables, id);
      // If the ID was reused meanwhile, the pins belong to the new volume.
      if ((await this.find(volume)) === undefined) return;
      for (const pin of pins) await this.endOfDeleted(id, pin);
      // The last clone may have been deleted meanwhile.
      if ((await listPins(tables, id)).length > 0) return;
      await deleteVolumeBlobs(context, volume);
    }
    const head = await this.find(volume);
    if (head === undefined) return;
    for (const lent of [head, ...(head.former ?? [])]) {
      await this.options.ended(lent);
      const { parent } = lent;
      if (parent === undefined) continue;
      await this.stopUsing(parent.volume, parent.pin, parent.user ?? id);
      await this.resumePurge(parent.volume);
    }
    await deleteBootSet(tables, id);
    // Update the index first: once the head is deleted, no retry would remove its row.
    if (head.state !== 'creating') await settleIndex(tables, head);
    await tables.update(headRef(id), (present) =>
      present !== undefined && decodeHead(present.meta).createdUs === volume.createdUs
        ? 'delete'
        : 'keep',
    );
  }

  async snapshots(volume: string): Promise<Pin[]> {
    const pins = await listPins(this.options.context.tables, volume);
    return pins.filter(isSnapshot);
  }

  async findSnapshot(volume: string, id: string): Promise<Pin | undefined> {
    const pin = await findPin(this.options.context.tables, volume, id);
    return pin !== undefined && isSnapshot(pin) ? pin : undefined;
  }
}

/** Best-effort cleanup: ignores expected failures, but not bugs. */
export async function bestEffort(work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!isFailure(error) || error.kind === 'bug') throw error;
  }
}

export function requireHead(head: VolumeHead | undefined, id: string): VolumeHead {
  if (head === undefined || head.state === 'gone') throw missingVolume(id);
  return head;
}

export function checkReady(head: VolumeHead): void {
  if (head.state === 'ready') return;
  const message = 'The volume is not ready. Wait for its current operation to finish';
  throw new Failure('conflict', 'volume-not-ready', message, {
    facts: { volumeId: head.id, state: head.state },
  });
}
