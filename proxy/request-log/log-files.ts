/** Writes and deletes the files of one stream of the request log. */
import type { Buffer } from 'node:buffer';
import { dirname, join } from 'node:path';
import { type Clock, type Disk, Failure, isFailure, type Logger, messageOf } from '#common';
import { countOf, type RequestStream, withDropped } from './blocks.ts';
import { listLogFiles, logFileName, unlessGone } from './read-files.ts';

export interface LogFilesParts {
  readonly disk: Disk;
  readonly path: string;
  readonly stream: RequestStream;
  readonly bytesMax: number;
  readonly keepMs: number;
  /** The free space that devices keep for deletions. The log does not grow into it. */
  readonly reserveBytes: number;
  readonly clock: Clock;
  readonly log: Logger;
  onDropped(records: number): void;
}

/** Blocks that may wait for a slow disk. */
const waitingBytesMax = 4 * 1024 * 1024;
/** Files are deleted whole, so one file has at most this share of the bytes and of the age. */
const filesMin = 16;
/** A search reads a file whole. */
const fileBytesMax = 4 * 1024 * 1024;
/** The devices and the database may be on this file system, and need its last space more. */
const freeBytesMin = 32 * 1024 * 1024;
const fileSystemShareMax = 0.02;
/** A stream may have this part of the reserve, so that a full store still logs. */
const reserveShare = 1 / 128;

export class LogFiles {
  /** The records that were lost since the last block that was written. */
  dropped = 0;
  private readonly parts: LogFilesParts;
  private waiting: Buffer[] = [];
  private waitingBytes = 0;
  private writing: Promise<void> | undefined;
  private isPruneDue = false;
  /** The stream's size when the free space fell below the reserve. */
  private heldBytes: number | undefined;
  private current: { readonly startMs: number; bytes: number } | undefined;

  constructor(parts: LogFilesParts) {
    this.parts = parts;
  }

  add(block: Buffer): void {
    if (this.waitingBytes > waitingBytesMax) {
      this.drop([block], 'the disk is too slow');
      return;
    }
    this.waiting.push(block);
    this.waitingBytes += block.length;
    this.writing ??= this.drain();
  }

  /** Deletes old files although nothing is written. */
  expire(): void {
    this.isPruneDue = true;
    this.writing ??= this.drain();
  }

  /** Resolves when the blocks so far are written or dropped. */
  async written(): Promise<void> {
    await this.writing;
  }

  private async drain(): Promise<void> {
    do {
      const blocks = this.waiting;
      this.waiting = [];
      this.waitingBytes = 0;
      try {
        await this.write(blocks);
      } catch (error) {
        if (!isFailure(error)) throw error;
        this.drop(blocks, messageOf(error));
      }
    } while (this.waiting.length > 0);
    this.writing = undefined;
  }

  private drop(blocks: readonly Buffer[], reason: string): void {
    const records = blocks.reduce((sum, block) => sum + countOf(block), 0);
    if (this.dropped === 0) this.parts.log.warn({ reason }, 'cannot write the request log');
    this.dropped += records;
    this.parts.onDropped(records);
  }

  /** Takes each block from the list once it is written. */
  private async write(blocks: Buffer[]): Promise<void> {
    const { disk, path, reserveBytes } = this.parts;
    // Not the log's own folder, which a cloud without requests does not have.
    const { totalBytes, freeBytes } = await disk.space(dirname(dirname(path)));
    if (freeBytes >= reserveBytes) this.heldBytes = undefined;
    else this.heldBytes ??= (await this.measure()).reduce((sum, { bytes }) => sum + bytes, 0);
    const bytesMax = Math.min(
      this.parts.bytesMax,
      totalBytes * fileSystemShareMax,
      Math.max(this.heldBytes ?? Number.POSITIVE_INFINITY, reserveBytes * reserveShare),
    );
    if (this.isPruneDue) await this.prune(bytesMax);
    if (blocks.length > 0 && freeBytes < freeBytesMin)
      throw new Failure('busy', 'disk-full', "The data folder's disk is full. Free space on it");
    for (let [block] = blocks; block !== undefined; [block] = blocks) {
      await this.append(block, bytesMax);
      blocks.shift();
    }
  }

  private async append(block: Buffer, bytesMax: number): Promise<void> {
    const { disk, path, stream, clock, keepMs } = this.parts;
    const nowMs = Math.floor(clock.latestUs() / 1000);
    const fileBytes = Math.min(fileBytesMax, bytesMax / filesMin);
    const pathOf = (startMs: number) => join(path, logFileName(stream, startMs));
    let { current } = this;
    let file =
      current && current.bytes < fileBytes && nowMs - current.startMs < keepMs / filesMin
        ? await unlessGone(disk.open(pathOf(current.startMs), 'write'))
        : undefined;
    if (file === undefined || current === undefined) {
      this.current = undefined;
      const lastMs = await this.prune(bytesMax - fileBytes);
      // The names keep their order if the clock goes back.
      current = { startMs: Math.max(nowMs, lastMs + 1), bytes: 0 };
      await disk.makeDirectory(path);
      file = await disk.open(pathOf(current.startMs), 'create');
      this.current = current;
    }
    const { dropped } = this;
    const opened = file;
    // After a failure, the next block overwrites what this block has left.
    await opened.write([withDropped(block, dropped)], current.bytes).finally(() => opened.close());
    current.bytes += block.length;
    this.dropped -= dropped;
  }

  /**
   * Keeps the newest files that fit and are young enough. Returns the start time of the newest
   * file.
   */
  private async prune(bytesMax: number): Promise<number> {
    const { disk, clock, keepMs } = this.parts;
    this.isPruneDue = false;
    const files = await this.measure();
    const oldMs = clock.earliestUs() / 1000 - keepMs - keepMs / filesMin;
    let sum = 0;
    for (const { path, startMs, bytes } of files.toReversed()) {
      sum += bytes;
      if (sum > bytesMax || startMs < oldMs) await disk.remove(path);
    }
    return files.at(-1)?.startMs ?? 0;
  }

  /** Oldest first. */
  private async measure() {
    const files = [];
    for (const listed of await listLogFiles(this.parts)) {
      const file = await this.parts.disk.open(listed.path, 'read');
      files.push({ ...listed, bytes: await file.size().finally(() => file.close()) });
    }
    return files;
  }
}
