/** Creates, uses and releases pins, and purges deleted volumes after their last pin. */
import { Failure, isFailure } from '#common';
import type { EngineContext } from '../engine/context.ts';
import {
  type BorrowedData,
  decodeHead,
  headRef,
  isVolumeId,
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
import { forgetExpiry, scheduleExpiry } from '../engine/points/expiry-rows.ts';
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
  listUsers,
  missingSnapshot,
  type Pin,
  publishPin,
  stopUsing,
  usePin,
  withdrawDraft,
} from '../engine/points/pin-rows.ts';
import { PinSet } from '../engine/points/pin-set.ts';
import { type PinRequest, releaseCheckpoint, termsOf } from '../engine/points/pinning.ts';
import { deleteBootSet } from '../engine/reading/boot-set.ts';
import { deleteUnpinnedBlobs, deleteVolumeBlobs } from '../engine/segments/deletion.ts';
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

/** Identifies one incarnation of a volume, since a retry may reuse the ID. */
type Incarnation = Pick<VolumeHead, 'id' | 'createdUs'>;

const keyOf = ({ id, createdUs }: Incarnation): string => `${id}/${createdUs}`;

export const isSnapshot = ({ state, isDraft }: Pin): boolean =>
  state === 'live' && isDraft !== true;

export class Points {
  private readonly options: PointsOptions;
  private readonly purging = new Map<string, { again: boolean; done: Promise<void> }>();
  private readonly endings = new Map<string, Promise<void>>();

  constructor(options: PointsOptions) {
    this.options = options;
  }

  /** Pins the current state or a point in time. A retry with the same ID returns the same pin. */
  pin(head: VolumeHead, request: PinRequest): Promise<Pin> {
    return this.options.router().atHolder(head, (holder, now) => holder.pin(now, request));
  }

  async pinHere(head: VolumeHead, request: PinRequest): Promise<Pin> {
    const { open } = this.options;
    // An open volume tracks its pins in memory, so only a closed volume is pinned by row alone.
    if (head.gateway === '' && !open.has(head.id) && request.meeting === undefined) {
      const pin = await this.pinAtRest(head, request);
      if (pin !== undefined) return pin;
    }
    checkNotOpenElsewhere(head, this.options.context.gateway);
    return await open.within(head.id, (volume) => volume.pin(request));
  }

  /** Undefined if the volume was opened meanwhile, or must be opened for this pin. */
  async pinAtRest(head: VolumeHead, request: PinRequest): Promise<Pin | undefined> {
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

  /**
   * An open raises the epoch before it lists pins, so this check fails or the open sees our pin.
   */
  private async isAtRest(head: VolumeHead): Promise<boolean> {
    let still = false;
    await changeHead(this.options.context.tables, head.id, (now) => {
      still = isHeldBy(now, head) && now.gateway === '' && now.state === 'ready';
      return now;
    });
    return still;
  }

  /** The pin for a closed volume's current state. */
  private pinOf(head: VolumeHead, request: PinRequest): Pin {
    const { checkpoint, sizeBytes } = head;
    const border = nextSegmentOf(head);
    return {
      ...termsOf(request),
      volume: head.id,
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

  /** Also releases the pin if that leaves it hidden and unused. */
  async change(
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

  /** Serialized per pin, so that no call relies on a mark that another call is about to clear. */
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
        // Another process may have purged the volume meanwhile, and reused its ID.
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
    const before = await this.find(volume);
    if (before === undefined) return;
    if (before.state === 'gone' || !(await deleteVolumeBlobs(context, volume))) {
      if (before.state !== 'gone')
        await changeThisHead(tables, volume, (head) => ({ ...head, state: 'gone' }));
      // Snapshots that were being created or deleted concurrently are deleted too.
      const pins = await listPins(tables, id);
      // If the ID was reused meanwhile, the pins belong to the new volume.
      if ((await this.find(volume)) === undefined) return;
      for (const pin of pins) await this.endOfDeleted(id, pin);
      // The last clone may have been deleted meanwhile.
      const used = await listPins(tables, id);
      if (used.length > 0) return await this.shrink(volume, used);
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
    await forgetExpiry(tables, id);
    // Update the index first: once the head is deleted, no retry would remove its row.
    if (head.state !== 'creating') await settleIndex(tables, head);
    await tables.update(headRef(id), (present) =>
      present !== undefined && decodeHead(present.meta).createdUs === volume.createdUs
        ? 'delete'
        : 'keep',
    );
  }

  /**
   * Leaves a deleted volume with what its pins need. Its clones may then find that they can release
   * their pins.
   */
  private async shrink(volume: Incarnation, pins: readonly Pin[]): Promise<void> {
    const { context } = this.options;
    const { tables } = context;
    const keptBytes = await deleteUnpinnedBlobs(context, volume, pins);
    let isFirst = false;
    await changeThisHead(tables, volume, (head) => {
      isFirst ||= head.keptBytes === undefined;
      return { ...head, keptBytes };
    });
    // A clone's name as a user begins with its ID.
    for (const user of isFirst ? await listUsers(tables, volume.id) : [])
      if (isVolumeId(user.slice(0, 36))) await scheduleExpiry(tables, user.slice(0, 36), 0);
  }

  /** The snapshots that do not expire. */
  async lastingSnapshots(volume: string): Promise<Pin[]> {
    return (await this.snapshots(volume)).filter(({ expiresUs }) => expiresUs === undefined);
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
