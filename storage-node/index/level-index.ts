/** The index in LevelDB, which runs in this process or in an index process: opening, verification and errors. */
import { type Disk, diskFailure, Failure, isFailure, messageOf } from '#common';
import type {
  FilesChecked,
  IndexBatch,
  IndexEntry,
  IndexPage,
  IndexPlace,
  IndexRange,
  IndexStore,
  TakeEntries,
} from './index-store.ts';
import { isChainKey } from './keys.ts';
import {
  codeOf,
  type EngineOptions,
  type LevelEngine,
  LocalEngine,
  processEnded,
} from './level-engine.ts';
import { LevelFiles } from './level-files.ts';
import { type EnsureProcess, RemoteEngine } from './process/remote-engine.ts';
import { tablesToCheckFirst } from './start-tables.ts';
import { unmapTables } from './unmapped-tables.ts';

export interface LevelOptions {
  /** The engine met something that cannot be right. */
  readonly onDamage: (reason: string) => void;
  readonly cacheBytes: number;
  readonly writeBufferBytes: number;
  /** Tables whose Bloom filters and block indexes stay in memory. */
  readonly tablesMax?: number;
  /** Without one, the index is in the given folder and LevelDB runs in this process. */
  readonly site?: IndexSite | undefined;
}

/** Decides where the index of a store is kept, and which process runs LevelDB for it. */
export interface IndexSite {
  /** The folder that holds the index which the store knows as `path`. */
  locate(path: string): Promise<string>;
  /** Undefined if LevelDB runs in this process. */
  processOf(folder: string): Promise<EnsureProcess | undefined>;
  /** Is told of each call that may wait for the disk. */
  watch<T>(call: Promise<T>): Promise<T>;
}

const inPlace: IndexSite = {
  locate: async (path) => path,
  processOf: async () => undefined,
  watch: (call) => call,
};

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
    case processEnded:
      return new Failure(
        'unreachable',
        'disk-error',
        `${messageOf(error)}. Check the disk, and the kernel's log for memory shortage`,
        options,
      );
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
  const { site = inPlace, cacheBytes, writeBufferBytes, tablesMax = 1000, onDamage } = options;
  return {
    async open() {
      // Also for an index in another process, since a worker's next one may be in this.
      unmapTables();
      const folder = await site.locate(path);
      await disk.makeDirectory(folder);
      const ensureProcess = await site.processOf(folder);
      const index = new LevelIndex({
        engine: ensureProcess ? new RemoteEngine(ensureProcess) : new LocalEngine(),
        files: new LevelFiles(disk, folder),
        options: { path: folder, cacheBytes, writeBufferBytes, tablesMax, createIfMissing: true },
        site,
        onDamage,
      });
      await index.open();
      return index;
    },
    wipe: async () => disk.removeTree(await site.locate(path)),
  };
}

interface LevelParts {
  readonly engine: LevelEngine;
  readonly files: LevelFiles;
  readonly options: EngineOptions;
  readonly site: IndexSite;
  readonly onDamage: (reason: string) => void;
}

class LevelIndex implements IndexStore {
  readonly filterBytes: number;
  private readonly parts: LevelParts;
  /** Why no call may reach the engine until it has been opened again. */
  private outage: unknown;
  private reopening: Promise<void> | undefined;
  private isClosed = false;
  /** The link of the last batch that was applied. */
  private lastLink: string | undefined;

  constructor(parts: LevelParts) {
    this.parts = parts;
    this.filterBytes = parts.options.cacheBytes / 4;
  }

  /** Fails as `corrupt` if the manifest or a table that the store needs for its start is damaged. */
  async open(): Promise<void> {
    const { engine, files, options } = this.parts;
    // Another process may be writing the index, so damage counts only once we hold its lock.
    const manifest = await files.checkManifest().catch((error: unknown) => ({ error }));
    try {
      const tables = await this.openEngine(options);
      if (manifest !== undefined) throw manifest.error;
      await files.checkSome(tablesToCheckFirst(tables));
    } catch (error) {
      await engine.close();
      const failure = indexFailure(error, options.path);
      // Of a damaged manifest LevelDB says that tables are missing.
      throw manifest === undefined || isFailure(failure, 'conflict') ? failure : manifest.error;
    }
  }

  /** LevelDB takes a folder that it cannot list for one whose tables are missing, and a rebuild may take a day. */
  private async openEngine(options: EngineOptions): Promise<string> {
    const { engine, files } = this.parts;
    try {
      return await engine.open(options);
    } catch (error) {
      if (codeOf(error) !== 'LEVEL_CORRUPTION') throw error;
      await engine.close();
      await files.logs();
      return await engine.open(options);
    }
  }

  checkFiles(): AsyncGenerator<FilesChecked> {
    return this.parts.files.checkTables();
  }

  whenGathered(send: () => void): void {
    setImmediate(send);
  }

  lookUp(keys: readonly string[]): Promise<readonly (string | undefined)[]> {
    return this.call((engine) => engine.lookUp(keys));
  }

  async scan(range: IndexRange, beside?: string, take?: TakeEntries): Promise<IndexPage> {
    const entries: IndexEntry[] = [];
    const keep = (page: readonly IndexEntry[]) => {
      for (const entry of page) entries.push(entry);
    };
    const end = await this.call((engine) => engine.scan(range, beside, take ?? keep));
    return { entries, ...end };
  }

  async apply(batch: IndexBatch): Promise<void> {
    await this.call((engine) => engine.apply(batch));
    for (const [key, value] of batch)
      if (value !== undefined && isChainKey(key)) this.lastLink = key;
  }

  async flush(): Promise<void> {
    const { files, options } = this.parts;
    const written = await files.logs();
    await this.call((engine) => engine.flush());
    // After a failure, the log behind that memtable is still there.
    const left = await files.logs();
    if (written.some((name) => left.includes(name)))
      throw ioFailure('LevelDB did not flush its memtable', options.path);
  }

  private async call<T>(run: (engine: LevelEngine) => Promise<T>): Promise<T> {
    const { engine, site } = this.parts;
    try {
      if (this.outage !== undefined) throw this.outage;
      return await site.watch(run(engine));
    } catch (error) {
      if (codeOf(error) === processEnded) this.outage = error;
      // Its failure becomes the outage, which the next call reports.
      if (this.outage !== undefined) this.reopen().catch(() => {});
      throw this.failed(error);
    }
  }

  private failed(error: unknown): Failure {
    // What the taker of a scan found wrong is not the engine's failure.
    if (error instanceof Failure) return error;
    const failure = indexFailure(error, this.parts.options.path);
    if (isFailure(failure, 'corrupt')) this.parts.onDamage(messageOf(failure.cause ?? failure));
    return failure;
  }

  reopen(): Promise<void> {
    this.reopening ??= this.restartEngine().finally(() => {
      this.reopening = undefined;
    });
    return this.reopening;
  }

  private async restartEngine(): Promise<void> {
    if (this.isClosed) return;
    const { engine, options } = this.parts;
    this.outage ??= ioFailure('LevelDB is being opened again', options.path);
    try {
      await engine.close();
      await this.openEngine({ ...options, createIfMissing: false });
      // Invariant: the index never goes back. A failing disk may have dropped batches that were not synced.
      if (this.lastLink !== undefined && (await engine.lookUp([this.lastLink]))[0] === undefined)
        throw Object.assign(new Error('recent batches were lost'), { code: 'LEVEL_CORRUPTION' });
      this.outage = undefined;
    } catch (error) {
      this.outage = this.failed(error);
      throw this.outage;
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    // Its caller has received its failure.
    await Promise.allSettled([this.reopening]);
    await this.parts.engine.close();
  }
}
