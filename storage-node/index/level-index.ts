/** The index in LevelDB. Values are text because strings cross into and out of LevelDB at half the cost of buffers. */
import type { AbstractSnapshot } from 'abstract-level';
import { ClassicLevel } from 'classic-level';
import { Level } from 'level';
import { type Disk, diskFailure, Failure, isFailure, messageOf } from '#common';
import type {
  IndexBatch,
  IndexEntry,
  IndexPage,
  IndexPlace,
  IndexRange,
  IndexStore,
  TakeEntries,
} from './index-store.ts';
import { LevelFiles } from './level-files.ts';

export interface LevelOptions {
  /** The engine met something that cannot be right. */
  readonly onDamage: (reason: string) => void;
  readonly cacheBytes: number;
  readonly writeBufferBytes: number;
  /** Without one, the index is in the given folder and LevelDB runs in this process. */
  readonly site?: IndexSite | undefined;
}

/** Decides where the index of a store is kept, and which process runs LevelDB for it. */
export type IndexSite = (path: string) => Promise<unknown>;

type Database = ClassicLevel<string, string>;

/** A listing of 1,000 rows asks for a few more, which should not take a second call. */
const pageRows = 1024;

/**
 * Text goes as it is only when each character is one byte. `getSync` writes text into a buffer of its own, which grows when it was filled to the last
 * byte; a longer character that does not fit there leaves bytes free, and LevelDB is asked for a key that was cut.
 */
function lookUp(database: Database, key: string, snapshot?: AbstractSnapshot): string | undefined {
  if (Buffer.byteLength(key) !== key.length) {
    const options = { keyEncoding: 'buffer', ...(snapshot === undefined ? {} : { snapshot }) };
    return database.getSync<Buffer, string>(Buffer.from(key), options);
  }
  return snapshot === undefined ? database.getSync(key) : database.getSync(key, { snapshot });
}

function codeOf(error: unknown): string | undefined {
  for (let at = error, depth = 0; at instanceof Error && depth < 8; at = at.cause, depth++) {
    if ('code' in at && typeof at.code === 'string' && at.code !== 'LEVEL_DATABASE_NOT_OPEN')
      return at.code;
  }
  return undefined;
}

function indexFailure(error: unknown, path: string): Failure {
  if (isFailure(error)) return error;
  const options = { facts: { path }, cause: error };
  switch (codeOf(error)) {
    case 'LEVEL_LOCKED':
      return new Failure(
        'conflict',
        'device-in-use',
        'Another process has this device open. Stop it first',
        options,
      );
    case 'LEVEL_CORRUPTION':
      return new Failure(
        'corrupt',
        'index-corrupt',
        'The device index is damaged and will be rebuilt',
        options,
      );
    case 'LEVEL_IO_ERROR':
      return ioFailure(error, path);
    default:
      return diskFailure(error, path);
  }
}

// LevelDB tells the reason of an I/O error in words only.
function ioFailure(error: unknown, path: string): Failure {
  const options = { facts: { path }, cause: error };
  const text = String(error instanceof Error ? (error.cause ?? error) : error);
  if (/No space left|Disk quota/.test(text))
    return new Failure('busy', 'disk-full', 'The disk is full. Free some space', options);
  if (/Read-only file system/.test(text)) {
    const message = 'The disk is read-only. Check it and remount it';
    return new Failure('busy', 'disk-read-only', message, options);
  }
  const message = 'I/O on the device index failed. Check the disk';
  return new Failure('unreachable', 'disk-error', message, options);
}

export function levelIndex(disk: Disk, path: string, options: LevelOptions): IndexPlace {
  return {
    async open() {
      await disk.makeDirectory(path);
      const files = new LevelFiles(disk, path);
      // Another process may be writing the index, so damage counts only once we hold its lock.
      const listed = await files.checkManifest().catch((error: unknown) => ({ error }));
      // It begins to open as soon as it is made.
      const database = new Level<string, string>(path, {
        keyEncoding: 'utf8',
        valueEncoding: 'utf8',
        cacheSize: options.cacheBytes,
        writeBufferSize: options.writeBufferBytes,
      });
      // What `level` is outside browsers.
      if (!(database instanceof ClassicLevel)) {
        const message = 'The device index is not LevelDB. Report this as a bug';
        throw new Failure('bug', 'not-leveldb', message);
      }
      const index = new LevelIndex(path, database, files, options.onDamage);
      await index.openWith(listed?.error);
      return index;
    },
    wipe: () => disk.removeTree(path),
  };
}

class LevelIndex implements IndexStore {
  private readonly path: string;
  private readonly database: Database;
  private readonly files: LevelFiles;
  private readonly onDamage: (reason: string) => void;

  constructor(
    path: string,
    database: Database,
    files: LevelFiles,
    onDamage: (reason: string) => void,
  ) {
    this.path = path;
    this.database = database;
    this.files = files;
    this.onDamage = onDamage;
  }

  /** Opens it, if every byte of it is as it was written. `found`: what is wrong with its list of tables. */
  async openWith(found: unknown): Promise<void> {
    try {
      await this.database.open();
      if (found !== undefined) throw found;
      for await (const _ of this.files.checkTables());
    } catch (error) {
      await this.database.close();
      const failure = indexFailure(error, this.path);
      // Of a damaged list it says that tables are missing.
      throw found === undefined || isFailure(failure, 'conflict') ? failure : found;
    }
  }

  checkFiles(): AsyncGenerator<void> {
    return this.files.checkTables();
  }

  private failed(error: unknown): Failure {
    const failure = indexFailure(error, this.path);
    if (isFailure(failure, 'corrupt')) this.onDamage(messageOf(failure.cause ?? failure));
    return failure;
  }

  get(key: string): string | undefined {
    try {
      return lookUp(this.database, key);
    } catch (error) {
      throw this.failed(error);
    }
  }

  async scan(range: IndexRange, beside?: string, take?: TakeEntries): Promise<IndexPage> {
    let snapshot: AbstractSnapshot | undefined;
    try {
      snapshot = this.database.snapshot();
      const found = beside === undefined ? undefined : lookUp(this.database, beside, snapshot);
      const iterator = this.database.iterator({
        [range.afterFrom === true ? 'gt' : 'gte']: range.from,
        [range.throughUntil === true ? 'lte' : 'lt']: range.until,
        reverse: range.reverse === true,
        limit: range.limit,
        snapshot,
        fillCache: true,
        highWaterMarkBytes: 1024 * 1024,
      });
      try {
        const entries: IndexEntry[] = [];
        const keep = (page: readonly IndexEntry[]) => {
          for (const entry of page) entries.push(entry);
        };
        const cut = await walk(iterator, range, take ?? keep);
        return { entries, cut, beside: found };
      } finally {
        await iterator.close();
      }
    } catch (error) {
      // What the taker found wrong is not the engine's failure.
      throw error instanceof Failure ? error : this.failed(error);
    } finally {
      await snapshot?.close();
    }
  }

  async apply(batch: IndexBatch): Promise<void> {
    let chained: ReturnType<Database['batch']> | undefined;
    try {
      chained = this.database.batch();
      for (const [key, value] of batch) {
        if (value === undefined) chained.del(key);
        else chained.put(key, value);
      }
      await chained.write();
    } catch (error) {
      await chained?.close();
      throw this.failed(error);
    }
  }

  async flush(): Promise<void> {
    const written = await this.files.logs();
    try {
      // Compacting any range, even an empty one, first writes the memory table to a synced file. A synced batch
      // would not do: it leaves the write-ahead log before the current one unsynced.
      await this.database.compactRange('\u007f', '\u007f\u007f');
    } catch (error) {
      throw this.failed(error);
    }
    // It does not tell of a failure, but then the log behind that table is still there.
    const left = await this.files.logs();
    if (written.some((name) => left.includes(name)))
      throw ioFailure('LevelDB did not flush its memtable', this.path);
  }

  async reopen(): Promise<void> {
    try {
      await this.database.close();
      await this.database.open();
    } catch (error) {
      throw this.failed(error);
    }
  }

  async close(): Promise<void> {
    await this.database.close();
  }
}

interface Pages {
  nextv(size: number): Promise<[string, string][]>;
}

/** Hands over the entries a page at a time; true when it ended early because of `bytesMax`. */
async function walk(iterator: Pages, range: IndexRange, take: TakeEntries): Promise<boolean> {
  const bytesMax = range.bytesMax ?? Number.POSITIVE_INFINITY;
  let bytes = 0;
  let count = 0;
  while (bytes < bytesMax && count < range.limit) {
    const page = await iterator.nextv(Math.min(pageRows, range.limit - count));
    if (page.length === 0) return false;
    for (const [key, value] of page) bytes += key.length + value.length;
    count += page.length;
    take(page);
  }
  return count < range.limit;
}
