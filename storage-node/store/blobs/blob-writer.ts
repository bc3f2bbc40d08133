/**
 * Writes a streamed blob with double buffering: one write is in flight while the next fills. For a
 * hard disk it gathers long writes instead, while memory lasts (../../blobs/DESIGN.md).
 */
import { assert, type DiskFile, directBlockBytes, Gate } from '#common';
import {
  type BlobKey,
  type BlobWriteOptions,
  type BlobWriter,
  blobBytesMax,
  longReadBytes,
} from '#wire';
import { blobHeaderBytes, encodeBlobHeader } from '../../blobs/blob-file.ts';
import { BlockSums } from '../../blobs/block-sums.ts';
import type { BlobFileExtent, DirectWrites } from '../../blobs/direct-writes.ts';
import type { FreeSlot } from '../../blobs/slots.ts';
import { badRequest } from '../../failures.ts';

/** A complete blob that awaits its log record. The data is in `chunks` or in `slot`. */
export interface BlobContent {
  readonly length: number;
  readonly table: Buffer;
  readonly chunks: readonly Buffer[];
  readonly slot: FreeSlot | undefined;
}

export interface BlobSink {
  takeSlot(length: number): Promise<FreeSlot>;
  discardSlot(slot: FreeSlot): Promise<void>;
  writeSlot(slot: number, work: (file: DiskFile) => Promise<void>): Promise<void>;
  syncSlot(slot: number): Promise<void>;
  name(key: BlobKey, content: BlobContent, options: BlobWriteOptions): Promise<void>;
}

export interface StreamedOptions {
  readonly options: BlobWriteOptions;
  readonly gatherBytes: number;
  readonly ownFileBytesMin: number;
  readonly direct: DirectWrites;
  readonly isHardDisk: boolean;
  /** The free space, without the reserve. */
  readonly freeBytes: () => number;
}

/**
 * The space account does not count bytes that are gathered or allocated ahead, so both require this
 * much free space.
 */
const aheadFreeBytesMin = 4 * 1024 ** 3;

/** The bytes that all writers of this thread may gather for long writes. */
export const longWriteMemory = new Gate({
  name: 'long-writes',
  inFlightMax: 128 * 1024 * 1024,
  waitingMax: 0,
});

export class StreamedBlob implements BlobWriter {
  private readonly sink: BlobSink;
  private readonly key: BlobKey;
  private readonly how: StreamedOptions;
  private readonly sums: BlockSums;
  private gathered: Buffer[] = [];
  private releases: (() => void)[] = [];
  private gatheredBytes = 0;
  private written = 0;
  /** This writer's share of `longWriteMemory`. */
  private reservedBytes = 0;
  private slot: FreeSlot | undefined;
  private inFlight: Promise<void> = Promise.resolve();
  private committing: Promise<void> | undefined;
  private state: 'open' | 'ended' = 'open';
  /** The failure of a background write, which the next call throws. */
  private failure: unknown;

  constructor(sink: BlobSink, key: BlobKey, how: StreamedOptions) {
    this.sink = sink;
    this.key = key;
    this.how = how;
    this.sums = new BlockSums(key.id);
  }

  async append(chunks: readonly Buffer[], onReleased?: () => void): Promise<void> {
    this.checkOpen();
    if (onReleased !== undefined) this.releases.push(onReleased);
    this.sums.addAll(chunks);
    for (const chunk of chunks) {
      this.gathered.push(chunk);
      this.gatheredBytes += chunk.length;
    }
    if (this.sums.length > blobBytesMax)
      throw badRequest('The blob is too large. Split it', { length: this.sums.length });
    const { gatherBytes, ownFileBytesMin, options } = this.how;
    const small = Math.max(this.sums.length, options.lengthHint ?? 0) < ownFileBytesMin;
    if (small || this.gatheredBytes < gatherBytes) return;
    if (this.reserveLongWrite() && this.gatheredBytes < longReadBytes) return;
    // Wait only for the previous write, so that the next chunks arrive during this one.
    await this.inFlight;
    this.checkOpen();
    this.inFlight = this.writeGathered();
    this.inFlight.catch((error: unknown) => {
      this.state = 'ended';
      this.failure = error;
    });
    // The reservation covers one write.
    if (this.reservedBytes > 0) await this.inFlight;
  }

  private get writesLong(): boolean {
    return this.how.isHardDisk && this.how.freeBytes() >= aheadFreeBytesMin;
  }

  private reserveLongWrite(): boolean {
    if (!this.writesLong) return false;
    const bytes = Math.min(this.how.options.lengthHint || longReadBytes, longReadBytes);
    if (this.reservedBytes === 0 && longWriteMemory.tryEnter(bytes)) this.reservedBytes = bytes;
    return this.gatheredBytes <= this.reservedBytes;
  }

  private releaseMemory(): void {
    longWriteMemory.leave(this.reservedBytes);
    this.reservedBytes = 0;
  }

  /** Writes whole blocks, and keeps the remainder for the next write. */
  private async writeGathered(): Promise<void> {
    const { gathered: chunks, releases, sums, how } = this;
    const position = blobHeaderBytes + this.written;
    const over = takeEnd(chunks, this.gatheredBytes % directBlockBytes);
    this.written += this.gatheredBytes - over.length;
    this.gathered = over.length > 0 ? [over] : [];
    this.releases = [];
    this.gatheredBytes = over.length;
    const blobBytes = Math.max(how.options.lengthHint ?? 0, sums.length);
    const name = `${this.key.id} ${position} ${sums.since(position - blobHeaderBytes)}`;
    await this.write([{ chunks, position, blobBytes, name }], { isSynced: false });
    for (const release of releases) release();
  }

  /** The extents share one wait for the disk. */
  private async write(
    extents: readonly [BlobFileExtent, ...BlobFileExtent[]],
    how: { readonly isSynced: boolean },
  ): Promise<number> {
    const { lengthHint = 0 } = this.how.options;
    // Direct writes allocate their blocks at once, so concurrent blobs would be interleaved.
    const isFirstOfSeveral = this.slot === undefined && this.written > 0;
    const allocates = this.writesLong && isFirstOfSeveral && lengthHint > 0;
    const prepared = extents.map((extent) => this.how.direct.prepare(extent));
    try {
      this.slot ??= await this.sink.takeSlot(extents[0].blobBytes);
      const { slot } = this.slot;
      await this.sink.writeSlot(slot, async (file) => {
        if (allocates) await file.allocate?.(0, blobHeaderBytes + lengthHint);
        for (const ready of prepared) await ready.write(file, how);
      });
      return slot;
    } finally {
      for (const ready of prepared) ready.release();
    }
  }

  async commit(): Promise<void> {
    this.checkOpen();
    this.committing = this.finish().finally(() => this.releaseMemory());
    await this.committing;
  }

  private async finish(): Promise<void> {
    this.state = 'ended';
    const table = this.sums.finish();
    const length = this.sums.length;
    // Invariant: a committed blob has every byte that its checksums cover.
    assert(this.written + this.gatheredBytes === length, 'no byte of the blob is missing');

    try {
      await this.inFlight;
      if (this.slot !== undefined || length >= this.how.ownFileBytesMin)
        await this.finishSlot(length, table);
    } catch (error) {
      await this.dropSlot();
      throw error;
    }
    const { slot } = this;
    // `name` takes ownership of the slot, whether it succeeds or not.
    this.slot = undefined;
    const content = { length, table, chunks: this.gathered, slot };
    await this.sink.name(this.key, content, this.how.options);
    this.gathered = [];
    for (const release of this.releases) release();
  }

  private async finishSlot(length: number, table: Buffer): Promise<void> {
    const header = () => encodeBlobHeader({ ...this.key, length, table });
    const rest = this.gathered;
    // The chunks go into the slot, not into the log record.
    this.gathered = [];
    const name = `${this.key.id} ${length} ${table.toString('base64')}`;
    const start = { header, position: 0, blobBytes: length };
    if (this.written === 0) {
      const isSynced = !this.how.isHardDisk;
      const slot = await this.write([{ ...start, chunks: rest, name }], { isSynced });
      if (!isSynced) await this.sink.syncSlot(slot);
      return;
    }
    const position = blobHeaderBytes + this.written;
    const end = { chunks: rest, position, blobBytes: length, name: `${name} from ${position}` };
    const head = { ...start, chunks: [], name: `${name} header` };
    const slot = await this.write(rest.length > 0 ? [end, head] : [head], { isSynced: false });
    // Blocks beyond the end would stay with the slot, for every blob that reuses it.
    if (this.how.isHardDisk && length < (this.how.options.lengthHint ?? 0))
      await this.sink.writeSlot(slot, (file) => file.truncate(blobHeaderBytes + length));
    await this.sink.syncSlot(slot);
  }

  async abort(): Promise<void> {
    // A running commit needs the chunks and the slot until it ends. Its caller gets its failure.
    if (this.committing !== undefined) return await this.committing.catch(() => {});
    this.state = 'ended';
    this.gathered = [];
    // Wait until nothing writes to the slot. `checkOpen` reports the write's failure.
    await this.inFlight.catch(() => {});
    this.releaseMemory();
    await this.dropSlot();
  }

  private async dropSlot(): Promise<void> {
    const { slot } = this;
    this.slot = undefined;
    if (slot !== undefined) await this.sink.discardSlot(slot);
  }

  private checkOpen(): void {
    if (this.state === 'open') return;
    if (this.failure !== undefined) throw this.failure;
    throw badRequest('The blob writer is closed or has failed', { id: this.key.id });
  }
}

/** Removes the last bytes from the chunks. Returns a copy, as the chunks go back to their owner. */
function takeEnd(chunks: Buffer[], bytes: number): Buffer {
  const end = Buffer.allocUnsafe(bytes);
  for (let left = bytes; left > 0;) {
    const last = chunks.pop();
    if (last === undefined) throw new RangeError('The chunks are too short');
    const leftBytes = Math.max(0, last.length - left);
    left -= last.length - leftBytes;
    last.copy(end, left, leftBytes);
    if (leftBytes > 0) chunks.push(last.subarray(0, leftBytes));
  }
  return end;
}
