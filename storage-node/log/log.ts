/**
 * The files of the log: numbered, appended to at the last one (the tail), zero-filled ahead of small groups so that a
 * sync carries no metadata. Three promises:
 *
 * 1. A file is cut to its length and synced before its successor exists. So only the last file can end in a torn
 *    group; whatever is unreadable inside another was once whole and has gone bad.
 * 2. One group is written at a time, the next only after its sync.
 * 3. After a failed write the tail is cut back to the last good group, durably, before anything follows it.
 *
 * All files stay open: one descriptor per `fileBytes` of log.
 */

import { assert, crc32c, type Disk, type DiskFile, Failure, joinPath } from '#common';
import { refusalOf } from '../failures.ts';
import { type GroupBuffer, wholeBlocks } from './group-buffer.ts';
import { TailWriter } from './tail-writer.ts';

export const logHeaderBytes = 64;
const logMagic = 'PILEUSLG';
const logVersion = 1;
/** For larger groups, writing each block twice costs more than allocating blocks in each sync. */
const zeroFilledGroupBytesMax = 128 * 1024;

export interface LogFile {
  readonly number: number;
  readonly file: DiskFile;
  /** Where its records end. */
  end: number;
  /** Bytes on disk, zeroes ahead included. */
  size: number;
  /** Readers that need it open; a removed file is closed after the last one. */
  pins: number;
  removed: boolean;
}

export interface LogOptions {
  readonly disk: Disk;
  readonly folder: string;
  /** 32 hexadecimal digits. */
  readonly deviceId: string;
  readonly fileBytes: number;
  readonly aheadBytes: number;
  readonly isDirect: boolean;
}

export interface LogPosition {
  readonly file: number;
  readonly offset: number;
}

function nameOf(number: number): string {
  return `${String(number).padStart(8, '0')}.log`;
}

export class Log {
  private readonly options: LogOptions;
  private readonly files = new Map<number, LogFile>();
  private tail: LogFile | undefined;
  /** Set when bytes of unknown state may follow the tail's end. */
  private dirtyTail = false;
  /** What waits until those are cut off. */
  private cutWork: (() => void)[] = [];
  private readonly writer: TailWriter;
  /** A moving average. */
  usualGroupBytes = 0;
  private closed = false;
  /** The next group goes to a new file. */
  private isLeft = false;

  private constructor(options: LogOptions) {
    this.options = options;
    this.writer = new TailWriter(options);
  }

  static async open(options: LogOptions): Promise<Log> {
    const log = new Log(options);
    await options.disk.makeDirectory(options.folder);
    // A process that was killed may have begun or removed a file and not synced its name.
    await options.disk.syncDirectory(options.folder);
    for (const entry of await options.disk.list(options.folder)) {
      if (/^\d{8}\.log$/.test(entry.name)) await log.adopt(Number.parseInt(entry.name, 10));
    }
    return log;
  }

  private async adopt(number: number): Promise<void> {
    const path = joinPath(this.options.folder, nameOf(number));
    const file = await this.options.disk.open(path, 'write');
    const size = await file.size();
    this.files.set(number, { number, file, end: size, size, pins: 0, removed: false });
  }

  /** File numbers, oldest first. */
  numbers(): number[] {
    return [...this.files.keys()].sort((a, b) => a - b);
  }

  find(number: number): LogFile | undefined {
    return this.files.get(number);
  }

  get tailNumber(): number {
    return this.tail?.number ?? 0;
  }

  get position(): LogPosition {
    return { file: this.tail?.number ?? 0, offset: this.tail?.end ?? 0 };
  }

  get sizeBytes(): number {
    let total = 0;
    for (const file of this.files.values()) total += file.size;
    return total;
  }

  /** Resumes writing at `end` of the last file after recovery, and durably truncates the rest. */
  async resume(end: number): Promise<void> {
    const last = this.files.get(this.numbers().at(-1) ?? 0);
    if (last === undefined) return;
    if (end < logHeaderBytes) {
      // It was never begun: its first group never returned from its sync.
      await this.remove(last.number);
      this.tail = this.files.get(this.numbers().at(-1) ?? 0);
      return;
    }
    this.tail = last;
    if (end !== last.size) {
      last.end = end;
      this.dirtyTail = true;
      await this.repairTail();
    } else {
      // A process that was killed may have left a group unsynced, and later groups sync only themselves.
      await last.file.sync();
    }
  }

  /** Writes one group and syncs it; returns where it begins. On failure nothing of it will be found later. */
  async append(group: GroupBuffer): Promise<LogPosition> {
    if (this.closed) throw refusalOf('closed');
    if (this.dirtyTail) await this.repairTail();
    const tail = this.tailWithRoom(group.length) ?? (await this.nextTail());
    const offset = tail.end;
    this.dirtyTail = true;
    await this.writer.write(tail.file, group, offset);
    assert(tail === this.tail || this.closed, 'the log does not roll during a write');
    assert(tail.end === offset, 'one group is written at a time');
    this.dirtyTail = false;
    tail.end = offset + group.length;
    tail.size = Math.max(tail.size, this.writer.sizeAfter(tail.end));
    this.usualGroupBytes += (group.length - this.usualGroupBytes) / 8;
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

  /** False while records of a group that failed may be found at the next start. */
  get isCut(): boolean {
    return !this.dirtyTail;
  }

  /** Runs `work` once nothing is left of the groups that failed; never, when the log is closed before. */
  onceCut(work: () => void): void {
    if (this.isCut) work();
    else this.cutWork.push(work);
  }

  /** Nothing more is written to this file. */
  leave(number: number): void {
    if (number === this.tailNumber) this.isLeft = true;
  }

  /** Begins the next file now. Like `append`, never beside another write. */
  async roll(): Promise<void> {
    if (this.closed) throw refusalOf('closed');
    await this.repairTail();
    this.leave(this.tailNumber);
    if (this.tailWithRoom(0) === undefined) await this.nextTail();
  }

  private tailWithRoom(bytes: number): LogFile | undefined {
    const { tail, isLeft } = this;
    const fits = tail !== undefined && !isLeft && tail.end + bytes <= this.options.fileBytes;
    // A group larger than a file gets one to itself.
    return fits || tail?.end === logHeaderBytes ? tail : undefined;
  }

  private async nextTail(): Promise<LogFile> {
    const { tail } = this;
    if (tail !== undefined) await this.seal(tail);
    return this.begin((tail?.number ?? this.numbers().at(-1) ?? 0) + 1);
  }

  private async seal(tail: LogFile): Promise<void> {
    await this.writer.filled;
    if (tail.size === tail.end) return;
    await tail.file.truncate(tail.end);
    await tail.file.sync();
    tail.size = tail.end;
  }

  private async begin(number: number): Promise<LogFile> {
    assert(!this.files.has(number), 'a new log file does not replace one in use');
    assert(this.tail?.size === this.tail?.end, 'a log file is sealed before the next begins');
    const { disk, folder } = this.options;
    const path = joinPath(folder, nameOf(number));
    // A leftover of an attempt that failed half way; it was never written to.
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
    const size = logHeaderBytes;
    const begun = { number, file, end: size, size, pins: 0, removed: false };
    this.files.set(number, begun);
    this.tail = begun;
    this.isLeft = false;
    return begun;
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

  /** Fills the next stretch with zeroes while the device does other things. */
  private extendSoon(tail: LogFile): void {
    const { aheadBytes, fileBytes } = this.options;
    const enough = tail.size - tail.end >= aheadBytes / 2 || tail.size >= fileBytes;
    if (aheadBytes === 0 || enough || this.writer.filled !== undefined) return;
    if (this.usualGroupBytes > zeroFilledGroupBytesMax) return;
    const from = tail.size;
    // Before they are written, as some may stay when it fails: a file that is sealed must not end in them.
    tail.size = wholeBlocks(Math.min(from + aheadBytes, fileBytes));
    this.writer.fill(tail.file, { from, until: tail.size });
  }

  /** Keeps the file readable until `unpin`, even when it is removed meanwhile. */
  pin(number: number): LogFile | undefined {
    const file = this.files.get(number);
    if (file !== undefined) file.pins++;
    return file;
  }

  async unpin(file: LogFile): Promise<void> {
    assert(file.pins > 0, 'only a pinned log file is unpinned');
    file.pins--;
    if (file.removed && file.pins === 0) await file.file.close();
  }

  /** Unlinks a file, durably. */
  async remove(number: number): Promise<void> {
    const file = this.files.get(number);
    if (file === undefined) return;
    await this.options.disk.remove(file.file.path);
    await this.options.disk.syncDirectory(this.options.folder);
    this.files.delete(number);
    file.removed = true;
    if (file.pins === 0) await file.file.close();
  }

  async close(): Promise<void> {
    this.closed = true;
    await this.writer.filled;
    for (const file of this.files.values()) await file.file.close();
    this.files.clear();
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
