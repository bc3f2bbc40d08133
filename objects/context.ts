/** Shared dependencies of the object service. */

import type { Clock, Locks, Logger, MemoryBudget, Random, WorkObservers } from '#common';
import type { RunningMd5 } from '#common/crypto/md5';
import type { Blobs, ReferenceClock, Tables } from '#quorum';
import type { ChangedContainers } from './accounts/changed-containers.ts';
import type { CodingPolicies } from './blobs/coding-policies.ts';
import type { DeletionQueue } from './blobs/deletion-queue.ts';
import type { ReadLeases } from './blobs/read-leases.ts';
import type { SpareBodyMemory } from './blobs/spare-body-memory.ts';
import type { FrameReader } from './compression/frame-reader.ts';
import type { ContainerCache } from './containers/container-cache.ts';
import type { Container, Holdings } from './containers/container-service.ts';
import type { SoleCoordinator } from './containers/sole-coordinator.ts';
import type { ObjectEncryption } from './encryption/object-encryption.ts';
import type { CacheInvalidations } from './epochs/cache-invalidations.ts';
import type { ContainerFences } from './epochs/container-fences.ts';
import type { ListingQueue } from './listing-queue.ts';
import type { DeleteOptions, DeleteOutcome, ObjectRef } from './object-service.ts';
import type { RecodeQueue } from './recoding/recode-queue.ts';
import type { RegionHooks } from './regions/region-hooks.ts';
import type { ObjectSettings } from './settings.ts';
import type { ShardMaps } from './shards/shard-maps.ts';
import type { UnfinishedChanges } from './versions/unfinished-changes.ts';
import type { Headroom } from './walker/headroom.ts';

export interface ObjectContext {
  readonly tables: Tables;
  readonly blobs: Blobs;
  readonly clock: Clock;
  readonly referenceClock: ReferenceClock;
  /** Changes whenever the loss of rows is accepted (`blobs/DESIGN.md`). */
  readonly lossEpoch: () => number;
  /** True until the restore of the cloud is reviewed: a backup's expiry times may be outdated. */
  readonly holdsExpiry?: () => boolean;
  /** Whether every machine reads compressed blobs. If absent, no compressed blob is written. */
  readonly allReadCompressed?: () => boolean;
  /** Whether every machine removes `privateObjectsField`. If not, no new bucket gets the field. */
  readonly allNotePublicAcls?: () => boolean;
  readonly startMd5?: () => RunningMd5;
  readonly frames: FrameReader;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly memoryBudget: MemoryBudget;
  readonly settings: ObjectSettings;
  readonly cache: ContainerCache;
  readonly changed: ChangedContainers;
  /** A `RecentHoldings`. */
  readonly holdings: { of(context: ObjectContext, container: Container): Promise<Holdings> };
  readonly shardMaps: ShardMaps;
  readonly garbage: DeletionQueue;
  readonly reads: ReadLeases;
  readonly coding: CodingPolicies;
  readonly recodes: RecodeQueue;
  readonly headroom: Headroom;
  readonly unfinished: UnfinishedChanges;
  readonly locks: Locks;
  /** A `DeletionGroups`. */
  readonly deletions: {
    delete(context: ObjectContext, ref: ObjectRef, options: DeleteOptions): Promise<DeleteOutcome>;
  };
  readonly listings: ListingQueue;
  readonly regions: RegionHooks;
  /** The budget of `spareBodyBytes`, shared between accounts. */
  readonly spareBodyMemory: SpareBodyMemory;
  readonly encryption: ObjectEncryption;
  /**
   * A random ID that is the same in all workers. It distinguishes this process's claims from
   * others.
   */
  readonly processId: string;
  readonly sole: SoleCoordinator;
  readonly fences: ContainerFences;
  readonly invalidations: CacheInvalidations;
}
