/**
 * The head row during volume creation. Several controllers may create the same volume, and any of
 * them may stall:
 *
 * 1. Each attempt writes its own head, identified by `createdUs`. The head lists every pin and hold
 *    that the attempt will take.
 * 2. `creating` becomes `ready` or `deleting` by compare-and-set, and no attempt changes one of
 *    these into the other.
 * 3. An attempt that finds an unfinished head abandons it and starts again.
 */
import { Failure, isFailure } from '#common';
import {
  type BorrowedData,
  decodeHead,
  encodeHead,
  headRef,
  isVolumeId,
  type VolumeHead,
} from '../engine/head/head.ts';
import { findHead } from '../engine/head/head-row.ts';
import { putIndex, settleIndex } from './index-rows.ts';
import type { Points } from './points.ts';
import type { VolumesOptions } from './volumes-options.ts';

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

  /** Returns the volume if an earlier attempt completed it, and deletes a partial volume. */
  async findCompleted(id: string | undefined): Promise<VolumeHead | undefined> {
    if (id === undefined || !isVolumeId(id)) return undefined;
    const present = await findHead(this.options.tables, id);
    if (present === undefined) return undefined;
    const ready = present.state === 'ready' ? present : await this.giveUp(present);
    // That attempt may have died before it updated the index.
    if (ready !== undefined) await settleIndex(this.options.tables, ready);
    return ready;
  }

  /** A unique `createdUs`. The clock has only milliseconds, so the microseconds are random. */
  nextUs(): number {
    const { random, clock } = this.options;
    const nowUs = Math.floor(clock.latestUs() / 1000) * 1000 + random.below(1000);
    this.lastUs = Math.abs(nowUs - this.lastUs) < 1000 ? this.lastUs + 1 : nowUs;
    return this.lastUs;
  }

  /** Writes the index row first, so that no volume is ever unlisted. */
  async begin(initial: VolumeHead): Promise<VolumeHead> {
    const { tables } = this.options;
    const left = await findHead(tables, initial.id);
    mayReplace(left);
    // `createdUs` must be unique among heads of this ID, even if the clock was set back.
    const laterUs = (left?.createdUs ?? 0) + 1 + (initial.createdUs % 1000);
    const mine = { ...initial, createdUs: Math.max(initial.createdUs, laterUs) };
    let head = mine;
    await putIndex(tables, mine);
    await tables.update(headRef(mine.id), (row) => {
      const before = row === undefined ? undefined : decodeHead(row.meta);
      mayReplace(before);
      // A deleted volume with clones still has a head. The new head inherits its references.
      head = before === undefined ? mine : { ...mine, former: lentTo(before) };
      return rowOf(head);
    });
    await settleIndex(tables, head);
    return head;
  }

  /** Fails with `busy` if another attempt has abandoned this attempt. */
  async finish(attempt: VolumeHead, last: Partial<VolumeHead> = {}): Promise<VolumeHead> {
    let ready = attempt;
    await this.options.tables.update(headRef(attempt.id), (row) => {
      const present = row === undefined ? undefined : decodeHead(row.meta);
      if (present?.createdUs !== attempt.createdUs || present.state !== 'creating')
        throw beingCreated(attempt.id);
      ready = { ...present, ...last, state: 'ready' };
      return rowOf(ready);
    });
    return ready;
  }

  /** Rolls back a failed attempt. True if its volume is certain never to become ready. */
  async undo(attempt: VolumeHead): Promise<boolean> {
    const { tables, log } = this.options;
    try {
      if ((await this.giveUp(attempt)) !== undefined) return false;
      const left = await findHead(tables, attempt.id);
      if (left === undefined) await settleIndex(tables, attempt);
      // If the volume became ready and was deleted, its clones still need its references.
      return left?.createdUs !== attempt.createdUs && left?.former === undefined;
    } catch (error) {
      if (!isFailure(error)) throw error;
      // The volume remains listed, and can be deleted later.
      log.warn({ err: error, volumeId: attempt.id }, 'could not delete a partly created volume');
      return false;
    }
  }

  /** Deletes an attempt's volume, unless it is ready: a client may have seen it by then. */
  private async giveUp(attempt: VolumeHead): Promise<VolumeHead | undefined> {
    let ready: VolumeHead | undefined;
    await this.options.tables.update(headRef(attempt.id), (row) => {
      const present = row === undefined ? undefined : decodeHead(row.meta);
      const state = present?.createdUs === attempt.createdUs ? present.state : undefined;
      ready = state === 'ready' ? present : undefined;
      return present && state === 'creating' ? rowOf({ ...present, state: 'deleting' }) : 'keep';
    });
    if (ready === undefined) await this.points.purge(attempt);
    return ready;
  }
}

/** Only the head of a deleted volume may be replaced. */
function mayReplace(present: VolumeHead | undefined): void {
  if (present !== undefined && present.state !== 'gone') throw beingCreated(present.id);
}

function beingCreated(volumeId: string): Failure {
  const message = 'Another request is creating this volume. Retry later';
  return new Failure('busy', 'volume-being-made', message, { facts: { volumeId } });
}

function lentTo({ parent, hold, former = [] }: VolumeHead): readonly BorrowedData[] {
  const own = {
    ...(parent === undefined ? {} : { parent }),
    ...(hold === undefined ? {} : { hold }),
  };
  return [own, ...former].filter((lent) => Object.keys(lent).length > 0);
}
