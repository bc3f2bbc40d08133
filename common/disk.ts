/**
 * The disk interface and its real implementation. Data is durable after `DiskFile.sync` or
 * `writeSynced`, and directory entries after `Disk.syncDirectory`.
 */

import * as fs from 'node:fs';
import { promises } from 'node:fs';
import { type FileHandle, open as openHandle } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Failure, isFailure, systemCodeOf } from './failure.ts';
import { readCached } from './system/cached-reads.ts';
import { allocateBlocks, punchHole, spaceOf } from './system/disk-space.ts';
import { droppedFiles, openFile } from './system/open-file.ts';
import { ReopenedFile } from './system/reopened-file.ts';

export type OpenMode =
  /** The file must exist; reading only. */
  | 'read'
  /** The file must exist; reading and writing. */
  | 'write'
  /** The file must not exist; reading and writing. */
  | 'create';

/** The alignment of direct I/O, both in memory and in the file. */
export const directBlockBytes = 4096;

/** An open file. Concurrent calls are allowed, but overlapping writes are not ordered. */
export interface DiskFile {
  readonly path: string;
  write(chunks: readonly Uint8Array[], position: number): Promise<void>;
  /** Makes these bytes durable, and no others. It takes one thread pool call instead of two. */
  writeSynced(chunks: readonly Uint8Array[], position: number): Promise<void>;
  /**
   * Bypasses the page cache, and returns the number of bytes written. The caller must `write` the
   * rest, which is everything without direct I/O or alignment. With `isSynced` the written bytes
   * are durable.
   */
  writeDirect(
    chunks: readonly Uint8Array[],
    position: number,
    how?: { readonly isSynced: boolean },
  ): Promise<number>;
  /**
   * Fills `target` from `position`; returns the bytes read, fewer only at the end of the file. With
   * `isDirect` it reads past the page cache where the file system and the alignment allow it.
   */
  read(target: Uint8Array, position: number, how?: { readonly isDirect: boolean }): Promise<number>;
  /** A blocking read: three times cheaper for cached bytes, and a stall for others. */
  readNow(target: Uint8Array, position: number): number;
  /** Reads only what is in the page cache, possibly nothing. It never waits for the disk. */
  readCached(target: Uint8Array, position: number): number;
  /** fdatasync: after it, every write that had returned survives a power loss. */
  sync(): Promise<void>;
  truncate(size: number): Promise<void>;
  /** Frees the blocks of a range, which then reads as zeroes. False if that is not possible. */
  punchHole(position: number, bytes: number): Promise<boolean>;
  /** A hint that a range will be written, and should be contiguous. It changes no size or byte. */
  allocate?(position: number, bytes: number): Promise<void>;
  size(): Promise<number>;
  close(): Promise<void>;
}

export interface DiskEntry {
  readonly name: string;
  readonly isDirectory: boolean;
}

export interface DiskSpace {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export interface Disk {
  open(path: string, mode: OpenMode): Promise<DiskFile>;
  exists(path: string): Promise<boolean>;
  /**
   * The identity of the file at a path, or undefined. It is unique while the file is open, and its
   * part before a colon names the file system. Blocks for one `stat`, which needs no disk access
   * while the file is open.
   */
  identify(path: string): string | undefined;
  /** Creates the parents too, and succeeds if the directory exists. */
  makeDirectory(path: string): Promise<void>;
  /** Sorted by name. Fails `missing` if the directory does not exist. */
  list(path: string): Promise<DiskEntry[]>;
  rename(from: string, to: string): Promise<void>;
  /** Succeeds if the file does not exist. */
  remove(path: string): Promise<void>;
  /** Removes a directory recursively, and succeeds if it does not exist. */
  removeTree(path: string): Promise<void>;
  /** Makes creations, renames and removals in this directory survive a power loss. */
  syncDirectory(path: string): Promise<void>;
  space(path: string): Promise<DiskSpace>;
}

/** Reads a small file whole; `invalid` when it is larger than `bytesMax`. */
export async function readWhole(disk: Disk, path: string, bytesMax: number): Promise<Buffer> {
  const file = await disk.open(path, 'read');
  try {
    const size = await file.size();
    if (size > bytesMax) {
      const message = 'The file exceeds the size limit. Check the path';
      throw new Failure('invalid', 'file-too-large', message, { facts: { path, size, bytesMax } });
    }
    const whole = Buffer.alloc(size);
    const got = await file.read(whole, 0);
    return whole.subarray(0, got);
  } finally {
    await file.close();
  }
}

/** Replaces a small file atomically: a crash leaves either the old or the new content. */
export async function replaceWhole(disk: Disk, path: string, content: Uint8Array): Promise<void> {
  const draft = `${path}.new`;
  await disk.remove(draft);
  const file = await disk.open(draft, 'create');
  try {
    await file.write([content], 0);
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.rename(draft, path);
  await disk.syncDirectory(dirname(path));
}

/** Turns a system error of a full disk into its failure. Other errors stay as they are. */
export function asDiskFull(error: unknown, path: string): unknown {
  const failure = diskFailure(error, path);
  return failure.code === 'disk-full' ? failure : error;
}

export function diskFailure(error: unknown, path: string): Failure {
  if (error instanceof Failure) return error;
  const systemCode = systemCodeOf(error);
  const options = { facts: { path, system: systemCode }, cause: error };
  switch (systemCode) {
    case 'ENOENT':
      return new Failure(
        'missing',
        'file-missing',
        'No such file or directory. Check the path',
        options,
      );
    case 'EEXIST':
      return new Failure(
        'conflict',
        'file-exists',
        'The file already exists. Move it or use another path',
        options,
      );
    case 'EDQUOT': {
      const message = 'The disk quota is used up. Free some space, or raise the quota';
      return new Failure('busy', 'disk-full', message, options);
    }
    case 'ENOSPC':
      return new Failure('busy', 'disk-full', 'The disk is full. Free some space', options);
    case 'EROFS':
      return new Failure(
        'busy',
        'disk-read-only',
        'The disk is read-only. Check it and remount it',
        options,
      );
    case 'EACCES':
    case 'EPERM':
      return new Failure(
        'denied',
        'file-denied',
        "Permission denied. Check the file's owner and mode",
        options,
      );
    case 'EMFILE':
    case 'ENFILE':
      return new Failure(
        'busy',
        'too-many-open-files',
        'Too many files are open. Raise the limit (ulimit -n)',
        options,
      );
    case 'EBADF':
      return new Failure('closed', 'file-closed', 'The file was closed', options);
    default:
      return new Failure(
        'unreachable',
        'disk-error',
        'Disk I/O failed. Check the disk and the kernel log',
        options,
      );
  }
}

async function guarded<T>(path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw diskFailure(error, path);
  }
}

const { O_DIRECT, O_DSYNC, O_RDONLY, O_WRONLY } = fs.constants;
const isLinux = O_DIRECT !== undefined;

type WriteSome = (pieces: readonly Uint8Array[], position: number) => Promise<number>;

class SystemFile implements DiskFile {
  readonly path: string;
  private readonly handle: FileHandle;
  /** By open flags. */
  private readonly reopened = new Map<number, ReopenedFile>();

  constructor(path: string, handle: FileHandle) {
    this.path = path;
    this.handle = handle;
    droppedFiles.register(this, { path, handle }, this);
  }

  write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    const some: WriteSome = async (pieces, at) =>
      (await this.handle.writev(pieces, at)).bytesWritten;
    return this.writeAll(some, chunks, position);
  }

  async writeSynced(chunks: readonly Uint8Array[], position: number): Promise<void> {
    const file = this.withFlags(O_WRONLY | O_DSYNC);
    const synced = file.acquire();
    if (synced === undefined) {
      await this.write(chunks, position);
      await this.sync();
      return;
    }
    try {
      const only = chunks.length === 1 ? chunks[0] : undefined;
      const taken = only === undefined ? 0 : await write(synced, only, position);
      if (taken === only?.length) return;
      const some: WriteSome = (pieces, at) => writev(synced, pieces, at);
      await this.writeAll(some, withoutFirst(chunks, taken), position + taken);
    } catch (error) {
      throw diskFailure(error, this.path);
    } finally {
      file.release();
    }
  }

  private withFlags(flags: number): ReopenedFile {
    return this.reopened.getOrInsertComputed(flags, () => new ReopenedFile(this.handle, flags));
  }

  private async writeAll(some: WriteSome, chunks: readonly Uint8Array[], position: number) {
    try {
      let pending = chunks;
      let at = position;
      while (pending.length > 0) {
        // A call takes at most IOV_MAX (1,024) buffers, and may write fewer bytes than given.
        const taken = await some(pending.slice(0, 1024), at);
        at += taken;
        pending = withoutFirst(pending, taken);
      }
    } catch (error) {
      throw diskFailure(error, this.path);
    }
  }

  async writeDirect(
    chunks: readonly Uint8Array[],
    position: number,
    how?: { readonly isSynced: boolean },
  ): Promise<number> {
    const file = this.withFlags(O_WRONLY | O_DIRECT | (how?.isSynced === true ? O_DSYNC : 0));
    const direct = file.acquire();
    if (direct === undefined) return 0;
    let pending: readonly Uint8Array[] = chunks;
    let written = 0;
    try {
      // After a partial block, the rest is no longer aligned.
      while (pending.length > 0 && written % directBlockBytes === 0) {
        const taken = await writev(direct, pending.slice(0, 1024), position + written);
        if (taken === 0) break;
        written += taken;
        pending = withoutFirst(pending, taken);
      }
    } catch (error) {
      if (!refusedDirect.includes(systemCodeOf(error) ?? '')) throw diskFailure(error, this.path);
    } finally {
      file.release();
    }
    return written;
  }

  private async readDirect(target: Uint8Array, position: number): Promise<number> {
    const file = this.withFlags(O_RDONLY | O_DIRECT);
    const direct = file.acquire();
    if (direct === undefined) return 0;
    try {
      return await read(direct, target, position);
    } catch (error) {
      if (refusedDirect.includes(systemCodeOf(error) ?? '')) return 0;
      throw error;
    } finally {
      file.release();
    }
  }

  async read(
    target: Uint8Array,
    position: number,
    how?: { readonly isDirect: boolean },
  ): Promise<number> {
    try {
      let filled = how?.isDirect === true ? await this.readDirect(target, position) : 0;
      while (filled < target.length) {
        const { bytesRead } = await this.handle.read(
          target,
          filled,
          target.length - filled,
          position + filled,
        );
        if (bytesRead === 0) break;
        filled += bytesRead;
      }
      return filled;
    } catch (error) {
      throw diskFailure(error, this.path);
    }
  }

  readNow(target: Uint8Array, position: number): number {
    try {
      let filled = 0;
      while (filled < target.length) {
        const got = fs.readSync(
          this.handle.fd,
          target,
          filled,
          target.length - filled,
          position + filled,
        );
        if (got === 0) break;
        filled += got;
      }
      return filled;
    } catch (error) {
      throw diskFailure(error, this.path);
    }
  }

  readCached(target: Uint8Array, position: number): number {
    return isLinux ? readCached(this.handle.fd, target, position) : 0;
  }

  sync(): Promise<void> {
    return guarded(this.path, () => this.handle.datasync());
  }

  truncate(size: number): Promise<void> {
    return guarded(this.path, () => this.handle.truncate(size));
  }

  punchHole(position: number, bytes: number): Promise<boolean> {
    return guarded(this.path, () => punchHole(this.handle.fd, position, bytes));
  }

  async allocate(position: number, bytes: number): Promise<void> {
    const file = this.withFlags(O_WRONLY | O_DIRECT);
    const direct = file.acquire();
    if (direct === undefined) return;
    // Without the blocks, the writes allocate their own, and report a full or failing disk.
    await Promise.allSettled([allocateBlocks(direct, position, bytes)]);
    file.release();
  }

  size(): Promise<number> {
    return guarded(this.path, async () => (await this.handle.stat()).size);
  }

  close(): Promise<void> {
    return guarded(this.path, async () => {
      await Promise.all([...this.reopened.values()].map((file) => file.close()));
      droppedFiles.unregister(this);
      await this.handle.close();
    });
  }
}

/** The errors of a file system without direct I/O, or with another block size. */
const refusedDirect = ['EINVAL', 'ENOTSUP', 'EOPNOTSUPP'];

function read(file: number, target: Uint8Array, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.read(file, target, 0, target.length, position, (error, got) => {
      if (error === null) resolve(got);
      else reject(error);
    });
  });
}

function write(file: number, bytes: Uint8Array, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.write(file, bytes, 0, bytes.length, position, (error, written) => {
      if (error === null) resolve(written);
      else reject(error);
    });
  });
}

function writev(file: number, chunks: readonly Uint8Array[], position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.writev(file, chunks, position, (error, written) => {
      if (error === null) resolve(written);
      else reject(error);
    });
  });
}

function withoutFirst(chunks: readonly Uint8Array[], count: number): Uint8Array[] {
  let left = count;
  const rest: Uint8Array[] = [];
  for (const chunk of chunks) {
    if (left >= chunk.length) left -= chunk.length;
    else {
      rest.push(left > 0 ? chunk.subarray(left) : chunk);
      left = 0;
    }
  }
  return rest;
}

export const systemDisk: Disk = {
  open: (path, mode) => guarded(path, async () => new SystemFile(path, await openFile(path, mode))),

  async exists(path) {
    try {
      await promises.access(path);
      return true;
    } catch (error) {
      if (systemCodeOf(error) === 'ENOENT') return false;
      throw diskFailure(error, path);
    }
  },

  identify(path) {
    try {
      const stats = fs.statSync(path);
      // Big integers cost more, and few file systems need them.
      const isExact = Number.isSafeInteger(stats.dev) && Number.isSafeInteger(stats.ino);
      const { dev, ino } = isExact ? stats : fs.statSync(path, { bigint: true });
      return `${dev}:${ino}`;
    } catch (error) {
      if (['ENOENT', 'ENOTDIR'].includes(systemCodeOf(error) ?? '')) return undefined;
      throw diskFailure(error, path);
    }
  },

  makeDirectory: (path) =>
    guarded(path, async () => {
      const lacking = [path];
      let there = dirname(path);
      for (; !(await systemDisk.exists(there)); there = dirname(there)) lacking.unshift(there);
      if (await systemDisk.exists(path)) there = path;
      // The directory's creator may have died before the sync. An unreadable parent holds nothing
      // of ours.
      await systemDisk.syncDirectory(dirname(there)).catch((error: unknown) => {
        if (!isFailure(error, 'denied')) throw error;
      });
      // Each level is synced before the next, so only the last can have an unsynced entry.
      for (const level of lacking) {
        const isNew = await promises.mkdir(level, { recursive: true, mode: 0o700 });
        if (isNew !== undefined) await systemDisk.syncDirectory(dirname(level));
      }
    }),

  list: (path) =>
    guarded(path, async () => {
      const entries = await promises.readdir(path, { withFileTypes: true });
      const named = entries.map((entry) => ({
        name: entry.name,
        isDirectory: entry.isDirectory(),
      }));
      return named.sort((a, b) => (a.name < b.name ? -1 : 1));
    }),

  rename: (from, to) => guarded(from, () => promises.rename(from, to)),
  remove: (path) => guarded(path, () => promises.rm(path, { force: true })),
  removeTree: (path) => guarded(path, () => promises.rm(path, { force: true, recursive: true })),

  syncDirectory: (path) =>
    guarded(path, async () => {
      await using handle = await openHandle(path, 'r');
      await handle.sync();
    }),

  space: (path) => guarded(path, async () => spaceOf(await promises.statfs(path))),
};

/** Exported so that modules need not import `node:path`. */
export const joinPath: (...parts: string[]) => string = join;
