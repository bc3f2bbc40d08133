/**
 * The append-only log: numbered files, of which the last is the tail. The tail is zero-filled ahead
 * of small groups, so that a sync updates no metadata. Recovery relies on three rules:
 *
 * 1. A file is truncated to its length and synced before its successor exists. Only the last file
 *    can therefore end in a torn group, and unreadable data in another is corruption.
 * 2. One group is written at a time, and the next only after its sync.
 * 3. After a failed write, the tail is durably truncated to the last good group before any other
 *    write.
 *
 * Only the tail stays open. Sealed files are opened on demand.
 */

import { assert, crc32c, type DiskFile, Failure } from '#common';
import { refusalOf } from '../failures.ts';
import { FileTable } from './file-table.ts';
import { type GroupBuffer, wholeBlocks } from './group-buffer.ts';
import { type LogFile, OpenLogFiles, type OpenLogFilesOptions } from './open-log-files.ts';
import { TailWriter } from './tail-writer.ts';

export type { LogFile };

export const logHeaderBytes = 64;
const logMagic = 'PILEUSLG';
const logVersion = 1;
/** For larger groups, writing each block twice costs more than allocating blocks in each sync. */
const zeroFilledGroupBytesMax = 128 * 1024;

interface Tail {
  readonly number: number;
  readonly pinned: LogFile;
  readonly file: DiskFile;
  end: number;
  /** The file's size, including zero-fill. */
  size: number;
}

export interface LogOptions extends OpenLogFilesOptions {
  /** 32 hexadecimal digits. */
  readonly deviceId: string;
  readonly fileBytes: number;
  readonly aheadBytes: number;
  /** While this returns true, the tail is not zero-filled. */
  readonly isSpaceShort?: () => boolean;
  readonly isDirect: boolean;
}

export interface LogPosition {
  readonly file: number;
  readonly offset: number;
}

export class Log {
  private readonly options: LogOptions;
  /** The size of each file. 0 for the tail, and until it is known. */
  private readonly sizes = new FileTable(1);
  private sealedBytes = 0;
  private readonly files: OpenLogFiles;
  /** Files whose removal has started. They may already be unlinked, so they stay open. */
  private readonly removing = new Map<number, LogFile>();
  private tail: Tail | undefined;
  /** Set while bytes of a failed or pending write may follow the tail's end. */
  private dirtyTail = false;
  /** Callbacks that wait for those bytes to be truncated. */
  private cutWork: (() => void)[] = [];
  private readonly writer: TailWriter;
  usualGroupBytes = 0;
  private usualLargeBytes = 0;
  private closed = false;
  /** The next group goes to a new file. */
  private isLeft = false;

  private constructor(options: LogOptions) {
    this.options = options;
    this.writer = new TailWriter(options);
    this.files = new OpenLogFiles(options);
  }

  static async open(options: LogOptions): Promise<Log> {
    const log = new Log(options);
    await options.disk.makeDirectory(options.folder);
    // A killed process may have created or removed a file without syncing the directory.
    await options.disk.syncDirectory(options.folder);
    for (const entry of await options.disk.list(options.folder)) {
      if (/^\d{8}\.log$/.test(entry.name)) log.setSize(Number.parseInt(entry.name, 10), 0);
    }
    return log;
  }

  numbers(least = 0): Iterable<number> {
    return this.sizes.numbers(least);
  }

  has(number: number): boolean {
    return this.sizes.has(number);
  }

  /** Whether the file is expected to exist on disk. */
  isNamed(number: number): boolean {
    return this.has(number) && !this.removing.has(number);
  }

  next(least = 0): number | undefined {
    return this.sizes.next(least);
  }

  get lastNumber(): number {
    return this.sizes.last ?? 0;
  }

  pathOf(number: number): string {
    return this.files.pathOf(number);
  }

  /** For non-blocking reads, which need no pin. */
  find(number: number): LogFile | undefined {
    return this.has(number) ? this.files.get(number) : undefined;
  }

  endOf(number: number): number {
    return number === this.tail?.number ? this.tail.end : this.sizes.get(number, 0);
  }

  async measure(number: number): Promise<number> {
    const pinned = this.files.pin(number);
    return await pinned.file.size().finally(() => this.files.unpin(pinned));
  }

  /** Recovery sets the sizes of sealed files, mostly from the index, to avoid opening them. */
  setSize(number: number, size: number): void {
    this.sealedBytes += size - this.sizes.get(number, 0);
    this.sizes.set(number, 0, size);
  }

  /** Whether the log is set to write with direct I/O. */
  get isDirect(): boolean {
    return this.options.isDirect;
  }

  get tailNumber(): number {
    return this.tail?.number ?? 0;
  }

  get position(): LogPosition {
    return { file: this.tail?.number ?? 0, offset: this.tail?.end ?? 0 };
  }

  get sizeBytes(): number {
    return this.sealedBytes + (this.tail?.size ?? 0);
  }

  /** Excludes the zero-fill ahead of the tail's end. */
  get writtenBytes(): number {
    return this.sealedBytes + (this.tail?.end ?? 0);
  }

  /** Resumes writing at `end` of the last file, and durably truncates the rest. */
  async resume(end: number): Promise<void> {
    if (end < logHeaderBytes) {
      // The file has no header, so it never held an acknowledged group.
      await this.remove(this.lastNumber);
      await this.openTail();
      return;
    }
    const last = await this.openTail();
    if (last === undefined) return;
    if (end !== last.size) {
      last.end = end;
      this.dirtyTail = true;
      await this.repairTail();
    } else {
      // A killed process may have left a group unsynced, and later groups sync only themselves.
      await last.file.sync();
    }
  }

  private async openTail(): Promise<Tail | undefined> {
    const pinned = this.pin(this.lastNumber);
    return pinned && this.takeAsTail(pinned, await pinned.file.size());
  }

  private async takeAsTail(pinned: LogFile, size: number): Promise<Tail> {
    const file = await pinned.file.open();
    const { tail: sealed } = this;
    this.tail = { number: pinned.number, pinned, file, end: size, size };
    this.setSize(pinned.number, 0);
    this.isLeft = false;
    if (sealed !== undefined) {
      this.setSize(sealed.number, sealed.size);
      this.files.unpin(sealed.pinned);
    }
    return this.tail;
  }

  /** Durably writes a group and returns its position. After a failure, see `isTruncated`. */
  async append(group: GroupBuffer): Promise<LogPosition> {
    if (this.closed) throw refusalOf('closed');
    if (this.dirtyTail) await this.repairTail();
    const tail = this.tailThatFits(group.length) ?? (await this.nextTail());
    const offset = tail.end;
    this.dirtyTail = true;
    await this.writer.write(tail.file, group, offset);
    // Invariant: one group is written at a time (rule 2).
    assert(tail === this.tail || this.closed, 'the log does not roll during a write');
    assert(tail.end === offset, 'one group is written at a time');
    this.dirtyTail = false;
    tail.end = offset + group.length;
    tail.size = Math.max(tail.size, this.writer.sizeAfter(tail.end));
    this.usualGroupBytes += (group.length - this.usualGroupBytes) / 8;
    this.usualLargeBytes += (group.largeBytes - this.usualLargeBytes) / 8;
    this.extendSoon(tail);
    return { file: tail.number, offset };
  }

  private async repairTail(): Promise<void> {
    if (!this.dirtyTail || this.tail === undefined) return;
    await this.writer.filled;
    await this.tail.file.truncate(this.tail.end);
    await this.tail.file.sync();
    this.tail.size = this.tail.end;
    this.dirtyTail = false;
    for (const work of this.cutWork.splice(0)) work();
  }

  /** False while recovery could still find the records of a failed group. */
  get isTruncated(): boolean {
    return !this.dirtyTail;
  }

  /** Runs `work` once failed groups are truncated, or never if the log is closed first. */
  afterTruncation(work: () => void): void {
    if (this.isTruncated) work();
    else this.cutWork.push(work);
  }

  /** Stops appending to this file. */
  leave(number: number): void {
    if (number === this.tailNumber) this.isLeft = true;
  }

  /** Starts the next file. Like `append`, it must not run concurrently with another write. */
  async roll(): Promise<void> {
    if (this.closed) throw refusalOf('closed');
    await this.repairTail();
    this.leave(this.tailNumber);
    if (this.tailThatFits(0) === undefined) await this.nextTail();
  }

  private tailThatFits(bytes: number): Tail | undefined {
    const { tail, isLeft } = this;
    const fits = tail !== undefined && !isLeft && tail.end + bytes <= this.options.fileBytes;
    // A group larger than a file gets one to itself.
    return fits || tail?.end === logHeaderBytes ? tail : undefined;
  }

  private async nextTail(): Promise<Tail> {
    const { tail } = this;
    if (tail !== undefined) await this.seal(tail);
    return this.begin(this.lastNumber + 1);
  }

  private async seal(tail: Tail): Promise<void> {
    await this.writer.filled;
    if (tail.size === tail.end) return;
    await tail.file.truncate(tail.end);
    await tail.file.sync();
    tail.size = tail.end;
  }

  private async begin(number: number): Promise<Tail> {
    // Invariant: only the last file can end in a torn group (rule 1).
    assert(!this.has(number), 'a new log file does not replace one in use');
    assert(this.tail?.size === this.tail?.end, 'a log file is sealed before the next begins');
    const { disk, folder } = this.options;
    const path = this.pathOf(number);
    // A failed attempt may have left this file, which holds no records.
    await disk.remove(path);
    const file = await disk.open(path, 'create');
    try {
      await file.write([this.headerOf(number)], 0);
      await file.sync();
      await disk.syncDirectory(folder);
    } catch (error) {
      await file.close();
      throw error;
    }
    return await this.takeAsTail(await this.files.adopt(number, file), logHeaderBytes);
  }

  private headerOf(number: number): Buffer {
    const header = Buffer.alloc(logHeaderBytes);
    header.write(logMagic, 0, 'latin1');
    header.writeUInt16LE(logVersion, 8);
    header.writeUInt16LE(logHeaderBytes, 10);
    header.writeUInt32LE(number, 12);
    header.write(this.options.deviceId, 16, 'hex');
    header.writeUInt32LE(crc32c(header.subarray(0, 60)), 60);
    return header;
  }

  private extendSoon(tail: Tail): void {
    const { aheadBytes, fileBytes } = this.options;
    const enough = tail.size - tail.end >= aheadBytes / 2 || tail.size >= fileBytes;
    if (aheadBytes === 0 || enough || this.writer.filled !== undefined) return;
    if (this.usualGroupBytes > zeroFilledGroupBytesMax || this.options.isSpaceShort?.()) return;
    // Small groups, such as a blob's row and its deletion, lower the average but hold few bytes.
    if (this.usualLargeBytes > this.usualGroupBytes / 2) return;
    const from = tail.size;
    // Set first: a failed fill may leave zeroes, which sealing must truncate.
    tail.size = wholeBlocks(Math.min(from + aheadBytes, fileBytes));
    this.writer.fill(tail.file, { from, until: tail.size });
  }

  /** Keeps the file readable until `unpin`, even if it is removed meanwhile. */
  pin(number: number): LogFile | undefined {
    return this.has(number) ? this.files.pin(number) : undefined;
  }

  /** False if compaction has removed the record at this position. */
  hasRecord({ file, offset }: LogPosition): boolean {
    return offset < this.endOf(file);
  }

  /** Keeps the record readable until `unpin`, even if it is cut off meanwhile. */
  pinRecord(position: LogPosition): LogFile | undefined {
    return this.hasRecord(position) ? this.pin(position.file) : undefined;
  }

  /** Durably truncates a sealed file to the size that was set, once running reads are over. */
  async truncate(number: number): Promise<void> {
    // Invariant: the file that receives writes is never cut.
    assert(number !== this.tail?.number && this.has(number), 'only a sealed log file is cut');
    const size = this.endOf(number);
    await this.files.drain(number);
    const pinned = this.files.pin(number);
    try {
      if ((await pinned.file.size()) > size) await pinned.file.truncate(size);
      await pinned.file.sync();
    } finally {
      this.files.unpin(pinned);
    }
  }

  async unpin(file: LogFile): Promise<void> {
    this.files.unpin(file);
  }

  /** Durably unlinks a file. May be retried after a failure. */
  async remove(number: number): Promise<void> {
    const file = this.removing.get(number) ?? this.pin(number);
    if (file === undefined) return;
    // Invariant: the file that receives writes is never removed.
    assert(number !== this.tail?.number, 'only a sealed log file is removed');
    this.removing.set(number, file);
    // A reader that has pinned the file may not have opened it yet.
    await file.file.open();
    await this.options.disk.remove(file.file.path);
    await this.options.disk.syncDirectory(this.options.folder);
    this.setSize(number, 0);
    this.sizes.delete(number);
    this.removing.delete(number);
    this.files.forget(file);
    this.files.unpin(file);
  }

  async close(): Promise<void> {
    this.closed = true;
    await this.writer.filled;
    await this.files.close();
    this.tail = undefined;
  }
}

export function checkLogHeader(header: Buffer, path: string): void {
  if (header.length < logHeaderBytes || header.toString('latin1', 0, 8) !== logMagic) return;
  const version = header.readUInt16LE(8);
  if (crc32c(header.subarray(0, 60)) === header.readUInt32LE(60) && version > logVersion) {
    const message = 'The device log was written by a newer version. Upgrade this node';
    throw new Failure('invalid', 'newer-format', message, {
      facts: { path, version, known: logVersion },
    });
  }
}
