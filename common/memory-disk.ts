/**
 * An in-memory disk that simulates power loss. After `crash`, synced data is intact. Each later
 * write is kept, torn at a sector or lost, independently of the others. Any sectors of a direct
 * write may survive. Each unsynced directory entry is kept or lost.
 */
import { dirname } from 'node:path';
import {
  type Disk,
  type DiskEntry,
  type DiskFile,
  directBlockBytes,
  diskFailure,
  type OpenMode,
} from './disk.ts';
import { type ErrnoName, systemError } from './errno.ts';
import { Failure, systemCodeOf } from './failure.ts';
import type { Random } from './random.ts';

const sectorBytes = 512;

type Change =
  | {
      readonly kind: 'write';
      readonly position: number;
      readonly bytes: Uint8Array;
      readonly isDirect?: boolean;
    }
  | { readonly kind: 'truncate'; readonly size: number };

const pageBytes = 4096;

/** Pages never change, so copies of a content share them. A missing page is all zeros. */
class Content {
  length = 0;
  private pages: (Uint8Array | undefined)[] = [];

  apply(change: Change): void {
    if (change.kind === 'write') {
      this.write(change.bytes, change.position);
      this.length = Math.max(this.length, change.position + change.bytes.length);
      return;
    }
    const { size } = change;
    const pages = Math.ceil(size / pageBytes);
    if (size < this.length) this.write(new Uint8Array(pages * pageBytes - size), size);
    this.pages.length = Math.min(this.pages.length, pages);
    this.length = size;
  }

  read(target: Uint8Array, position: number): number {
    const got = Math.max(0, Math.min(target.length, this.length - position));
    for (let at = 0, count = 0; at < got; at += count) {
      const [index, offset] = [
        Math.floor((position + at) / pageBytes),
        (position + at) % pageBytes,
      ];
      count = Math.min(got - at, pageBytes - offset);
      const page = this.pages[index];
      if (page === undefined) target.fill(0, at, at + count);
      else target.set(count === pageBytes ? page : page.subarray(offset, offset + count), at);
    }
    return got;
  }

  copy(): Content {
    return Object.assign(new Content(), { length: this.length, pages: [...this.pages] });
  }

  private write(bytes: Uint8Array, position: number): void {
    for (let at = 0, count = 0; at < bytes.length; at += count) {
      const [index, offset] = [
        Math.floor((position + at) / pageBytes),
        (position + at) % pageBytes,
      ];
      count = Math.min(bytes.length - at, pageBytes - offset);
      let page = new Uint8Array(bytes.buffer, bytes.byteOffset + at, count);
      if (count < pageBytes) {
        const part = page;
        page = this.pages[index]?.slice() ?? new Uint8Array(pageBytes);
        page.set(part, offset);
      }
      this.pages[index] = page;
    }
  }
}

/** A file's content: the durable bytes, and the changes since the last sync. */
export class Inode {
  private static created = 0;
  readonly id = String(++Inode.created);
  /** The lengths of punched holes by position. Nothing is written into a hole. */
  private holes = new Map<number, number>();
  private durable = new Content();
  private current = new Content();
  private changes: Change[] = [];
  /** The changes that were synced individually. */
  private safe = new WeakSet<Change>();

  get length(): number {
    return this.current.length;
  }

  get allocatedBytes(): number {
    let bytes = this.length;
    for (const [at, length] of this.holes) bytes -= Math.max(0, Math.min(length, this.length - at));
    return bytes;
  }

  apply(change: Change): void {
    this.current.apply(change);
    this.changes.push(change);
  }

  punchHole(position: number, bytes: number): void {
    const zeroes = new Uint8Array(Math.max(0, Math.min(bytes, this.length - position)));
    if (zeroes.length > 0) this.apply({ kind: 'write', position, bytes: zeroes, isDirect: true });
    this.holes.set(position, zeroes.length);
  }

  read(target: Uint8Array, position: number): number {
    return this.current.read(target, position);
  }

  /** The cost depends on the changes since the last sync, not on the file's size. */
  sync(): void {
    for (const change of this.changes) this.durable.apply(change);
    this.changes = [];
  }

  /** Earlier changes may still be lost. */
  syncOne(change: Change): void {
    if (this.changes.length === 1 && this.changes[0] === change) this.sync();
    else this.safe.add(change);
  }

  copy(): Inode {
    const copy = new Inode();
    copy.safe = this.safe;
    copy.holes = new Map(this.holes);
    copy.durable = this.durable.copy();
    copy.current = this.current.copy();
    copy.changes = [...this.changes];
    return copy;
  }

  afterCrash(random: Random): Inode {
    const survivor = new Inode();
    survivor.holes = new Map(this.holes);
    survivor.durable = this.durable.copy();
    survivor.current = this.durable.copy();
    for (const change of this.changes) {
      const fate = this.safe.has(change) ? 1 : random.below(3);
      if (fate === 0) continue;
      if (fate === 1 || change.kind === 'truncate') survivor.apply(change);
      else if (change.isDirect === true) survivor.applySomeSectors(change, random);
      else
        survivor.apply({ ...change, bytes: change.bytes.subarray(0, tornLength(change, random)) });
    }
    survivor.sync();
    return survivor;
  }

  /** The file may have grown. Lost sectors in the new part read as zeros, as in an extent. */
  private applySomeSectors({ position, bytes }: Change & { kind: 'write' }, random: Random): void {
    const size = Math.max(this.length, random.below(2) === 0 ? 0 : position + bytes.length);
    this.apply({ kind: 'truncate', size });
    const lostOneIn = 2 ** (1 + random.below(4));
    for (let at = 0; at < bytes.length && position + at < size; at += sectorBytes) {
      const sector = bytes.subarray(at, Math.min(at + sectorBytes, size - position));
      if (random.below(lostOneIn) > 0)
        this.apply({ kind: 'write', position: position + at, bytes: sector });
    }
  }
}

function tornLength(change: Change & { kind: 'write' }, random: Random): number {
  const sectors =
    Math.ceil((change.position + change.bytes.length) / sectorBytes) -
    Math.floor(change.position / sectorBytes);
  const surviving = random.below(sectors + 1);
  const end =
    (Math.floor(change.position / sectorBytes) + surviving) * sectorBytes - change.position;
  return Math.max(0, Math.min(change.bytes.length, end));
}

/** Injected faults, which may be changed at any time. */
export interface DiskFaults {
  /** Called before every operation; throw a `systemError` to make it fail. */
  before?: (operation: string, path: string) => void;
  /** Awaited before a file's data becomes durable. */
  syncing?: () => Promise<void>;
  /** Bytes the disk holds at most; beyond it writes fail with `disk-full`. */
  capacityBytes?: number;
  /** The same as a quota, which `space` does not report. */
  quotaBytes?: number;
  refusesDirect?: boolean;
}

type Names = Map<string, Inode | 'directory'>;

export class MemoryDisk implements Disk {
  readonly faults: DiskFaults = {};
  private names: Names = new Map([['/', 'directory']]);
  private durableNames: Names = new Map([['/', 'directory']]);

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    this.check('open', path);
    const entry = this.names.get(path);
    if (mode === 'create') {
      if (entry !== undefined) throw refusal('EEXIST', 'open', path);
      this.directoryOf(path);
      const inode = new Inode();
      this.names.set(path, inode);
      return this.fileOf(path, inode);
    }
    if (entry === undefined || entry === 'directory') throw missing(path);
    return this.fileOf(path, entry);
  }

  private fileOf(path: string, inode: Inode): DiskFile {
    let open = true;
    const use = (operation: string): void => {
      if (!open)
        throw new Failure('closed', 'file-closed', 'The file was closed', { facts: { path } });
      this.check(operation, path);
    };
    const readNow = (target: Uint8Array, position: number): number => {
      use('read');
      return inode.read(target, position);
    };
    const write = (chunks: readonly Uint8Array[], position: number, isDirect = false): Change => {
      use('write');
      const bytes = Buffer.concat(chunks);
      const lacking = this.lacking(position + bytes.length - inode.length);
      const fitting = bytes.subarray(0, Math.max(0, bytes.length - lacking));
      const change = { kind: 'write', position, bytes: fitting, isDirect } as const;
      if (fitting.length > 0 || lacking === 0) inode.apply(change);
      if (lacking > 0) throw refusal(this.limit.error, 'write', path);
      return change;
    };
    const syncOne = async (change: Change): Promise<void> => {
      await this.faults.syncing?.();
      use('sync');
      inode.syncOne(change);
    };
    return {
      path,
      readNow,
      // Reads only half, so that callers exercise their fallback too.
      readCached: (target, position) => readNow(target.subarray(0, target.length >> 1), position),
      read: async (target, position) => readNow(target, position),
      write: async (chunks, position) => void write(chunks, position),
      writeSynced: async (chunks, position) => await syncOne(write(chunks, position)),
      writeDirect: async (chunks, position, how) => {
        const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
        if (position % directBlockBytes !== 0 || bytes % directBlockBytes !== 0) return 0;
        if (this.faults.refusesDirect === true) return 0;
        const change = write(chunks, position, true);
        if (how?.isSynced === true) await syncOne(change);
        return bytes;
      },
      sync: async () => {
        if (this.faults.syncing !== undefined) await this.faults.syncing();
        use('sync');
        inode.sync();
      },
      truncate: async (size) => {
        use('truncate');
        inode.apply({ kind: 'truncate', size });
      },
      punchHole: async (position, bytes) => {
        use('write');
        inode.punchHole(position, bytes);
        return true;
      },
      size: async () => inode.length,
      close: async () => {
        open = false;
      },
    };
  }

  async exists(path: string): Promise<boolean> {
    return this.names.has(path);
  }

  identify(path: string): string | undefined {
    const entry = this.names.get(path);
    return entry instanceof Inode ? entry.id : entry;
  }

  async makeDirectory(path: string): Promise<void> {
    this.check('makeDirectory', path);
    for (let at = path; at !== '/' && at !== '.'; at = dirname(at)) {
      if (this.names.get(at) instanceof Inode) throw missing(at);
      this.names.set(at, 'directory');
      this.durableNames.set(at, 'directory');
    }
  }

  async list(path: string): Promise<DiskEntry[]> {
    if (this.names.get(path) !== 'directory') throw missing(path);
    const entries: DiskEntry[] = [];
    for (const [name, what] of this.names) {
      if (name === path || dirname(name) !== path) continue;
      entries.push({
        name: name.slice(path === '/' ? 1 : path.length + 1),
        isDirectory: what === 'directory',
      });
    }
    return entries.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async rename(from: string, to: string): Promise<void> {
    this.check('rename', from);
    const moved = this.names.get(from);
    if (moved === undefined) throw missing(from);
    this.directoryOf(to);
    this.names.delete(from);
    this.names.set(to, moved);
  }

  async remove(path: string): Promise<void> {
    this.check('remove', path);
    this.names.delete(path);
  }

  async removeTree(path: string): Promise<void> {
    this.check('removeTree', path);
    for (const name of [...this.names.keys()]) {
      if (name === path || name.startsWith(`${path}/`)) this.names.delete(name);
    }
  }

  async syncDirectory(path: string): Promise<void> {
    this.check('syncDirectory', path);
    for (const name of [...this.durableNames.keys()]) {
      if (name !== '/' && dirname(name) === path && !this.names.has(name))
        this.durableNames.delete(name);
    }
    for (const [name, what] of this.names)
      if (dirname(name) === path) this.durableNames.set(name, what);
  }

  async space(): Promise<{ totalBytes: number; freeBytes: number }> {
    const totalBytes = this.faults.capacityBytes ?? 2 ** 40;
    return { totalBytes, freeBytes: Math.max(0, totalBytes - this.usedBytes()) };
  }

  /** Returns the disk after a power loss. Files that are open on this disk become unusable. */
  crash(random: Random): MemoryDisk {
    const after = new MemoryDisk();
    const survivors = new Map<Inode, Inode>();
    const names = new Set([...this.durableNames.keys(), ...this.names.keys()]);
    for (const name of [...names].sort()) {
      const durable = this.durableNames.get(name);
      const current = this.names.get(name);
      const surviving = durable === current || random.below(2) === 0 ? durable : current;
      if (surviving === undefined) continue;
      const survivor =
        surviving === 'directory'
          ? surviving
          : (survivors.get(surviving) ?? surviving.afterCrash(random));
      if (surviving !== 'directory' && survivor !== 'directory') survivors.set(surviving, survivor);
      after.names.set(name, survivor);
    }
    after.durableNames = new Map(after.names);
    return after;
  }

  /** Returns the disk as the next process would find it after this one was killed. */
  survivors(): MemoryDisk {
    const after = new MemoryDisk();
    const copies = new Map<Inode, Inode>();
    const copyOf = (what: Inode | 'directory') => {
      if (what === 'directory') return what;
      const copy = copies.get(what) ?? what.copy();
      copies.set(what, copy);
      return copy;
    };
    after.names = new Map([...this.names].map(([name, what]) => [name, copyOf(what)]));
    after.durableNames = new Map(
      [...this.durableNames].map(([name, what]) => [name, copyOf(what)]),
    );
    return after;
  }

  private usedBytes(): number {
    let total = 0;
    for (const what of this.names.values()) if (what !== 'directory') total += what.allocatedBytes;
    return total;
  }

  private get limit(): { bytes: number; error: ErrnoName } {
    const { capacityBytes = Infinity, quotaBytes = Infinity } = this.faults;
    return quotaBytes < capacityBytes
      ? { bytes: quotaBytes, error: 'EDQUOT' }
      : { bytes: capacityBytes, error: 'ENOSPC' };
  }

  /** How many bytes of this growth exceed the capacity or the quota. */
  private lacking(growth: number): number {
    const { bytes } = this.limit;
    if (bytes === Infinity || growth <= 0) return 0;
    return Math.min(growth, Math.max(0, this.usedBytes() + growth - bytes));
  }

  /** Translates an injected system error as the real disk does. */
  private check(operation: string, path: string): void {
    try {
      this.faults.before?.(operation, path);
    } catch (error) {
      throw systemCodeOf(error) === undefined ? error : diskFailure(error, path);
    }
  }

  private directoryOf(path: string): void {
    if (this.names.get(dirname(path)) !== 'directory') throw missing(dirname(path));
  }
}

const refusal = (name: ErrnoName, operation: string, path: string): Failure =>
  diskFailure(systemError(name, operation, path), path);

function missing(path: string): Failure {
  return new Failure('missing', 'file-missing', 'No such file or directory. Check the path', {
    facts: { path },
  });
}
