/** A simulated drive with one file system: its tree, its space, and what is wrong with it. */
import { type ErrnoName, type Random, systemError } from '#common';
import { Inode } from '#common/memory-disk';
import type { MemoryIndex } from '../../../../storage-node/index/memory-index.ts';

export class Folder {
  entries = new Map<string, Entry>();
  /** As of the last sync of this folder. */
  durable = new Map<string, Entry>();
  /** The index of the store in this folder. */
  index: MemoryIndex | undefined;
}

export class File {
  content = new Inode();
  changedMs = 0;
  /** Zero once it is unlinked. */
  chargedBytes = 0;
  isLinked = true;
}

/** A string is a symbolic link. */
export type Entry = Folder | File | string;

const blockBytes = 4096;

export class Drive {
  readonly number: number;
  readonly capacityBytes: number;
  readonly root = new Folder();
  usedBytes = 0;
  /** Another program's files. */
  foreignBytes = 0;
  /** A quota, which the free space does not show. */
  quotaBytes = Number.POSITIVE_INFINITY;
  syncMs: number;
  /** Multiplies the time of every call. */
  slowness = 1;
  /** Calls wait for it. */
  hang: Promise<void> | undefined;
  /** The share of calls that fail, and with which error. */
  errors: { readonly share: number; readonly name: ErrnoName } | undefined;
  isDead = false;
  /** Bits have flipped on it. */
  isDamaged = false;
  isSpare = false;
  /** Calls of the indexes fail, as when their process has ended. */
  isIndexDown = false;
  /** What Pileus has last read or written. An idle index is read from its cache. */
  lastUse: string | undefined;
  /** The calls that failed because the drive is dead. */
  deadCalls = 0;

  constructor(parts: Pick<Drive, 'number' | 'capacityBytes' | 'syncMs'>) {
    this.number = parts.number;
    this.capacityBytes = parts.capacityBytes;
    this.syncMs = parts.syncMs;
  }

  get freeBytes(): number {
    return Math.max(0, this.capacityBytes - this.usedBytes - this.foreignBytes);
  }

  check(random: Random, path: string): void {
    if (this.isDead) this.deadCalls += 1;
    if (this.isDead) throw systemError('EIO', 'read', path);
    if (this.errors !== undefined && random.unit() < this.errors.share)
      throw systemError(this.errors.name, 'read', path);
  }

  /** Writes what fits, and then fails if that was not all. */
  write(file: File, position: number, bytes: Buffer, isDirect = false) {
    const roomBytes = Math.max(0, Math.min(this.freeBytes, this.quotaBytes - this.usedBytes));
    const endMax = roundUp(file.content.length) + roomBytes - (roomBytes % blockBytes);
    const fitting = bytes.subarray(0, Math.max(0, endMax - position));
    const change = { kind: 'write', position, bytes: fitting, isDirect } as const;
    if (fitting.length > 0) file.content.apply(change);
    this.charge(file);
    if (fitting.length === bytes.length) return change;
    throw systemError(roomBytes < this.freeBytes ? 'EDQUOT' : 'ENOSPC', 'write', '');
  }

  charge(file: File): void {
    const bytes = file.isLinked ? roundUp(file.content.allocatedBytes) : 0;
    this.usedBytes += bytes - file.chargedBytes;
    file.chargedBytes = bytes;
  }

  release(entry: Entry | undefined): void {
    for (const [, file] of filesIn(entry)) {
      file.isLinked = false;
      this.charge(file);
    }
  }

  /** Frees the memory of its files, when the run has ended. */
  discard(): void {
    for (const [, file] of filesIn(this.root)) file.content = new Inode();
  }

  /** Unsynced writes, directory entries and index batches are each kept, torn or lost. */
  losePower(random: Random): void {
    const seen = new Set<Entry>();
    const crash = (folder: Folder): void => {
      for (const name of new Set([...folder.durable.keys(), ...folder.entries.keys()])) {
        const durable = folder.durable.get(name);
        if (durable !== folder.entries.get(name) && random.below(2) === 0) {
          if (durable === undefined) folder.entries.delete(name);
          else folder.entries.set(name, durable);
        }
        const entry = folder.entries.get(name);
        if (entry === undefined || typeof entry === 'string' || seen.has(entry)) continue;
        seen.add(entry);
        if (entry instanceof Folder) crash(entry);
        else {
          const content = entry.content.afterCrash(random);
          this.charge(Object.assign(entry, { content, chargedBytes: 0, isLinked: true }));
        }
      }
      folder.durable = new Map(folder.entries);
      folder.index = folder.index?.crash(random);
    };
    this.usedBytes = 0;
    crash(this.root);
  }
}

const roundUp = (bytes: number): number => Math.ceil(bytes / blockBytes) * blockBytes;

export function* filesIn(entry: Entry | undefined, path = ''): Generator<[string, File]> {
  if (entry instanceof File) yield [path, entry];
  if (entry instanceof Folder)
    for (const [name, inner] of entry.entries) yield* filesIn(inner, `${path}/${name}`);
}
