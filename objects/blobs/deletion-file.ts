/** Writes one file of the deletion queue, in order and without delaying requests. */
import { dirname } from 'node:path';
import { type Disk, type DiskFile, isFailure } from '#common';
import { LineEncoder } from '#common/work/line-file';

export interface DeletionFileParts {
  readonly disk: Disk;
  readonly path: string;
  /** Called once. Later lines are dropped. */
  readonly onError: (error: unknown) => void;
}

export class DeletionFile {
  readonly path: string;
  lines = 0;
  /** Counted in UTF-16 code units. */
  size = 0;
  /** Entries that have not been handled yet. */
  pending = 0;
  isSealed = false;
  hasFailed = false;
  /** Resolves when the operations so far have ended. */
  settled: Promise<void> = Promise.resolve();
  private readonly parts: DeletionFileParts;
  private readonly encoder: LineEncoder;
  private file: DiskFile | undefined;
  private waiting: string[] = [];

  constructor(parts: DeletionFileParts) {
    this.parts = parts;
    this.path = parts.path;
    this.encoder = new LineEncoder(parts.path);
    this.enqueue(async () => {
      await parts.disk.makeDirectory(dirname(parts.path));
      this.file = await parts.disk.open(parts.path, 'create');
    });
  }

  /** Lines that arrive during a write share the next one. */
  append(line: string): void {
    this.lines += 1;
    this.pending += 1;
    this.size += line.length;
    if (this.waiting.push(line) > 1) return;
    this.enqueue(async () => {
      const lines = this.waiting;
      this.waiting = [];
      const at = this.encoder.bytes;
      if (!this.hasFailed) await this.file?.write([this.encoder.block(lines)], at);
    });
  }

  /** Closes the file, after a sync unless all its entries are done. */
  seal(): void {
    this.isSealed = true;
    this.enqueue(async () => {
      try {
        if (this.pending === 0 || this.file === undefined) return;
        await this.file.sync();
        await this.parts.disk.syncDirectory(dirname(this.path));
      } finally {
        await this.file?.close();
      }
    });
  }

  remove(): void {
    this.enqueue(() => this.parts.disk.remove(this.path));
  }

  private enqueue(operation: () => Promise<void>): void {
    this.settled = this.settled.then(operation).catch((error: unknown) => {
      if (!isFailure(error)) throw error;
      if (!this.hasFailed) this.parts.onError(error);
      this.hasFailed = true;
    });
  }
}
