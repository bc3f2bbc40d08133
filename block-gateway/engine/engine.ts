/** Opens volumes, which share the gateway's buffers and read cache. */

import {
  type Clock,
  type Disk,
  Gate,
  type KeptMemory,
  type Logger,
  type MemoryBudget,
  type WorkObservers,
} from '#common';
import { type Blobs, ReferenceClock, type Tables } from '#quorum';
import type { BlockGatewaySettings } from '../settings.ts';
import { checkGatewaySettings } from '../settings.ts';
import { type KeyStore, noKeyStore } from './ciphers.ts';
import { extentsPerTib } from './cleaning/policy.ts';
import { type ClusterTraits, singleMachine } from './cluster-traits.ts';
import type { EngineContext } from './context.ts';
import { OpenMarkers } from './head/open-markers.ts';
import { OldLogs } from './log/old-logs.ts';
import type { OpenGuard, OpenOptions } from './log/open-options.ts';
import { BlockCache } from './reading/block-cache.ts';
import { BlockFetcher } from './reading/block-fetcher.ts';
import { nearBytesMax } from './reading/read-ahead.ts';
import { BufferPool } from './segments/buffers.ts';
import { type Compress, zstd } from './segments/compression.ts';
import { CacheIds } from './segments/segments.ts';
import { SharedSegments, type ThreadNumber } from './segments/shared-segments.ts';
import { StoreSpace } from './segments/store-space.ts';
import { pieceBytesOf } from './units.ts';
import { Volume } from './volume.ts';

export interface EngineOptions {
  readonly tables: Tables;
  readonly blobs: Blobs;
  /** One machine by default. */
  readonly cluster?: ClusterTraits;
  readonly disk: Disk;
  /** Private to this gateway. */
  readonly folder: string;
  /** Shared memory. If absent, unflushed writes are lost when the process dies. */
  readonly memory?: KeptMemory | undefined;
  readonly clock: Clock;
  readonly settings: BlockGatewaySettings;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly memoryBudget: MemoryBudget;
  /** Needed for encrypted volumes only. */
  readonly keys?: KeyStore;
  /** The host's memory. Segment buffers take at most an eighth of it. */
  readonly memoryBytes?: number | undefined;
  /** Compresses data that the cleaner moves. The default is zstd in the thread pool. */
  readonly compress?: Compress;
  /** This gateway's name in head rows; stable across restarts. */
  readonly gateway: string;
  /** Set if the process has several workers, which share `memory`. */
  readonly thread?: ThreadNumber | undefined;
}

/** The volumes that were open in a process whose shared memory was deleted. */
export interface LostWrites {
  readonly foundUs: number;
  readonly volumes: readonly string[];
}

export interface Engine {
  readonly context: EngineContext;
  readonly lostWrites: LostWrites | undefined;
  /** Takes the volume over from any gateway that has it open, unless `mayOpen` throws. */
  open(volumeId: string, mayOpen?: OpenGuard, how?: OpenOptions): Promise<Volume>;
  /** The number of threads that the process's memory limits can be divided among. */
  readonly threadsMax: number;
  /** Whether shared memory has room for all buffers, so that no thread can run out. */
  fitsSharedMemory(): boolean;
  /** Limits the buffers and the cache to this share of the process's limits. */
  resize(share: number): void;
  /** Close the volumes first. */
  close(): Promise<void>;
}

const buffersMin = 8;
/** Prefetched data is kept for this many streams that read ahead at once. */
const prefetchedWindows = 4;
/** Half of the aligned pool, which direct writes need too. */
const longReadBytesMax = 128 * 1024 * 1024;
/** Each batch of the cleaner holds a segment's worth of memory. */
const batchesAtOnce = 2;
/** Covers the entries of each buffer, and each thread's draft. */
const recordOverhead = 1.1;

/** The gateway's files, which belong to the main thread. */
export type GatewayFiles = Pick<EngineContext, 'oldLogs' | 'openMarkers'>;

export async function createEngine(options: EngineOptions): Promise<Engine> {
  const { settings, disk, folder, log } = options;
  checkGatewaySettings(settings);
  await disk.makeDirectory(folder);
  // A killed process may have created a marker without syncing its directory entry.
  await disk.syncDirectory(folder);
  return engineWith(options, {
    oldLogs: await OldLogs.open({ disk, folder, log }),
    openMarkers: await OpenMarkers.open({ disk, folder, log }),
  });
}

export function engineWith(
  options: Omit<EngineOptions, 'disk' | 'folder'>,
  { oldLogs, openMarkers }: GatewayFiles,
): Engine {
  const { settings, blobs, log, observers, memoryBudget } = options;
  const cache = new BlockCache(settings.cacheBytes);
  const sharedSegments = new SharedSegments({
    memory: options.memory,
    thread: options.thread,
    segmentBytes: settings.segmentBytes,
    draftBytes: pieceBytesOf(settings),
    log,
  });
  const context: EngineContext = {
    referenceClock: new ReferenceClock(options.clock),
    tables: options.tables,
    blobs,
    cluster: options.cluster ?? singleMachine,
    clock: options.clock,
    settings,
    log,
    observers,
    memoryBudget,
    gateway: options.gateway,
    buffers: new BufferPool({
      memory: sharedSegments,
      bufferBytes: settings.segmentBytes,
      buffersMax: buffersMaxOf(options),
      retainedMax: settings.segmentBuffersKept,
      idleMs: settings.segmentBuffersIdleMs,
      clock: options.clock,
    }),
    storeSpace: new StoreSpace(options.clock, settings.retryMsMax),
    cache,
    cacheIds: new CacheIds(),
    boots: new Gate({
      name: 'boot-sets',
      inFlightMax: 1,
      waitingMax: settings.openVolumesMax,
    }),
    batches: new Gate({
      name: 'volume-cleaning',
      inFlightMax: batchesAtOnce,
      waitingMax: Number.MAX_SAFE_INTEGER,
    }),
    fetcher: new BlockFetcher({
      blobs,
      cache,
      readsMax: settings.storeReadsMax,
      clock: options.clock,
      prefetchedBytesMax: prefetchedWindows * Math.min(nearBytesMax, settings.readAheadBytes),
      longReadBytesMax: Math.min(longReadBytesMax, prefetchedWindows * settings.readAheadBytes),
    }),
    oldLogs,
    openMarkers,
    sharedSegments,
    keys: options.keys ?? noKeyStore,
    compress: options.compress ?? zstd,
    extentsPerTib,
  };
  const volumes = options.memory?.wasLost === true ? context.openMarkers.volumes : [];
  for (const volumeId of volumes)
    log.error(
      { volumeId },
      "the shared memory of the previous process was deleted, so this volume has lost its unflushed writes; restart its client and check the volume's file system",
    );
  return {
    context,
    lostWrites: volumes.length === 0 ? undefined : { foundUs: options.clock.nowUs(), volumes },
    open: (...call) => Volume.open(context, ...call),
    threadsMax: Math.max(1, Math.floor(buffersMaxOf(options) / buffersMin)),
    fitsSharedMemory: () =>
      (options.memory?.freeBytes() ?? 0) >=
      (buffersMaxOf(options) - context.buffers.allocated) * settings.segmentBytes * recordOverhead,
    resize: (share) => {
      context.buffers.resize(share);
      cache.resize(share * settings.cacheBytes);
    },
    close: async () => {
      context.buffers.close();
      sharedSegments.close();
    },
  };
}

function buffersMaxOf({
  settings,
  memoryBytes = Number.POSITIVE_INFINITY,
}: Pick<EngineOptions, 'settings' | 'memoryBytes'>): number {
  const affordable = Math.floor(memoryBytes / 8 / settings.segmentBytes);
  return Math.min(settings.segmentBuffersMax, Math.max(affordable, buffersMin));
}
