/**
 * Calls into LevelDB. Values are text, because strings cross the binding at half the cost of
 * buffers. The index process loads this file, so it has few imports.
 */
import { ClassicLevel } from 'classic-level';
import { Level } from 'level';
import type { IndexPage, IndexRange, TakeEntries } from './index-store.ts';
import { countUnfreed } from './unfreed-memory.ts';
import { unmapTables } from './unmapped-tables.ts';

export interface EngineOptions {
  readonly path: string;
  readonly cacheBytes: number;
  readonly writeBufferBytes: number;
  readonly tablesMax: number;
  readonly createIfMissing: boolean;
}

export type Changes = Iterable<readonly [key: string, value: string | undefined]>;

export type ScanEnd = Omit<IndexPage, 'entries'>;

/** Throws LevelDB's own errors. See `codeOf`. */
export interface LevelEngine {
  /** Returns LevelDB's description of its tables. */
  open(options: EngineOptions): Promise<string>;
  lookUp(keys: readonly string[]): Promise<readonly (string | undefined)[]>;
  /** Reads a snapshot that excludes batches passed to `apply` after this call. */
  scan(range: IndexRange, beside: string | undefined, take: TakeEntries): Promise<ScanEnd>;
  apply(changes: Changes): Promise<void>;
  /**
   * Writes the memtable to a synced table, compacts the range, and describes the tables. It does
   * not report a failure.
   */
  compact(from: string, until: string): Promise<string>;
  close(): Promise<void>;
}

/** The error code for an index process that has exited. It does not imply corruption. */
export const processEnded = 'INDEX_PROCESS_ENDED';

export function codeOf(error: unknown): string | undefined {
  for (let at = error, depth = 0; at instanceof Error && depth < 8; at = at.cause, depth++) {
    if ('code' in at && typeof at.code === 'string' && at.code !== 'LEVEL_DATABASE_NOT_OPEN')
      return at.code;
  }
  return undefined;
}

/** A listing of 1,000 rows reads a few more, which should not take a second call. */
const pageRows = 1024;
const releasedRowsMin = 32;
/** The memory that the binding reserves for each possible entry of a page. */
const entryBytes = 64;
/** Twice the default, which halves the memory for the block index of each table. */
const blockBytes = 8192;

export class LocalEngine implements LevelEngine {
  private opened: ClassicLevel<string, string> | undefined;

  private get database(): ClassicLevel<string, string> {
    if (this.opened === undefined) throw new Error('The index is not open');
    return this.opened;
  }

  async open({ path, createIfMissing, ...sizes }: EngineOptions): Promise<string> {
    unmapTables();
    const database = new Level<string, string>(path, {
      keyEncoding: 'utf8',
      valueEncoding: 'utf8',
      cacheSize: sizes.cacheBytes,
      writeBufferSize: sizes.writeBufferBytes,
      maxOpenFiles: sizes.tablesMax,
      blockSize: blockBytes,
      createIfMissing,
    });
    // Outside browsers, `level` resolves to `classic-level`.
    if (!(database instanceof ClassicLevel)) throw new Error('The index is not LevelDB');
    await database.open();
    this.opened = database;
    return database.getProperty('leveldb.sstables');
  }

  async lookUp(keys: readonly string[]): Promise<(string | undefined)[]> {
    return await this.database.getMany(keys as string[]);
  }

  /** Blocks on disk reads, so only a process that serves no clients may call it. */
  lookUpNow(key: string): string | undefined {
    // The key buffer of `getSync` grows only when it is exactly full. A multi-byte character that
    // does not fit leaves bytes free, and the key would be silently truncated.
    if (Buffer.byteLength(key) === key.length) return this.database.getSync(key);
    return this.database.getSync<Buffer, string>(Buffer.from(key), { keyEncoding: 'buffer' });
  }

  async scan(range: IndexRange, beside: string | undefined, take: TakeEntries): Promise<ScanEnd> {
    const { database } = this;
    // An iterator alone takes a snapshot of its own, at less cost.
    const snapshot = beside === undefined ? undefined : database.snapshot();
    try {
      const iterator = database.iterator({
        [range.afterFrom === true ? 'gt' : 'gte']: range.from,
        [range.throughUntil === true ? 'lte' : 'lt']: range.until,
        reverse: range.reverse === true,
        snapshot,
        values: range.keysOnly !== true,
        fillCache: range.keysOnly !== true,
        highWaterMarkBytes: 1024 * 1024,
      });
      const [cut, value] = await Promise.all([
        walk(iterator, range, take).finally(() => iterator.close()),
        beside === undefined ? undefined : database.get(beside, { snapshot }),
      ]);
      return { cut, beside: value };
    } finally {
      await snapshot?.close();
    }
  }

  async apply(changes: Changes): Promise<void> {
    const chained = this.database.batch();
    try {
      for (const [key, value] of changes) {
        if (value === undefined) chained.del(key);
        else chained.put(key, value);
      }
      await chained.write();
    } catch (error) {
      await chained.close();
      throw error;
    }
  }

  async compact(from: string, until: string): Promise<string> {
    await this.database.compactRange(from, until);
    return this.database.getProperty('leveldb.sstables');
  }

  async close(): Promise<void> {
    await this.opened?.close();
  }
}

interface Pages {
  nextv(size: number): Promise<[string, string][]>;
}

/** Passes the entries to `take` in pages. True if it ended early because of `bytesMax`. */
async function walk(iterator: Pages, range: IndexRange, take: TakeEntries): Promise<boolean> {
  const bytesMax = range.bytesMax ?? Number.POSITIVE_INFINITY;
  const reservedBytes = entryBytes * Math.min(pageRows, range.limit);
  let [bytes, count, pageBytes] = [0, 0, 0];
  while (bytes < bytesMax && count < range.limit) {
    const page = await iterator.nextv(Math.min(pageRows, range.limit - count));
    if (page.length === 0) {
      countUnfreed(reservedBytes + pageBytes);
      return false;
    }
    if (range.keysOnly === true) for (const entry of page) entry[1] = '';
    pageBytes = 0;
    for (const [key, value] of page) pageBytes += key.length + value.length;
    bytes += pageBytes;
    count += page.length;
    take(page);
  }
  // The binding retains the last page, so a large one is replaced by a page of one entry.
  if (count >= releasedRowsMin) await iterator.nextv(1);
  countUnfreed(reservedBytes + (count >= releasedRowsMin ? 0 : pageBytes));
  return count < range.limit;
}
