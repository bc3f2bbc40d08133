/**
 * Boot prefetch. The boot set lists the first 64 KiB blocks read after a volume is opened. It is
 * stored under the clone's source, so all guests of an image share it.
 *
 * 1. On open, the stored set is prefetched at a lower priority than the guest's reads.
 * 2. Meanwhile the first reads are recorded, up to a size and time limit.
 * 3. The recording is stored if there was no set, or less than half of the old one was used.
 */

import { type Clock, isFailure, type Logger, type RunningJob, type Timer } from '#common';
import type { RowRef, Tables } from '#quorum';
import { Fields, headFailure, parseObject } from '../fields.ts';
import { cacheBlockBytes } from '../units.ts';

const table = 'volume-boot';
/** A smaller set is not a boot, and is not stored. */
const blocksMin = 16;
const pieceBlocks = 16;

export interface BootSetOptions {
  readonly tables: Tables;
  readonly clock: Clock;
  readonly log: Logger;
  /** The volume under which the row is stored: the clone's source, or the volume itself. */
  readonly owner: string;
  readonly sizeBytes: number;
  readonly bytesMax: number;
  readonly learnMs: number;
  /** Limits prefetching to one volume of the gateway at a time. */
  readonly exclusive: <T>(work: () => Promise<T>) => Promise<T>;
  readonly read: (offset: number, length: number, target: Buffer) => Promise<void>;
}

export class BootSet {
  private readonly options: BootSetOptions;
  private readonly seen = new Set<number>();
  private readonly blocksMax: number;
  private known: readonly number[] = [];
  private timer: Timer | undefined;
  private learning = false;
  private isStopped = false;
  private loading: Promise<void> = Promise.resolve();
  private saving: Promise<void> = Promise.resolve();

  constructor(options: BootSetOptions) {
    this.options = options;
    this.blocksMax = Math.floor(options.bytesMax / cacheBlockBytes);
  }

  /** The job runs once: after a close that has failed, the boot is over. */
  start(): RunningJob {
    const { clock, learnMs } = this.options;
    if (!this.isStopped && this.blocksMax >= blocksMin && learnMs > 0) {
      this.learning = true;
      this.timer = clock.after(learnMs, () => this.learned());
      this.loading = this.guarded(() => this.load());
      void this.loading.then(() => this.guarded(() => this.fetch()));
    }
    return { stop: () => this.stop() };
  }

  /** Called for every read. */
  noteRead(offset: number, length: number): void {
    if (!this.learning) return;
    const last = Math.floor((offset + Math.max(length, 1) - 1) / cacheBlockBytes);
    for (let block = Math.floor(offset / cacheBlockBytes); block <= last; block++) {
      this.seen.add(block);
      if (this.seen.size < this.blocksMax) continue;
      this.learned();
      return;
    }
  }

  /** Ends the recording early, and stores it. */
  async finish(): Promise<void> {
    this.learned();
    await this.saving;
  }

  /**
   * No read starts afterwards. Stopping does not wait, because the prefetch may be queued behind
   * other volumes.
   */
  private async stop(): Promise<void> {
    this.isStopped = true;
    this.timer?.cancel();
  }

  private learned(): void {
    if (!this.learning) return;
    this.learning = false;
    this.timer?.cancel();
    this.saving = this.loading.then(() => this.guarded(() => this.keep()));
  }

  private async load(): Promise<void> {
    const row = await this.options.tables.get(refOf(this.options.owner));
    if (row !== undefined) this.known = decodeBootSet(row.meta, this.blocksMax);
  }

  private async fetch(): Promise<void> {
    const { sizeBytes, exclusive, read } = this.options;
    if (this.known.length === 0) return;
    await exclusive(async () => {
      const scratch = Buffer.allocUnsafeSlow(pieceBlocks * cacheBlockBytes);
      for (const { first, count } of runsOf(this.known)) {
        const offset = first * cacheBlockBytes;
        const length = Math.min(count * cacheBlockBytes, sizeBytes - offset);
        if (this.isStopped) return;
        if (length > 0) await read(offset, length, scratch);
      }
    });
  }

  private async keep(): Promise<void> {
    const used = this.known.filter((block) => this.seen.has(block)).length;
    const good = this.known.length > 0 && used * 2 >= this.known.length;
    if (good || this.seen.size < blocksMin) return;
    const meta = encodeBootSet([...this.seen]);
    await this.options.tables.put(refOf(this.options.owner), {
      meta,
      bytes: 0,
      body: Buffer.alloc(0),
    });
  }

  /** Prefetching is only an optimization, so its failures are logged and ignored. */
  private async guarded(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      this.options.log.debug(
        { err: error, volumeId: this.options.owner },
        'could not load or save the boot prefetch list',
      );
    }
  }
}

export async function deleteBootSet(tables: Tables, volumeId: string): Promise<void> {
  await tables.delete(refOf(volumeId));
}

function refOf(owner: string): RowRef {
  return { table, partition: owner, sort: '' };
}

/** Merges consecutive blocks into one read. */
function* runsOf(blocks: readonly number[]): Iterable<{ first: number; count: number }> {
  for (let at = 0; at < blocks.length;) {
    const block = blocks[at] ?? 0;
    let count = 1;
    while (count < pieceBlocks && blocks[at + count] === block + count) count++;
    yield { first: block, count };
    at += count;
  }
}

/** The format is in docs/formats/volume-pin.md. */
export function encodeBootSet(blocks: readonly number[]): Buffer {
  const text = { format: 'pileus-volume-boot', version: 1, lines: blocks.join(' ') };
  return Buffer.from(JSON.stringify(text));
}

export function decodeBootSet(meta: Buffer, blocksMax: number): number[] {
  const fields = new Fields(parseObject(meta.toString('utf8')));
  if (fields.text('format') !== 'pileus-volume-boot' || fields.whole('version') !== 1)
    throw headFailure('format');
  const blocks = fields.text('lines').split(' ').map(Number);
  if (blocks.every((block) => Number.isSafeInteger(block) && block >= 0))
    return blocks.slice(0, blocksMax);
  throw headFailure('lines');
}
