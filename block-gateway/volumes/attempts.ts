/**
 * The head row during volume creation. Several controllers may create the same volume, and any of them may stall:
 *
 * 1. Each attempt writes its own head, identified by `createdUs`. The head lists every pin and hold that the attempt will take.
 * 2. `creating` becomes `ready` or `deleting` by compare-and-set, and no attempt changes one of these into the other.
 * 3. An attempt that finds an unfinished head abandons it and starts again.
 */
import { Failure, isFailure } from '#common';
import {
  decodeHead,
  encodeHead,
  headRef,
  isVolumeId,
  type Lent,
  type VolumeHead,
} from '../volume/head/head.ts';
import { findHead } from '../volume/head/head-row.ts';
import { putIndex, settleIndex } from './index-rows.ts';
import type { Points } from './points.ts';
import type { VolumesOptions } from './volumes.ts';

type AttemptsOptions = Pick<VolumesOptions, 'tables' | 'clock' | 'random' | 'log'>;

const rowOf = (head: VolumeHead) => ({ meta: encodeHead(head), bytes: 0, body: Buffer.alloc(0) });

export class Attempts {
  private readonly options: AttemptsOptions;
  private readonly points: Points;
  private lastUs = 0;

  constructor(options: AttemptsOptions, points: Points) {
    this.options = options;
    this.points = points;
  }

  /** The volume, when an earlier attempt has made it; what one left half made is deleted. */
  async madeBefore(id: string | undefined): Promise<VolumeHead | undefined> {
    if (id === undefined || !isVolumeId(id)) return undefined;
    const present = await findHead(this.options.tables, id);
    if (present === undefined) return undefined;
    const made = present.state === 'ready' ? present : await this.giveUp(present);
    // Its maker may have died before it listed the volume for good.
    if (made !== undefined) await settleIndex(this.options.tables, made);
    return made;
  }

  /** The clock tells milliseconds, in which a process that stood still begins several attempts: so the microseconds are made up, and never the same in one process. */
  nextUs(): number {
    const { random, clock } = this.options;
    const nowUs = Math.floor(clock.nowUs() / 1000) * 1000 + random.below(1000);
    this.lastUs = Math.abs(nowUs - this.lastUs) < 1000 ? this.lastUs + 1 : nowUs;
    return this.lastUs;
  }

  /** Listed first, so that no volume is ever unlisted. */
  async begin(wanted: VolumeHead): Promise<VolumeHead> {
    const { tables } = this.options;
    const left = await findHead(tables, wanted.id);
    mayReplace(left);
    // What tells the two apart: the clock may have gone back. Another attempt over the same one adds other microseconds.
    const laterUs = (left?.createdUs ?? 0) + 1 + (wanted.createdUs % 1000);
    const mine = { ...wanted, createdUs: Math.max(wanted.createdUs, laterUs) };
    let head = mine;
    await putIndex(tables, mine);
    await tables.update(headRef(mine.id), (row) => {
      const before = row === undefined ? undefined : decodeHead(row.meta);
      mayReplace(before);
      // Of a volume that was deleted and has clones there is a head still: what it shared is given back with this one.
      head = before === undefined ? mine : { ...mine, former: lentTo(before) };
      return rowOf(head);
    });
    await settleIndex(tables, head);
    return head;
  }

  /** `busy` when somebody has given this attempt up. */
  async finish(made: VolumeHead, last: Partial<VolumeHead> = {}): Promise<VolumeHead> {
    let ready = made;
    await this.options.tables.update(headRef(made.id), (row) => {
      const present = row === undefined ? undefined : decodeHead(row.meta);
      if (present?.createdUs !== made.createdUs || present.state !== 'creating')
        throw beingMade(made.id);
      ready = { ...present, ...last, state: 'ready' };
      return rowOf(ready);
    });
    return ready;
  }

  /** After a failure of one's own attempt. True when it is certain that its volume is not ready, and never will be. */
  async undo(made: VolumeHead): Promise<boolean> {
    const { tables, log } = this.options;
    try {
      if ((await this.giveUp(made)) !== undefined) return false;
      const left = await findHead(tables, made.id);
      if (left === undefined) await settleIndex(tables, made);
      // It was ready, and was deleted: its clones still need what it borrowed.
      return left?.createdUs !== made.createdUs && left?.former === undefined;
    } catch (error) {
      if (!isFailure(error)) throw error;
      // It is listed as half made and can be deleted later.
      log.warn({ err: error, volumeId: made.id }, 'could not delete a partly created volume');
      return false;
    }
  }

  /** Returns the volume instead when it is ready: somebody may have been told so, whatever its maker heard. */
  private async giveUp(made: VolumeHead): Promise<VolumeHead | undefined> {
    let ready: VolumeHead | undefined;
    await this.options.tables.update(headRef(made.id), (row) => {
      const present = row === undefined ? undefined : decodeHead(row.meta);
      const state = present?.createdUs === made.createdUs ? present.state : undefined;
      ready = state === 'ready' ? present : undefined;
      return present && state === 'creating' ? rowOf({ ...present, state: 'deleting' }) : 'keep';
    });
    if (ready === undefined) await this.points.purge(made);
    return ready;
  }
}

/** Under an id there may be what is left of a deleted volume. */
function mayReplace(present: VolumeHead | undefined): void {
  if (present !== undefined && present.state !== 'gone') throw beingMade(present.id);
}

function beingMade(volumeId: string): Failure {
  const message = 'Another request is creating this volume. Retry later';
  return new Failure('busy', 'volume-being-made', message, { facts: { volumeId } });
}

function lentTo({ parent, hold, former = [] }: VolumeHead): readonly Lent[] {
  const own = {
    ...(parent === undefined ? {} : { parent }),
    ...(hold === undefined ? {} : { hold }),
  };
  return [own, ...former].filter((lent) => Object.keys(lent).length > 0);
}
