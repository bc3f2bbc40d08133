/** A `Disk` whose calls go through `DiskCalls`. */
import type { Disk, DiskFile } from '#common';
import { totalLength } from '../checks.ts';
import { refusalOf } from '../failures.ts';
import type { CallKind, DiskCalls } from './disk-calls.ts';

export interface WatchedDisk extends Disk {
  /**
   * Fails every call that has not started, except closes. A store that was abandoned on a hung disk
   * resumes when the disk does, and its paths may lead to another disk by then.
   */
  fence(): void;
}

type Run = <T>(kind: CallKind, bytes: number, work: () => Promise<T>) => Promise<T>;

/** Blocks that are allocated ahead are not admitted like writes, so they must not fill a disk. */
const allocationFreeBytesMin = 4 * 1024 ** 3;

export function watchedDisk(disk: Disk, calls: DiskCalls): WatchedDisk {
  let isFenced = false;
  const run: Run = (kind, bytes, work) =>
    calls.run(kind, bytes, () => (isFenced ? Promise.reject(refusalOf('closed')) : work()));
  const other = <T>(work: () => Promise<T>) => run('other', 0, work);
  return {
    open: async (path, mode) =>
      new WatchedFile(await other(() => disk.open(path, mode)), { disk, calls, run }),
    exists: (path) => other(() => disk.exists(path)),
    identify: (path) => disk.identify(path),
    makeDirectory: (path) => other(() => disk.makeDirectory(path)),
    list: (path) => other(() => disk.list(path)),
    rename: (from, to) => other(() => disk.rename(from, to)),
    remove: (path) => other(() => disk.remove(path)),
    removeTree: (path) => other(() => disk.removeTree(path)),
    syncDirectory: (path) => other(() => disk.syncDirectory(path)),
    space: (path) => other(() => disk.space(path)),
    fence: () => {
      isFenced = true;
    },
  };
}

class WatchedFile implements DiskFile {
  readonly path: string;
  private readonly file: DiskFile;
  private readonly disk: Disk;
  private readonly calls: DiskCalls;
  private readonly run: Run;
  /** Bytes written since the last sync, which count as the next sync's transfer size. */
  private unsyncedBytes = 0;

  constructor(file: DiskFile, { disk, calls, run }: { disk: Disk; calls: DiskCalls; run: Run }) {
    this.path = file.path;
    this.file = file;
    this.disk = disk;
    this.calls = calls;
    this.run = run;
  }

  write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    this.unsyncedBytes += totalLength(chunks);
    return this.run('other', 0, () => this.file.write(chunks, position));
  }

  writeSynced(chunks: readonly Uint8Array[], position: number): Promise<void> {
    return this.run('sync', totalLength(chunks), () => this.file.writeSynced(chunks, position));
  }

  writeDirect(
    chunks: readonly Uint8Array[],
    position: number,
    how?: { readonly isSynced: boolean },
  ): Promise<number> {
    // A direct write has reached the disk when it returns, synced or not.
    return this.run('sync', totalLength(chunks), () =>
      this.file.writeDirect(chunks, position, how),
    );
  }

  read(target: Uint8Array, position: number, how?: { readonly isDirect: boolean }) {
    return this.run('transfer', target.length, () => this.file.read(target, position, how));
  }

  readNow(target: Uint8Array, position: number): number {
    return this.file.readNow(target, position);
  }

  /** A read of cached pages can start readahead, which blocks once the disk's queue is full. */
  readCached(target: Uint8Array, position: number): number {
    return this.calls.isBehind ? 0 : this.file.readCached(target, position);
  }

  sync(): Promise<void> {
    const { unsyncedBytes } = this;
    this.unsyncedBytes = 0;
    return this.run('sync', unsyncedBytes, () => this.file.sync());
  }

  truncate(size: number): Promise<void> {
    return this.run('other', 0, () => this.file.truncate(size));
  }

  punchHole(position: number, bytes: number): Promise<boolean> {
    return this.run('other', 0, () => this.file.punchHole(position, bytes));
  }

  allocate(position: number, bytes: number): Promise<void> {
    return this.run('other', 0, async () => {
      const { freeBytes } = await this.disk.space(this.path);
      if (freeBytes >= allocationFreeBytesMin) await this.file.allocate?.(position, bytes);
    });
  }

  size(): Promise<number> {
    return this.run('other', 0, () => this.file.size());
  }

  close(): Promise<void> {
    return this.calls.run('other', 0, () => this.file.close());
  }
}
