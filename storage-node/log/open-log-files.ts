/** An LRU cache of open log files. */
import { assert, type Disk, type DiskFile, isFailure, joinPath } from '#common';
import { refusalOf } from '../failures.ts';
import { LazyFile } from './lazy-file.ts';

export interface LogFile {
  readonly number: number;
  /** The file may be read only while it is pinned, except with `readCached`. */
  readonly file: LazyFile;
  pins: number;
  onUnpinned?: () => void;
}

export interface OpenLogFilesOptions {
  readonly disk: Disk;
  readonly folder: string;
  /** Pinned files stay open even beyond this limit. */
  readonly openMax: () => number;
}

export class OpenLogFiles {
  private readonly options: OpenLogFilesOptions;
  /** In LRU order. */
  private readonly files = new Map<number, LogFile>();
  /** The pending closes of files. Only `close` awaits them. */
  private readonly closing = new Set<Promise<void>>();
  private closeFailure: unknown;
  private isClosed = false;

  constructor(options: OpenLogFilesOptions) {
    this.options = options;
  }

  pathOf(number: number): string {
    return joinPath(this.options.folder, `${String(number).padStart(8, '0')}.log`);
  }

  /** Neither opens nor caches the file. */
  get(number: number): LogFile {
    const known = this.files.get(number);
    if (known !== undefined) return known;
    const path = this.pathOf(number);
    return { number, file: new LazyFile(path, () => this.open(path)), pins: 0 };
  }

  pin(number: number): LogFile {
    const file = this.get(number);
    this.files.delete(number);
    this.files.set(number, file);
    file.pins += 1;
    return file;
  }

  async adopt(number: number, created: DiskFile): Promise<LogFile> {
    const file = { number, file: new LazyFile(created.path, async () => created), pins: 1 };
    this.files.set(number, file);
    await file.file.open();
    return file;
  }

  unpin(file: LogFile): void {
    assert(file.pins > 0, 'only a pinned log file is unpinned');
    if (--file.pins > 0) return;
    file.onUnpinned?.();
    if (this.files.get(file.number) === file) this.trim(this.options.openMax());
    else this.closeSoon(file);
  }

  /**
   * Resolves when the readers that have pinned the file so far are done. Later users open it again.
   */
  async drain(number: number): Promise<void> {
    const file = this.files.get(number);
    if (file === undefined || file.pins === 0) return;
    this.files.delete(number);
    await new Promise<void>((resolve) => {
      file.onUnpinned = resolve;
    });
  }

  /** Drops a removed file, which closes when its last user unpins it. */
  forget(file: LogFile): void {
    assert(file.pins > 0, 'a log file is pinned while it is removed');
    this.files.delete(file.number);
  }

  private async open(path: string): Promise<DiskFile> {
    if (this.isClosed) throw refusalOf('closed');
    try {
      return await this.options.disk.open(path, 'write');
    } catch (error) {
      if (!isFailure(error) || error.code !== 'too-many-open-files') throw error;
      this.trim(0);
      await Promise.all(this.closing);
      return await this.options.disk.open(path, 'write');
    }
  }

  private trim(openMax: number): void {
    if (this.files.size <= openMax) return;
    for (const file of this.files.values()) {
      if (file.pins > 0) continue;
      this.files.delete(file.number);
      this.closeSoon(file);
      if (this.files.size <= openMax) return;
    }
  }

  private closeSoon({ file }: LogFile): void {
    const closing: Promise<void> = file
      .close()
      .catch((error: unknown) => {
        this.closeFailure ??= error;
      })
      .finally(() => this.closing.delete(closing));
    this.closing.add(closing);
  }

  async close(): Promise<void> {
    this.isClosed = true;
    for (const file of this.files.values()) this.closeSoon(file);
    this.files.clear();
    await Promise.all(this.closing);
    const { closeFailure } = this;
    this.closeFailure = undefined;
    if (closeFailure !== undefined) throw closeFailure;
  }
}
