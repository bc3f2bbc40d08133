/**
 * Writes one file of the deletion queue, in order and without delaying requests. After a failure
 * it writes the same bytes to the same place again, which also completes a partial write.
 */
import { Buffer } from 'node:buffer';
import { dirname } from 'node:path';
import { backoffMs, type Clock, type Disk, type DiskFile, isFailure, type Timer } from '#common';
import { LineEncoder } from '#common/work/line-file';

export interface DeletionFileParts {
  readonly disk: Disk;
  readonly path: string;
  readonly clock: Clock;
  /** Ends the retries by timer. */
  readonly signal: AbortSignal;
  /** Called for the first failure only. */
  readonly onError: (error: unknown) => void;
  readonly onSynced: () => void;
}

const backoff = { firstMs: 50, maxMs: 500 };

/** A small buffer that is kept would retain a whole slab of Node's pool. */
const unpooled = (bytes: Buffer): Buffer => Buffer.from(new Uint8Array(bytes).buffer);

export class DeletionFile {
  readonly path: string;
  lines = 0;
  /** Counted in UTF-16 code units. */
  size = 0;
  /** Entries that have not been handled yet. */
  pending = 0;
  isSealed = false;
  /** Whether the last attempt failed. */
  hasFailed = false;
  /** All lines, until the file is synced or discarded. */
  kept: string[] | undefined = [];
  /** Resolves when the operations so far have ended. */
  settled: Promise<void> = Promise.resolve();
  private readonly parts: DeletionFileParts;
  private readonly encoder: LineEncoder;
  private file: DiskFile | undefined;
  private blocks: Buffer[] = [];
  private encodedLines = 0;
  private written = { blocks: 0, bytes: 0 };
  private isFlushQueued = false;
  private retries = 0;
  private timer: Timer | undefined;
  private isReported = false;

  constructor(parts: DeletionFileParts) {
    this.parts = parts;
    this.path = parts.path;
    this.encoder = new LineEncoder(parts.path);
    this.flush();
  }

  /** Lines that arrive during a write share the next write. */
  append(line: string): void {
    this.lines += 1;
    this.pending += 1;
    this.size += line.length;
    this.kept?.push(line);
    this.flush();
  }

  /** Closes the file, after a sync unless all its entries are done. */
  seal(): void {
    this.isSealed = true;
    this.flush();
  }

  flush(): void {
    if (this.isFlushQueued) return;
    this.isFlushQueued = true;
    this.enqueue(async () => {
      this.isFlushQueued = false;
      if (this.kept === undefined) return;
      try {
        await this.write(this.kept);
      } catch (error) {
        this.hasFailed = true;
        this.retryLater();
        await this.closeFile();
        throw error;
      }
      this.hasFailed = false;
      if (this.kept === undefined) this.parts.onSynced();
    });
  }

  /** Frees the lines of a sealed file, and ends its retries. */
  discard(): void {
    this.timer?.cancel();
    this.kept = undefined;
    this.blocks = [];
  }

  remove(): void {
    this.enqueue(() => this.parts.disk.remove(this.path));
  }

  private async write(lines: readonly string[]): Promise<void> {
    this.file ??= await this.openFile();
    const { file, blocks, encoder, written, isSealed } = this;
    if (this.kept === undefined) return await this.closeFile();
    if (lines.length > this.encodedLines)
      blocks.push(unpooled(encoder.block(lines.slice(this.encodedLines))));
    this.encodedLines = lines.length;
    if (blocks.length > written.blocks)
      await file.write(blocks.slice(written.blocks), written.bytes);
    this.written = { blocks: blocks.length, bytes: encoder.bytes };
    if (!isSealed) return;
    // A failed sync may drop the written pages, so a retry starts from the beginning.
    this.written = { blocks: 0, bytes: 0 };
    if (this.pending > 0) {
      await file.sync();
      await this.parts.disk.syncDirectory(dirname(this.path));
    }
    await this.closeFile();
    this.discard();
  }

  private async openFile(): Promise<DiskFile> {
    const { disk, path } = this.parts;
    if (this.hasFailed && (await disk.exists(path))) return await disk.open(path, 'write');
    this.written = { blocks: 0, bytes: 0 };
    await disk.makeDirectory(dirname(path));
    return await disk.open(path, 'create');
  }

  private async closeFile(): Promise<void> {
    const { file } = this;
    this.file = undefined;
    await file?.close();
  }

  private retryLater(): void {
    const { clock, signal } = this.parts;
    if (!this.kept?.length || signal.aborted) this.timer?.cancel();
    else
      this.timer ??= clock.after(backoffMs(this.retries++, backoff), () => {
        this.timer = undefined;
        this.flush();
      });
  }

  private enqueue(operation: () => Promise<void>): void {
    this.settled = this.settled.then(operation).catch((error: unknown) => {
      if (!isFailure(error)) throw error;
      if (!this.isReported) this.parts.onError(error);
      this.isReported = true;
    });
  }
}
