/** Assembles the cluster client: tables and blobs over the devices of a ring. */

import type { Clock, Logger, MemoryBudget, Metrics, Random, ThreadCalls } from '#common';
import type { SlowCalls } from '#common/work/slow-calls';
import type { DeviceService, Row, RowOwnerService, Version } from '#wire';
import { ReplicatedBlobs } from './blobs/replicated-blobs.ts';
import type { Blobs } from './blobs.ts';
import { Core } from './core.ts';
import { ErasureBlobs } from './erasure/erasure-blobs.ts';
import { FragmentLocator } from './erasure/fragment-locator.ts';
import { type FragmentPlacementOf, fragmentPlacementOfRing } from './erasure/fragment-owners.ts';
import { PolicyBlobs } from './erasure/policy-blobs.ts';
import type { OpenFeed } from './feed/change-feed.ts';
import type { FormerHashes } from './former-hashes.ts';
import { HybridClock } from './hybrid-clock.ts';
import { KeyHasher } from './key-hash.ts';
import type { Placement } from './placement.ts';
import { withoutRemovedVotes } from './removed-devices.ts';
import { type RingLike, ringPlacement } from './ring-placement.ts';
import { ReplicatedTables } from './rows/replicated-tables.ts';
import type { ClusterSettings } from './settings.ts';
import { movedCoordinator } from './spread/moved-mark.ts';
import type { RowRef, Tables } from './tables.ts';
import type { PingWorkers } from './threads/local-timeout.ts';
import { TimerWheel } from './timer-wheel.ts';

export interface ClusterParts {
  readonly ring: RingLike | Placement;
  /** The placement of erasure-coded fragments. By default it follows from the ring's devices. */
  readonly placeFragments?: FragmentPlacementOf;
  /** By device ID. */
  readonly devices: ReadonlyMap<number, DeviceService>;
  /** The cluster's secret, 16 bytes or more. */
  readonly salt: Buffer;
  readonly formerHashes?: FormerHashes | undefined;
  /** An ID of 32 bits, unique to each process and each restart. Choose it at random. */
  readonly coordinator: number;
  /** The device slice of new blobs; 0 by default. */
  readonly blobSlice?: () => number;
  /** Set if the process has several workers, each of which has a client. */
  readonly threads?: ThreadCalls | undefined;
  /** Keeps the load of this process from counting against its devices. */
  readonly pingWorkers?: PingWorkers | undefined;
  readonly slowCalls?: SlowCalls | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly settings: ClusterSettings;
  readonly log: Logger;
  readonly memoryBudget: MemoryBudget;
  readonly metrics: Metrics;
}

export interface DeviceHealth {
  readonly device: number;
  /** `aside`: suspended after consecutive failures. */
  readonly state: 'ok' | 'aside';
  readonly inFlight: number;
  readonly lastError: unknown;
}

export interface ClusterHealth {
  readonly devices: readonly DeviceHealth[];
  readonly repairsPending: number;
}

export interface Cluster {
  readonly tables: Tables;
  /** For the device server: runs the writes that other machines hand to this one. */
  readonly rowOwner: RowOwnerService;
  readonly blobs: Blobs;
  readonly openFeed: OpenFeed;
  health(): ClusterHealth;
  /**
   * Rewrites a row under a new version, using `held` (with its body) if that is the newest. Needed
   * when a primary rejects repair because of a promise whose accept never arrived. The new
   * version is higher than `above`, which is that promise.
   */
  renew(ref: RowRef & { readonly above?: Version }, held: Row): Promise<void>;
  /**
   * Switches to another ring. Of two consecutive rings, one must be a `JointRing` unless no replica
   * moves. Resolves when all operations that started under earlier rings have ended.
   */
  follow(ring: RingLike | Placement, devices: ReadonlyMap<number, DeviceService>): Promise<void>;
  /** Stops background work. Calls in flight continue, and the devices stay open. */
  close(): Promise<void>;
}

export function createCluster(parts: ClusterParts): Cluster {
  const wheel = new TimerWheel(parts.clock);
  const core = new Core({
    placement: placementOf(parts.ring),
    devices: withoutRemovedVotes(parts.ring, parts.devices),
    hasher: new KeyHasher(parts.salt, parts.formerHashes),
    // The highest coordinator ID is reserved for the markers of moved rows.
    versions: new HybridClock(parts.clock, Math.min(parts.coordinator, movedCoordinator - 1)),
    blobSlice: parts.blobSlice ?? (() => 0),
    pingWorkers: parts.pingWorkers,
    slowCalls: parts.slowCalls,
    wheel,
    clock: parts.clock,
    random: parts.random,
    settings: parts.settings,
    log: parts.log.child({ room: 'cluster' }),
    memoryBudget: parts.memoryBudget,
    metrics: parts.metrics,
  });
  core.former.follow(parts.ring);
  const tables = new ReplicatedTables(core, parts.threads);
  const blobs = new ReplicatedBlobs(core);
  const places = new FragmentLocator(
    core,
    parts.placeFragments ?? fragmentPlacementOfRing(parts.ring),
  );
  return {
    tables,
    rowOwner: tables.owner,
    blobs: new PolicyBlobs(
      blobs,
      new ErasureBlobs({ core, places, repair: blobs.repair, replicated: blobs }),
    ),
    health: () => ({
      devices: core.all.map((replica) => ({
        device: replica.device,
        state: replica.isSuspended ? 'aside' : 'ok',
        inFlight: replica.inFlight,
        lastError: replica.lastError,
      })),
      repairsPending: tables.repair.pending + blobs.repair.pending,
    }),
    openFeed: async (cursors) => {
      const { QuorumFeed } = await import('./feed/quorum-feed.ts');
      return new QuorumFeed(core, tables, cursors);
    },
    renew: (ref, held) => tables.renew(ref, held),
    follow: (ring, devices) => {
      const followed = core.follow(placementOf(ring), withoutRemovedVotes(ring, devices));
      core.former.follow(ring);
      places.follow(parts.placeFragments ?? fragmentPlacementOfRing(ring));
      return followed;
    },
    close: async () => {
      tables.repair.close();
      blobs.repair.close();
      blobs.fenced.close();
    },
  };
}

function placementOf(ring: RingLike | Placement): Placement {
  return 'primariesOf' in ring ? ring : ringPlacement(ring);
}
