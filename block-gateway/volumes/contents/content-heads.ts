/** Changes of a content's head, whether or not this gateway has the content open. All ids here are those of contents. */
import { Failure, isFailure, randomUuid } from '#common';
import { type Durability, nobody, type VolumeHead } from '../../volume/head/head.ts';
import { changeHead, findHead, missingVolume } from '../../volume/head/head-row.ts';
import { raiseEpoch } from '../../volume/head/raise-epoch.ts';
import type { Router } from '../holder/router.ts';
import { badVolume } from '../new-volume.ts';
import type { OpenVolumes } from '../open-volumes.ts';
import { checkReady, type Points, requireHead } from '../points.ts';
import { afterRevert, revertsOf } from '../revert.ts';
import type { VolumesOptions } from '../volumes.ts';

interface HeadsParts {
  readonly held: OpenVolumes;
  readonly points: Points;
  readonly router: () => Router;
}

export class ContentHeads {
  private readonly options: VolumesOptions;
  private readonly held: OpenVolumes;
  private readonly points: Points;
  private readonly router: () => Router;

  constructor(options: VolumesOptions, { held, points, router }: HeadsParts) {
    this.router = router;
    this.options = options;
    this.held = held;
    this.points = points;
  }

  async get(content: string): Promise<VolumeHead> {
    return requireHead(await findHead(this.options.tables, content), content);
  }

  /** Changes the head of a content: through the open volume, so that it takes effect at once, or else the row. */
  async alter(
    id: string,
    change: (head: VolumeHead) => VolumeHead,
    durability?: Durability,
  ): Promise<VolumeHead> {
    checkReady(await this.get(id));
    let isOpen = this.held.has(id);
    if (!isOpen) {
      const head = await changeHead(this.options.tables, id, (present) => {
        this.router().checkRouted(present);
        // An opening that began meanwhile has read the row, and would not know of the change.
        isOpen = present.gateway === this.options.gateway && this.held.has(id);
        return isOpen ? present : change(present);
      });
      if (!isOpen) return head;
    }
    return await this.held.within(id, (volume) => volume.change(change, durability));
  }

  /** Does something while nobody has it open, and everything that was written is in the store. */
  async atRest<T>(
    { id, revertedBy }: VolumeHead,
    work: (head: VolumeHead) => Promise<T>,
  ): Promise<T> {
    const { held } = this;
    const now = await held.whileClosed(id, () => this.get(id));
    // An earlier process left it open, or the store could not be reached when it was closed. After another revert it may be in use again.
    if (now.gateway !== '' && now.revertedBy === revertedBy) await held.within(id, async () => {});
    return await held.whileClosed(id, async () => {
      const closed = await this.get(id);
      if (closed.gateway === this.options.gateway && closed.revertedBy === revertedBy) {
        const sentence =
          'The volume has writes that the store has not accepted yet; try again later';
        throw new Failure('busy', 'volume-not-stored', sentence, { facts: { volumeId: id } });
      }
      return await work(closed);
    });
  }

  /** From here on nothing more can be pinned. Another attempt may do the same meanwhile: then both go on. */
  async markDeleting(
    { id, state, createdUs }: VolumeHead,
    check: (present: VolumeHead) => void = () => {},
  ): Promise<void> {
    const deleting = (present: VolumeHead): VolumeHead => {
      // Who stood still since it read the head may find another volume under the id.
      if (present.createdUs !== createdUs) throw missingVolume(id);
      check(present);
      return { ...present, state: 'deleting' };
    };
    if (!this.held.has(id) || state !== 'ready') {
      await changeHead(this.options.tables, id, deleting);
      return;
    }
    try {
      await this.alter(id, deleting);
    } catch (error) {
      if (!isFailure(error) || (await this.get(id)).state !== 'deleting') throw error;
    }
  }

  /** Takes the volume from whichever gateway has it: what that one still sends is refused by the storage nodes. */
  async fence(id: string): Promise<void> {
    const { clock, settings } = this.options;
    await this.held.end(id);
    const head = await raiseEpoch(this.options, id, ({ writeBack: _lost, ...present }) => ({
      ...present,
      gateway: present.gateway === '' ? '' : nobody,
    }));
    // What that gateway may still acknowledge, it acknowledges within its lease.
    if (head.gateway === nobody) await clock.sleep(settings.leaseMs);
  }

  async revert(
    before: VolumeHead,
    to: { readonly snapshot: string } | { readonly atMs: number },
    revertId: string | undefined,
  ): Promise<VolumeHead> {
    const { random, tables, clock } = this.options;
    const user = `revert-${randomUuid(random)}`;
    const { id } = before;
    this.held.checkUnused(id);
    checkReady(before);
    if (before.sealed === true)
      throw badVolume('A read-only volume cannot be changed. Clone it first');
    if (revertId !== undefined && revertsOf(before).includes(revertId)) return before;
    const name = 'snapshot' in to ? to.snapshot : user;
    if ('atMs' in to)
      await this.points.pin(before, { id: name, name: '', state: 'hidden', atMs: to.atMs });
    const pin = await this.points.use(id, name, user);
    try {
      const revert = { id: revertId ?? user, pin, before };
      return await this.atRest(before, (closed) =>
        changeHead(tables, id, (present) =>
          afterRevert(present, { ...revert, closed, nowUs: clock.nowUs() }),
        ),
      );
    } finally {
      await this.points.stopUsing(id, name, user);
    }
  }
}
