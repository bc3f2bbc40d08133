/** Opens volumes, which share the gateway's buffers, read cache and write-log files. */
import type { Blobs, Tables } from '#cluster';
import { type Clock, type Disk, Failure, Gate, type KeptMemory, type Logger } from '#common';
import type { BlockGatewaySettings } from '../settings.ts';
import { type KeyStore, noKeyStore } from './ciphers.ts';
import type { EngineContext } from './context.ts';
import { type ClusterTraits, singleMachine } from './head/durability.ts';
import { OpenMarkers } from './head/open-markers.ts';
import { LogFiles } from './log/log-files.ts';
import { batchBytes } from './log/log-format.ts';
import type { OpenGuard } from './log/recovery.ts';
import { BlockCache } from './reading/block-cache.ts';
import { BlockFetcher } from './reading/block-fetcher.ts';
import { BufferPool } from './segments/buffers.ts';
import { type Compress, zstd } from './segments/compression.ts';
import { CacheIds } from './segments/segments.ts';
import { SharedSegments } from './segments/shared-segments.ts';
import { StoreSpace } from './segments/store-space.ts';
import { pageBytes, pieceBytesOf, sectorBytes } from './units.ts';
import { Volume } from './volume.ts';

export interface EngineOptions {
  readonly tables: Tables;
  readonly blobs: Blobs;
  /** One machine by default. */
  readonly cluster?: ClusterTraits;
  readonly disk: Disk;
  /** The write-log folder, private to this gateway. */
  readonly folder: string;
  /** Shared memory. Without it, unflushed writes are lost when the process dies. */
  readonly memory?: KeptMemory | undefined;
  readonly clock: Clock;
  readonly settings: BlockGatewaySettings;
  readonly log: Logger;
  /** Needed for encrypted volumes only. */
  readonly keys?: KeyStore;
  /** The host's memory. Segment buffers take at most an eighth of it. */
  readonly memoryBytes?: number | undefined;
  /** Compresses data that garbage collection moves. The default is zstd in the thread pool. */
  readonly compress?: Compress;
  /** This gateway's name in head rows; stable across restarts. */
  readonly gateway: string;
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
  open(volumeId: string, mayOpen?: OpenGuard): Promise<Volume>;
  /** Close the volumes first. */
  close(): Promise<void>;
}

const buffersMin = 8;

export async function createEngine(options: EngineOptions): Promise<Engine> {
  const { settings, blobs, disk, folder, log } = options;
  checkSettings(settings);
  const cache = new BlockCache(settings.cacheBytes);
  const logFiles = await LogFiles.open({
    disk,
    folder,
    fileBytes: settings.logFileBytes,
    filesMax: settings.logFilesMax,
    log,
  });
  const sharedSegments = new SharedSegments({
    memory: options.memory,
    segmentBytes: settings.segmentBytes,
    draftBytes: pieceBytesOf(settings),
    log,
  });
  const context: EngineContext = {
    tables: options.tables,
    blobs,
    cluster: options.cluster ?? singleMachine,
    clock: options.clock,
    settings,
    log,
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
    fetcher: new BlockFetcher({ blobs, cache, readsMax: settings.storeReadsMax }),
    logFiles,
    openMarkers: await OpenMarkers.open({ disk, folder, log }),
    sharedSegments,
    keys: options.keys ?? noKeyStore,
    compress: options.compress ?? zstd,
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
    open: (volumeId, mayOpen) => Volume.open(context, volumeId, mayOpen),
    close: () => {
      context.buffers.close();
      sharedSegments.close();
      return logFiles.close();
    },
  };
}

function buffersMaxOf({ settings, memoryBytes = Number.POSITIVE_INFINITY }: EngineOptions): number {
  const affordable = Math.floor(memoryBytes / 8 / settings.segmentBytes);
  return Math.min(settings.segmentBuffersMax, Math.max(affordable, buffersMin));
}

/** Checks the constraints that a single setting's range cannot express. */
function checkSettings(settings: BlockGatewaySettings): void {
  const { segmentBytes, logFileBytes } = settings;
  if (segmentBytes % sectorBytes !== 0 || logFileBytes % pageBytes !== 0) {
    const message =
      'gateway.segmentBytes must be a multiple of 512, and gateway.logFileBytes of 4096';
    throw new Failure('invalid', 'bad-settings', message, {
      facts: { segmentBytes, logFileBytes },
    });
  }
  if (logFileBytes >= batchBytes(1, segmentBytes)) return;
  const message = 'A segment does not fit in a write-log file. Raise gateway.logFileBytes';
  throw new Failure('invalid', 'bad-settings', message, { facts: { segmentBytes, logFileBytes } });
}
