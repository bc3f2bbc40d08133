/** Changes the head of a content, open or closed. All IDs here are content IDs. */
import { Failure, isFailure, randomUuid } from '#common';
import { noHolder, type VolumeHead } from '../../engine/head/head.ts';
import { changeHead, findHead, missingVolume } from '../../engine/head/head-row.ts';
import { raiseEpoch } from '../../engine/head/raise-epoch.ts';
import type { Router } from '../holder/router.ts';
import { badVolume } from '../new-volume.ts';
import type { OpenVolumes } from '../open-volumes.ts';
import type { PointReader } from '../point-reader.ts';
import { checkReady, requireHead } from '../points.ts';
import { afterRevert, type RevertTarget, revertsOf } from '../revert.ts';
import type { VolumesOptions } from '../volumes-options.ts';

interface HeadsParts {
  readonly held: OpenVolumes;
  readonly reader: PointReader;
  readonly router: () => Router;
}

export class ContentHeads {
  private readonly options: VolumesOptions;
  private readonly held: OpenVolumes;
  private readonly reader: PointReader;
  private readonly router: () => Router;

  constructor(options: VolumesOptions, { held, reader, router }: HeadsParts) {
    this.router = router;
    this.options = options;
    this.held = held;
    this.reader = reader;
  }

  async get(content: string): Promise<VolumeHead> {
    return requireHead(await findHead(this.options.tables, content), content);
  }

  /** Goes through the open volume, if there is one, so that the change applies immediately. */
  async alter(id: string, change: (head: VolumeHead) => VolumeHead): Promise<VolumeHead> {
    checkReady(await this.get(id));
    let isOpen = this.held.has(id);
    if (!isOpen) {
      const head = await changeHead(this.options.tables, id, (present) => {
        this.router().checkRouted(present);
        // An open that began meanwhile has read the row, and would miss the change.
        isOpen = present.gateway === this.options.gateway && this.held.has(id);
        return isOpen ? present : change(present);
      });
      if (!isOpen) return head;
    }
    return await this.held.within(id, (volume) => volume.change(change));
  }

  /** Runs `work` while the volume is closed and all of its writes are stored. */
  async atRest<T>(
    { id, revertedBy }: VolumeHead,
    work: (head: VolumeHead) => Promise<T>,
  ): Promise<T> {
    const { held } = this;
    const now = await held.whileClosed(id, () => this.get(id));
    // Recover a volume that was not closed cleanly. After another revert it may be in use again.
    if (now.gateway !== '' && now.revertedBy === revertedBy) await held.within(id, async () => {});
    return await held.whileClosed(id, async () => {
      const closed = await this.get(id);
      if (closed.gateway === this.options.gateway && closed.revertedBy === revertedBy) {
        const sentence =
          'The volume has writes that the storage has not accepted yet; try again later';
        throw new Failure('busy', 'volume-not-stored', sentence, { facts: { volumeId: id } });
      }
      return await work(closed);
    });
  }

  /** Prevents new pins. Concurrent attempts may both succeed. */
  async markDeleting(
    { id, state, createdUs }: VolumeHead,
    check: (present: VolumeHead) => void = () => {},
  ): Promise<void> {
    const deleting = (present: VolumeHead): VolumeHead => {
      // After a stall, the ID may belong to another volume.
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

  /** Takes the volume from its holder. Storage nodes then reject that gateway's writes. */
  async fence(id: string): Promise<void> {
    const { clock, settings } = this.options;
    await this.held.end(id);
    const head = await raiseEpoch(this.options, id, ({ writeBack: _lost, ...present }) => ({
      ...present,
      gateway: present.gateway === '' ? '' : noHolder,
    }));
    // The old holder may acknowledge writes until its lease expires.
    if (head.gateway === noHolder) await clock.sleep(settings.leaseMs);
  }

  revert(before: VolumeHead, to: RevertTarget, id: string | undefined): Promise<VolumeHead> {
    return this.revertAfter(before, { id, to }, async () => {});
  }

  /** `prepare` gets the closed head that is reverted, unless another revert has come first. */
  async revertAfter(
    before: VolumeHead,
    { id: revertId, to }: { readonly id: string | undefined; readonly to: RevertTarget },
    prepare: (closed: VolumeHead) => Promise<void>,
  ): Promise<VolumeHead> {
    const { random, tables, clock } = this.options;
    const { id } = before;
    this.held.checkUnused(id);
    checkReady(before);
    if (before.sealed === true)
      throw badVolume('A read-only volume cannot be changed. Clone it first');
    if (revertId !== undefined && revertsOf(before).includes(revertId)) return before;
    const { pin, release } = await this.reader.hold(before, to);
    try {
      const revert = { id: revertId ?? `revert-${randomUuid(random)}`, pin, before };
      return await this.atRest(before, async (closed) => {
        if (closed.revertedBy === before.revertedBy) await prepare(closed);
        return await changeHead(tables, id, (present) =>
          afterRevert(present, {
            ...revert,
            closed,
            nowUs: clock.latestUs(),
            passedUs: clock.earliestUs(),
          }),
        );
      });
    } finally {
      await release();
    }
  }
}
