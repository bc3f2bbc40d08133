/** Writes a streamed blob with double buffering: one write is in flight while the next fills. */
import { assert, type DiskFile, directBlockBytes } from '#common';
import { type BlobKey, type BlobWriteOptions, type BlobWriter, blobBytesMax } from '#wire';
import { blobHeaderBytes, encodeBlobHeader } from '../../blobs/blob-file.ts';
import { BlockSums } from '../../blobs/block-sums.ts';
import type { BlobFileExtent, DirectWrites } from '../../blobs/direct-writes.ts';
import type { FreeSlot } from '../../blobs/slots.ts';
import { badRequest } from '../../failures.ts';
import type { BlobContent } from './blobs.ts';

export interface BlobSink {
  takeSlot(length: number): Promise<FreeSlot>;
  discardSlot(slot: FreeSlot): Promise<void>;
  writeSlot(slot: number, work: (file: DiskFile) => Promise<void>): Promise<void>;
  name(key: BlobKey, content: BlobContent, options: BlobWriteOptions): Promise<void>;
}

export interface StreamedOptions {
  readonly options: BlobWriteOptions;
  readonly gatherBytes: number;
  readonly ownFileBytesMin: number;
  readonly direct: DirectWrites;
}

export class StreamedBlob implements BlobWriter {
  private readonly sink: BlobSink;
  private readonly key: BlobKey;
  private readonly how: StreamedOptions;
  private readonly sums: BlockSums;
  private gathered: Buffer[] = [];
  private releases: (() => void)[] = [];
  private gatheredBytes = 0;
  private written = 0;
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
    // Wait only for the previous write, so that the next chunks arrive during this one.
    await this.inFlight;
    this.checkOpen();
    this.inFlight = this.writeGathered();
    this.inFlight.catch((error: unknown) => {
      this.state = 'ended';
      this.failure = error;
    });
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
    await this.write({ chunks, position, blobBytes, name }, { isSynced: false });
    for (const release of releases) release();
  }

  private async write(
    stretch: BlobFileExtent,
    how: { readonly isSynced: boolean },
  ): Promise<number> {
    const ready = this.how.direct.prepare(stretch);
    try {
      this.slot ??= await this.sink.takeSlot(stretch.blobBytes);
      const { slot } = this.slot;
      await this.sink.writeSlot(slot, (file) => ready.write(file, how));
      return slot;
    } finally {
      ready.release();
    }
  }

  async commit(): Promise<void> {
    this.checkOpen();
    this.committing = this.finish();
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
      await this.write({ ...start, chunks: rest, name }, { isSynced: true });
      return;
    }
    const unsynced = { isSynced: false };
    const position = blobHeaderBytes + this.written;
    const end = { chunks: rest, position, blobBytes: length, name: `${name} from ${position}` };
    if (rest.length > 0) await this.write(end, unsynced);
    const slot = await this.write({ ...start, chunks: [], name: `${name} header` }, unsynced);
    await this.sink.writeSlot(slot, (file) => file.sync());
  }

  async abort(): Promise<void> {
    // A running commit needs the chunks and the slot until it ends. Its caller gets its failure.
    if (this.committing !== undefined) return await this.committing.catch(() => {});
    this.state = 'ended';
    this.gathered = [];
    // Wait until nothing writes to the slot. `checkOpen` reports the write's failure.
    await this.inFlight.catch(() => {});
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
  for (let left = bytes; left > 0; ) {
    const last = chunks.pop();
    if (last === undefined) throw new RangeError('The chunks are too short');
    const leftBytes = Math.max(0, last.length - left);
    left -= last.length - leftBytes;
    last.copy(end, left, leftBytes);
    if (leftBytes > 0) chunks.push(last.subarray(0, leftBytes));
  }
  return end;
}
