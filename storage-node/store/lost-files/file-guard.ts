/**
 * Detects files that are deleted, moved or replaced under a running device. An unlinked file still
 * accepts writes, which are lost at the next start.
 *
 * 1. After each sync of a log or blob file, its path must still refer to it. Otherwise the write
 *    fails.
 * 2. `check` covers an idle device: its fixed paths and, in rotation, its open files.
 * 3. `checkSealed` covers the log files that are not open, in rotation.
 *
 * A loss is final until the device is reopened. The exception is a single deleted blob file: its
 * reads fail, so repair replaces that blob.
 */
import { dirname } from 'node:path';
import { type Disk, type DiskFile, Failure, isFailure, joinPath, type OpenMode } from '#common';
import type { Log } from '../../log/log.ts';

export interface FileGuardOptions {
  readonly disk: Disk;
  readonly folder: string;
  /** Called once, at the first loss. */
  readonly onLoss: (loss: Failure) => void;
}

interface Watched {
  readonly path: string;
  readonly id: string | undefined;
  isDeleted?: boolean;
}

const filesPerCheck = 32;

export class FileGuard {
  /** For the log and the blob files: a sync fails once the file is no longer at its path. */
  readonly disk: Disk;
  /** The device has closed its files, which may since have been replaced. */
  isClosed = false;
  private readonly options: FileGuardOptions;
  /** Least recently checked first. */
  private readonly files = new Map<string, Watched>();
  private fixed: readonly Watched[] = [];
  private loss: Failure | undefined;
  private lostPath = '';
  private nextSealed = 0;

  constructor(options: FileGuardOptions) {
    this.options = options;
    const { disk } = options;
    this.disk = {
      open: (path, mode) => this.open(path, mode),
      remove: (path) => {
        // A removal by the device itself is not a loss.
        this.files.delete(path);
        return disk.remove(path);
      },
      identify: (path) => disk.identify(path),
      exists: (path) => disk.exists(path),
      makeDirectory: (path) => disk.makeDirectory(path),
      list: (path) => disk.list(path),
      rename: (from, to) => disk.rename(from, to),
      removeTree: (path) => disk.removeTree(path),
      syncDirectory: (path) => disk.syncDirectory(path),
      space: (path) => disk.space(path),
    };
  }

  private async open(path: string, mode: OpenMode): Promise<DiskFile> {
    const file = await this.options.disk.open(path, mode).catch((error: unknown) => {
      if (!isFailure(error, 'missing')) throw error;
      if (mode === 'create') throw this.lose(dirname(path));
      throw this.isInLog(path) ? this.lose(path) : error;
    });
    if (mode === 'read') return file;
    try {
      return this.guarded(file, { path, id: this.options.disk.identify(path) });
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Call when the device is open. LevelDB holds `LOCK` open, so its inode number is not reused. */
  watchFolder(): void {
    const { disk, folder } = this.options;
    this.fixed = ['log', 'index/LOCK', 'blobs']
      .map((name) => joinPath(folder, name))
      .map((path) => ({ path, id: disk.identify(path) }))
      .filter(({ id }) => id !== undefined);
  }

  async check(): Promise<void> {
    if (this.loss !== undefined) throw this.loss;
    const { disk, folder } = this.options;
    const identity = joinPath(folder, 'device.json');
    // No open file keeps these paths in the dentry cache, so load them without blocking first.
    await Promise.all([identity, joinPath(folder, 'blobs')].map((path) => disk.exists(path)));
    if (this.isClosed) return;
    if (disk.identify(identity) === undefined) throw this.lose(identity);
    for (const watched of this.fixed) this.verify(watched);
    for (const watched of firstOf(this.files.values(), filesPerCheck)) {
      this.files.delete(watched.path);
      this.files.set(watched.path, watched);
      this.verify(watched);
    }
  }

  async checkSealed(log: Log): Promise<void> {
    const number = log.next(this.nextSealed) ?? log.next();
    if (number === undefined) return;
    this.nextSealed = number + 1;
    const path = log.pathOf(number);
    if (!(await this.options.disk.exists(path)) && log.isNamed(number)) throw this.lose(path);
  }

  isLogLost(): boolean {
    if (this.isInLog(this.lostPath)) return true;
    return [...this.files.values()].some(
      (watched) => this.isInLog(watched.path) && !this.isInPlace(watched),
    );
  }

  private isInLog(path: string): boolean {
    return path.startsWith(`${joinPath(this.options.folder, 'log')}/`);
  }

  private guarded(file: DiskFile, watched: Watched): DiskFile {
    this.files.set(watched.path, watched);
    const synced = <T>(result: T): T => {
      this.verify(watched);
      if (watched.isDeleted === true) throw deleted('unreachable', watched);
      return result;
    };
    const readable = (): DiskFile => {
      if (watched.isDeleted === true) throw deleted('missing', watched);
      return file;
    };
    return {
      path: file.path,
      write: (chunks, position) => file.write(chunks, position),
      writeSynced: (chunks, position) => file.writeSynced(chunks, position).then(synced),
      writeDirect: (chunks, position, how) => file.writeDirect(chunks, position, how).then(synced),
      sync: () => file.sync().then(synced),
      read: async (target, position, how) => readable().read(target, position, how),
      readNow: (target, position) => readable().readNow(target, position),
      readCached: (target, position) => readable().readCached(target, position),
      truncate: (size) => file.truncate(size),
      punchHole: (position, bytes) => file.punchHole(position, bytes),
      allocate: async (position, bytes) => file.allocate?.(position, bytes),
      size: async () => readable().size(),
      close: () => {
        if (this.files.get(watched.path) === watched) this.files.delete(watched.path);
        return file.close();
      },
    };
  }

  private isInPlace({ path, id }: Watched): boolean {
    return id !== undefined && this.options.disk.identify(path) === id;
  }

  private verify(watched: Watched): void {
    if (this.loss !== undefined) throw this.loss;
    if (watched.isDeleted === true || this.isInPlace(watched)) return;
    if (!this.isLoneDeletedBlob(watched)) throw this.lose(watched.path);
    watched.isDeleted = true;
  }

  private isLoneDeletedBlob(watched: Watched): boolean {
    const { disk, folder } = this.options;
    const { path } = watched;
    return (
      path.startsWith(`${joinPath(folder, 'blobs')}/`) &&
      disk.identify(path) === undefined &&
      disk.identify(dirname(path)) !== undefined &&
      [...this.files.values()].every(
        (other) => other === watched || other.isDeleted === true || this.isInPlace(other),
      )
    );
  }

  private lose(path: string): Failure {
    if (this.loss !== undefined) return this.loss;
    this.lostPath = path;
    this.loss = new Failure(
      'unreachable',
      'device-files-lost',
      `${path} was deleted, replaced or unmounted while the device was in use. Remedy: mount the disk again if it was unmounted, then restart the node, which restores what is missing from the other replicas`,
    );
    this.options.onLoss(this.loss);
    return this.loss;
  }
}

const deleted = (kind: 'missing' | 'unreachable', { path }: Watched): Failure =>
  new Failure(kind, 'file-missing', 'The file was deleted while it was open', { facts: { path } });

function firstOf<T>(items: Iterable<T>, count: number): T[] {
  const first: T[] = [];
  for (const item of items) if (first.push(item) === count) break;
  return first;
}
