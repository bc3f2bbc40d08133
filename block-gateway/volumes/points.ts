/** Creates, uses and releases the pins of open and closed volumes, and purges deleted volumes after their last pin. */
import { Failure, isFailure } from '#common';
import type { EngineContext } from '../volume/context.ts';
import { decodeHead, endOf, headRef, type Lent, type VolumeHead } from '../volume/head/head.ts';
import {
  changeHead,
  changeThisHead,
  findHead,
  isHeldBy,
  missingVolume,
} from '../volume/head/head-row.ts';
import { closeRuns } from '../volume/points/past.ts';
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
  stopUsing,
  takeBackDraft,
  tellOfPin,
  usePin,
} from '../volume/points/pin-rows.ts';
import { PinSet } from '../volume/points/pin-set.ts';
import { contended, type PinRequest, releaseCheckpoint } from '../volume/points/pinning.ts';
import { deleteBootSet } from '../volume/reading/boot-set.ts';
import { deleteVolumeBlobs } from '../volume/segments/deletion.ts';
import { checkOurs } from './elsewhere.ts';
import type { Router } from './holder/router.ts';
import { settleIndex } from './index-rows.ts';
import type { OpenVolumes } from './open-volumes.ts';

export interface PointsOptions {
  readonly context: EngineContext;
  readonly open: OpenVolumes;
  readonly router: () => Router;
  /** A volume is deleted for good: what else was kept for it can go. */
  readonly ended: (lent: Lent) => Promise<void>;
}

/** By volume, the id of its snapshot. */
type Wanted = ReadonlyMap<string, string>;

/** Which volume: ids may be used again, by who repeats what another began. */
type Made = Pick<VolumeHead, 'id' | 'createdUs'>;

const keyOf = ({ id, createdUs }: Made): string => `${id}/${createdUs}`;

const isSnapshot = ({ state, isDraft }: Pin): boolean => state === 'live' && isDraft !== true;

export class Points {
  private readonly options: PointsOptions;
  private readonly purging = new Map<string, { again: boolean; done: Promise<void> }>();
  private readonly endings = new Map<string, Promise<void>>();
  /** The pinning of several volumes that is going on: two that share volumes would wait for each other. */
  private together: Promise<unknown> = Promise.resolve();

  constructor(options: PointsOptions) {
    this.options = options;
  }

  /** Pins what is there now, or was at an instant; repeated with the same id it returns the same pin. */
  pin(head: VolumeHead, request: PinRequest): Promise<Pin> {
    return this.options.router().atHolder(head, (holder, now) => holder.pin(now, request));
  }

  async pinHere(head: VolumeHead, request: PinRequest): Promise<Pin> {
    const { open } = this.options;
    // An open volume knows its pins, and keeps what they refer to. What it does not know was left by an attempt from before it was opened.
    if (head.gateway === '' && !open.has(head.id) && request.meeting === undefined) {
      const pin = await this.pinAtRest(head, request);
      if (pin !== undefined) return pin;
    }
    checkOurs(head, this.options.context.gateway);
    return await open.within(head.id, (volume) => volume.pin(request));
  }

  /**
   * Snapshots of several volumes at one instant: all, or none. Attempts may run side by side. Each marks the rows before it tells of them, and takes back
   * only rows that it saw before it found the set incomplete, and that nobody has marked since: so none takes back what another has told of.
   */
  async snapshotTogether(heads: readonly VolumeHead[], wanted: Wanted): Promise<readonly Pin[]> {
    const left = await this.findAll(wanted);
    const present = await this.tellOf(wanted);
    if (present !== undefined) return present;
    for (const pin of left) await this.takeBack(pin);
    const mine = this.together.then(() => this.pinAll(heads, wanted));
    this.together = mine.catch(() => undefined);
    await mine;
    const made = await this.tellOf(wanted);
    if (made === undefined) throw contended();
    return made;
  }

  private async pinAll(heads: readonly VolumeHead[], wanted: Wanted): Promise<void> {
    const meeting = this.options.router().groupCut(heads.length);
    const outcomes = await Promise.allSettled(
      heads.map(async (head) => {
        try {
          const request: PinRequest = {
            id: wanted.get(head.id) ?? '',
            name: '',
            state: 'live',
            meeting: meeting.seat(),
          };
          return await this.pin(head, request);
        } catch (error) {
          meeting.callOff(error);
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

  /** The rows that there are, in whatever state. */
  private async findAll(wanted: Wanted): Promise<Pin[]> {
    const { tables } = this.options.context;
    const found = await Promise.all([...wanted].map(([volume, id]) => findPin(tables, volume, id)));
    return found.flatMap((pin) => pin ?? []);
  }

  /** All of these snapshots, when they are there and stay. */
  private async tellOf(wanted: Wanted): Promise<readonly Pin[] | undefined> {
    const found = (await this.findAll(wanted)).filter(isSnapshot);
    if (found.length < wanted.size) return undefined;
    for (const pin of found) {
      const told = await tellOfPin(this.options.context.tables, pin.volume, pin.id);
      if (told === undefined || !isSnapshot(told) || !isSamePin(told, pin)) return undefined;
    }
    return found;
  }

  /** What an attempt left, which may have been cut off while it took it back itself: then nobody sees the snapshot, and it is in the way. */
  private async takeBack(left: Pin): Promise<void> {
    const now = await this.change(left.volume, left.id, (present) => {
      const isAsSeen = isSamePin(present, left) && present.isTold === left.isTold;
      return isAsSeen && present.state === 'live' ? { ...present, state: 'hidden' } : present;
    });
    if (now?.state === 'live') throw contended();
  }

  /** Undefined when somebody opened the volume meanwhile, or must. */
  private async pinAtRest(head: VolumeHead, request: PinRequest): Promise<Pin | undefined> {
    const { tables } = this.options.context;
    const mine = request.atMs === undefined ? this.pinOf(head, request) : undefined;
    const present = mine
      ? await draftPin(tables, mine)
      : await findPin(tables, head.id, request.id);
    if (present === undefined) return undefined;
    if (present.isDraft !== true) {
      const told = await tellOfPin(tables, head.id, request.id);
      return told?.isDraft !== true && (await this.isAtRest(head)) ? told : undefined;
    }
    // Another attempt's draft is as good as ours when it refers to what the head does.
    if (present.state !== mine?.state || !isSamePoint(present, mine)) return undefined;
    if (await this.isAtRest(head)) return await confirmPin(tables, present);
    await takeBackDraft(tables, mine);
    return undefined;
  }

  /** An opener raises the epoch before it lists the pins, so either this check fails or the opener sees the pin. */
  private async isAtRest(head: VolumeHead): Promise<boolean> {
    let still = false;
    await changeHead(this.options.context.tables, head.id, (now) => {
      still = isHeldBy(now, head) && now.gateway === '' && now.state === 'ready';
      return now;
    });
    return still;
  }

  /** Of a volume as it is stored in the cluster. */
  private pinOf(head: VolumeHead, { id, name, state }: PinRequest): Pin {
    const { checkpoint, sizeBytes } = head;
    const border = endOf(head);
    return {
      id,
      volume: head.id,
      name,
      state,
      sizeBytes,
      createdUs: this.options.context.clock.nowUs(),
      border,
      ...(checkpoint === undefined ? {} : { checkpoint }),
      tail: closeRuns(head.tail, border),
    };
  }

  /** One that nobody sees, and that is not ending; of several the first. */
  async findHidden(volume: string, prefix: string): Promise<Pin | undefined> {
    const pins = await listPins(this.options.context.tables, volume);
    return pins.find(
      ({ id, state, isDraft }) => state === 'hidden' && isDraft !== true && id.startsWith(prefix),
    );
  }

  use(volume: string, pin: string, user: string): Promise<Pin> {
    return usePin(this.options.context.tables, volume, pin, user);
  }

  /** A user is done with a pin; one that nobody sees or uses any more goes away. */
  async stopUsing(volume: string, pin: string, user: string): Promise<void> {
    await stopUsing(this.options.context.tables, volume, pin, user);
    await this.endIfUnused(volume, pin);
  }

  /** A snapshot disappears for its owner; clones keep what they share. */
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

  /** Of a volume that was just opened: pins that could not be let go without that. */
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

  /** One after the other: who ends a pin must not do so by a mark that somebody else is about to take back. */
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

  /** Mark first, then list users, so that a new user sees the mark. Another gateway may have relied on our mark, so check again after clearing it. */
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
    if (head?.state !== 'gone') return;
    // The running removal, which may be our caller, checks again.
    const running = this.purging.get(keyOf(head));
    if (running === undefined) await this.purge(head);
    else running.again = true;
  }

  /**
   * Deletes what a volume wrote, or marks it as gone while clones share it. One at a time; who comes meanwhile waits for that one. Another volume that was
   * made under its id since is left alone.
   */
  async purge(head: Made): Promise<void> {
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

  private async purgeUntilDone(head: Made, mine: { again: boolean }): Promise<void> {
    while (mine.again) {
      mine.again = false;
      try {
        await this.purgeOnce(head);
      } catch (error) {
        // Somebody else has deleted it meanwhile, and perhaps made another.
        if (!isFailure(error, 'missing') || (await this.find(head)) !== undefined) throw error;
      }
    }
  }

  private async endOfDeleted(id: string, pin: Pin): Promise<void> {
    try {
      if (pin.state === 'live') await this.hide(id, pin.id);
      else await this.endIfUnused(id, pin.id);
    } catch (error) {
      // Somebody has deleted the snapshot at the same time: that is what was wanted.
      if (!isFailure(error, 'missing')) throw error;
    }
  }

  private async find({ id, createdUs }: Made): Promise<VolumeHead | undefined> {
    const head = await findHead(this.options.context.tables, id);
    return head?.createdUs === createdUs ? head : undefined;
  }

  private async purgeOnce(made: Made): Promise<void> {
    const { context } = this.options;
    const { tables } = context;
    const { id } = made;
    if ((await this.find(made)) === undefined) return;
    if (!(await deleteVolumeBlobs(context, made))) {
      await changeThisHead(tables, made, (head) => ({ ...head, state: 'gone' }));
      // A snapshot that was taken, or being deleted, while the volume was, goes with it.
      const pins = await listPins(tables, id);
      // Those of another volume, which has its id by now, do not.
      if ((await this.find(made)) === undefined) return;
      for (const pin of pins) await this.endOfDeleted(id, pin);
      // The last clone may have gone while this was decided.
      if ((await listPins(tables, id)).length > 0) return;
      await deleteVolumeBlobs(context, made);
    }
    const head = await this.find(made);
    if (head === undefined) return;
    for (const lent of [head, ...(head.former ?? [])]) {
      await this.options.ended(lent);
      const { parent } = lent;
      if (parent !== undefined) await this.stopUsing(parent.volume, parent.pin, parent.user ?? id);
    }
    await deleteBootSet(tables, id);
    // While there is a head the deletion can be asked for again; without one nothing would take the volume off the list.
    if (head.state !== 'creating') await settleIndex(tables, head);
    await tables.update(headRef(id), (present) =>
      present !== undefined && decodeHead(present.meta).createdUs === made.createdUs
        ? 'delete'
        : 'keep',
    );
  }

  /** The snapshots that a user sees. */
  async snapshots(volume: string): Promise<Pin[]> {
    const pins = await listPins(this.options.context.tables, volume);
    return pins.filter(isSnapshot);
  }

  async findSnapshot(volume: string, id: string): Promise<Pin | undefined> {
    const pin = await findPin(this.options.context.tables, volume, id);
    return pin !== undefined && isSnapshot(pin) ? pin : undefined;
  }
}

/** What an undo does: complaints are logged by the caller's own failure. */
export async function attempt(work: () => Promise<unknown>): Promise<void> {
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
