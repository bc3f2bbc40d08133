/** Caches the head row of an open volume. All of the holder's updates go through this cache. */
import type { Tables } from '#quorum';
import type { PinSet } from '../points/pin-set.ts';
import type { VolumeHead } from './head.ts';
import { changeOwnHead, type Holder } from './head-row.ts';

export class HeadWriter {
  private readonly tables: Tables;
  readonly pins: PinSet;
  private readonly holder: Holder;
  private head: VolumeHead;
  private queue: Promise<unknown> = Promise.resolve();

  constructor(tables: Tables, pins: PinSet, head: VolumeHead) {
    this.tables = tables;
    this.pins = pins;
    this.holder = head;
    this.head = head;
    pins.noteHead(head);
  }

  get now(): VolumeHead {
    return this.head;
  }

  /** Serialized, so the cache holds the last write. Fails with `denied` after a takeover. */
  change(change: (head: VolumeHead) => VolumeHead, heldSinceUs?: number): Promise<VolumeHead> {
    const run = this.queue.then(() => this.changeNow(change, heldSinceUs));
    this.queue = run.catch(() => undefined);
    return run;
  }

  private async changeNow(
    change: (head: VolumeHead) => VolumeHead,
    heldSinceUs: number | undefined,
  ): Promise<VolumeHead> {
    this.head = await changeOwnHead(this.tables, this.holder, change, heldSinceUs);
    this.pins.noteHead(this.head);
    return this.head;
  }
}
