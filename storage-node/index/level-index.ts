/** The LevelDB index, in this process or an index process: opening, verification and errors. */
import { type Disk, diskFailure, Failure, isFailure, messageOf } from '#common';
import type {
  FilesChecked,
  IndexBatch,
  IndexEntry,
  IndexPage,
  IndexRange,
  IndexStorage,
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
import { LevelFiles, type WrapFile } from './level-files.ts';
import { type EnsureProcess, RemoteEngine } from './process/remote-engine.ts';
import { bytesOfTables, tablesToCheckFirst } from './start-tables.ts';
import { unmapTables } from './unmapped-tables.ts';

export interface LevelOptions {
  readonly onDamage: (reason: string) => void;
  readonly cacheBytes: number;
  readonly writeBufferBytes: number;
  /** Tables whose Bloom filters and block indexes stay in memory. */
  readonly tablesMax?: number;
  /** By default the index is in the given folder, and LevelDB runs in this process. */
  readonly site?: IndexLocator | undefined;
  /** Frees some space, since LevelDB writes when it opens. False if there is no more to free. */
  readonly freeSpace?: () => Promise<boolean>;
  /** The store has the only replica of its data. */
  readonly isAlone?: boolean;
  /** Applies to the files that are read for their verification. */
  readonly wrapFile?: WrapFile;
}

/** Decides where the index of a store is kept, and which process runs LevelDB for it. */
export interface IndexLocator {
  /** Resolves the store's nominal index path to the actual folder. */
  locate(path: string): Promise<string>;
  /** Undefined if LevelDB runs in this process. */
  processOf(folder: string): Promise<EnsureProcess | undefined>;
  /** Wraps each call that may wait for the disk. */
  watch<T>(call: Promise<T>): Promise<T>;
}

const inPlace: IndexLocator = {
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

/** These failures say nothing about the health of the disk. */
const refusals = ['disk-full', 'disk-read-only', 'too-many-open-files'];

function ioFailure(error: unknown, path: string): Failure {
  const failure = diskFailure(error, path);
  if (refusals.includes(failure.code)) return failure;
  const options = { facts: failure.facts, cause: error };
  const message = 'I/O on the device index failed. Check the disk';
  return new Failure('unreachable', 'disk-error', message, options);
}

export function levelIndex(disk: Disk, path: string, options: LevelOptions): IndexStorage {
  const { site = inPlace, cacheBytes, writeBufferBytes, tablesMax = 1000, onDamage } = options;
  return {
    async open() {
      // Needed for a remote index too, since a worker's next index may be local.
      unmapTables();
      const folder = await site.locate(path);
      await disk.makeDirectory(folder);
      const ensureProcess = await site.processOf(folder);
      const index = new LevelIndex({
        engine: ensureProcess ? new RemoteEngine(ensureProcess) : new LocalEngine(),
        files: new LevelFiles(disk, folder, options.wrapFile),
        options: { path: folder, cacheBytes, writeBufferBytes, tablesMax, createIfMissing: true },
        site,
        isAlone: options.isAlone,
        onDamage,
        freeSpace: options.freeSpace,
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
  readonly site: IndexLocator;
  readonly onDamage: (reason: string) => void;
  readonly freeSpace: LevelOptions['freeSpace'];
  readonly isAlone: LevelOptions['isAlone'];
}

type EngineCall<T> = (engine: LevelEngine) => Promise<T>;

class LevelIndex implements IndexStore {
  readonly filterBytes: number;
  sizeBytes = 0;
  private readonly parts: LevelParts;
  /** Why the engine is unusable. The next call tries to reopen it. */
  private outage: unknown;
  private reopening: Promise<void> | undefined;
  /** The calls that wait for `reopening`, oldest first. Callers bound their number. */
  private readonly waiting: (() => void)[] = [];
  private running = 0;
  private onIdle: (() => void) | undefined;
  private isClosed = false;
  private lastLink: string | undefined;

  constructor(parts: LevelParts) {
    this.parts = parts;
    this.filterBytes = parts.options.cacheBytes / 4;
  }

  /** Fails as `corrupt` if the manifest, or a table that startup relies on, is damaged. */
  async open(): Promise<void> {
    const { engine, files, options } = this.parts;
    // Another process may be writing the index, so damage counts only once we hold its lock.
    const manifest = await files.checkManifest().catch((error: unknown) => ({ error }));
    try {
      const tables = await this.openEngine(options);
      if (manifest !== undefined) throw manifest.error;
      this.sizeBytes = bytesOfTables(tables);
      await files.checkSome(tablesToCheckFirst(tables, this.parts.isAlone));
    } catch (error) {
      await engine.close();
      const failure = indexFailure(error, options.path);
      // LevelDB reports a damaged manifest as missing tables.
      throw manifest === undefined || isFailure(failure, 'conflict') ? failure : manifest.error;
    }
  }

  /** LevelDB reports an unlistable folder as corrupt. Recheck, as a rebuild may take a day. */
  private async openEngine(options: EngineOptions): Promise<string> {
    const { engine, files, freeSpace } = this.parts;
    try {
      return await engine.open(options);
    } catch (error) {
      if (indexFailure(error, options.path).code === 'disk-full' && (await freeSpace?.())) {
        await engine.close();
        return await this.openEngine(options);
      }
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
    // Compacting any range, even an empty one, first writes the memtable to a synced file. A synced
    // batch is not enough: it leaves the previous write-ahead log unsynced.
    await this.compact('\u007f', '\u007f\u007f');
    // After a failed flush, the memtable's write-ahead log still exists.
    const left = await files.logs();
    if (written.some((name) => left.includes(name)))
      throw ioFailure('LevelDB did not flush its memtable', options.path);
  }

  async compact(from: string, until: string): Promise<void> {
    this.sizeBytes = bytesOfTables(await this.call((engine) => engine.compact(from, until)));
  }

  private async call<T>(run: EngineCall<T>): Promise<T> {
    try {
      const isOpen = this.outage === undefined && this.reopening === undefined;
      return await (isOpen ? this.start(run) : this.startWhenReopened(run));
    } catch (error) {
      throw this.failed(error);
    }
  }

  private async start<T>(run: EngineCall<T>): Promise<T> {
    if (this.outage !== undefined) throw this.outage;
    this.running += 1;
    try {
      return await this.parts.site.watch(run(this.parts.engine));
    } catch (error) {
      if (codeOf(error) === processEnded) this.beginReopening();
      throw error;
    } finally {
      if (--this.running === 0) this.onIdle?.();
    }
  }

  private startWhenReopened<T>(run: EngineCall<T>): Promise<T> {
    this.beginReopening();
    return new Promise((resolve) => this.waiting.push(() => resolve(this.start(run))));
  }

  private beginReopening(): void {
    // A failure to reopen becomes the outage, which the waiting calls report.
    void this.parts.site.watch(Promise.allSettled([this.reopen()]));
  }

  private failed(error: unknown): Failure {
    // A failure thrown by a scan's `take` is not the engine's.
    if (error instanceof Failure) return error;
    const failure = indexFailure(error, this.parts.options.path);
    if (isFailure(failure, 'corrupt')) this.parts.onDamage(messageOf(failure.cause ?? failure));
    return failure;
  }

  reopen(): Promise<void> {
    this.reopening ??= this.restartEngine().finally(() => {
      this.reopening = undefined;
      // The calls start without an await between them, since a scan must take its snapshot before
      // any later batch is applied.
      for (const start of this.waiting.splice(0)) start();
    });
    return this.reopening;
  }

  private async restartEngine(): Promise<void> {
    if (this.isClosed) return;
    const { engine, options } = this.parts;
    // Closing the engine would abort the scans in flight.
    if (this.running > 0)
      await new Promise<void>((resolve) => {
        this.onIdle = resolve;
      });
    try {
      await engine.close();
      await this.openEngine({ ...options, createIfMissing: false });
      // The index must never regress, but a failing disk may have dropped unsynced batches.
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
    // A failure to reopen has already been reported to the waiting calls.
    await Promise.allSettled([this.reopening]);
    await this.parts.engine.close();
  }
}
