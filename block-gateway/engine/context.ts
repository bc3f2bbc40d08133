/** The dependencies that all parts of the volume engine share. */

import type { Clock, Gate, Logger, MemoryBudget, WorkObservers } from '#common';
import type { Blobs, ReferenceClock, Tables } from '#quorum';
import type { BlockGatewaySettings } from '../settings.ts';
import type { KeyStore } from './ciphers.ts';
import type { ClusterTraits } from './cluster-traits.ts';
import type { OpenMarkers } from './head/open-markers.ts';
import type { OldLogs } from './log/old-logs.ts';
import type { BlockCache } from './reading/block-cache.ts';
import type { BlockFetcher } from './reading/block-fetcher.ts';
import type { BufferPool } from './segments/buffers.ts';
import type { Compress } from './segments/compression.ts';
import type { CacheIds } from './segments/segments.ts';
import type { SharedSegments } from './segments/shared-segments.ts';
import type { StoreSpace } from './segments/store-space.ts';

export interface EngineContext {
  readonly tables: Tables;
  readonly blobs: Blobs;
  readonly cluster: ClusterTraits;
  readonly clock: Clock;
  readonly referenceClock: ReferenceClock;
  readonly settings: BlockGatewaySettings;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly memoryBudget: MemoryBudget;
  readonly buffers: BufferPool;
  readonly storeSpace: StoreSpace;
  readonly cache: BlockCache;
  readonly cacheIds: CacheIds;
  readonly fetcher: BlockFetcher;
  /** Limits boot prefetch to one volume at a time. */
  readonly boots: Gate;
  /** Limits the volumes whose cleaners move data at one time. */
  readonly batches: Gate;
  readonly oldLogs: OldLogs;
  readonly openMarkers: Pick<OpenMarkers, 'volumes' | 'add' | 'remove'>;
  readonly sharedSegments: SharedSegments;
  readonly keys: KeyStore;
  readonly compress: Compress;
  /** The limit on a volume's map. Volumes below 1 TiB have the limit of one TiB. */
  readonly extentsPerTib: number;
  /** This gateway's name in head rows. */
  readonly gateway: string;
}

/** Concurrent segment uploads. Recovery relies on this limit, so it is part of the format. */
export const uploadWindow = 4;

/** Checked just before a queued write is applied. */
export type Cancellation = Pick<AbortSignal, 'throwIfAborted'>;
