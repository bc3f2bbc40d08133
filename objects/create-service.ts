/** Assembles the object service. */

import { KeyedLocks, randomHex, soleThread, ThreadLocks } from '#common';
import type { MasterSecret } from '#common/crypto/master-keys';
import type { WorkFolder } from '#common/work/line-file';
import { onceSuccessful } from '#common/work/once-successful';
import { ReferenceClock } from '#quorum';
import { createAccounts } from './accounts/accounts.ts';
import { Census } from './accounts/census.ts';
import { ChangedContainers } from './accounts/changed-containers.ts';
import { RecentUsage } from './accounts/recent-usage.ts';
import { exportSettings, importSettings } from './backup/settings-rows.ts';
import { sharedHolds } from './blobs/blob-holds.ts';
import { CodingPolicies } from './blobs/coding-policies.ts';
import { DeletionQueue } from './blobs/deletion-queue.ts';
import { ReadLeases } from './blobs/read-leases.ts';
import { spareBodyMemory } from './blobs/spare-body-memory.ts';
import { countSaving } from './compression/count-saving.ts';
import { FrameReader } from './compression/frame-reader.ts';
import { ContainerCache } from './containers/container-cache.ts';
import { RecentHoldings } from './containers/container-holdings.ts';
import { createContainers } from './containers/containers.ts';
import type { ObjectWorkers } from './containers/shared-by-workers.ts';
import { SoleCoordinator } from './containers/sole-coordinator.ts';
import type { ObjectContext } from './context.ts';
import { KeyStore } from './encryption/key-store.ts';
import { ObjectEncryption } from './encryption/object-encryption.ts';
import { CacheInvalidations } from './epochs/cache-invalidations.ts';
import { ContainerFences } from './epochs/container-fences.ts';
import { type ImportHost, sourceFailure } from './import/import-service.ts';
import { findAtDestination } from './import/send-back.ts';
import { withImports } from './import/with-imports.ts';
import { ListingQueue } from './listing-queue.ts';
import type { ObjectService } from './object-store.ts';
import { createObjects } from './objects.ts';
import { Quotas } from './quotas/quotas.ts';
import { Conversions } from './recoding/conversions.ts';
import { RecodeQueue } from './recoding/recode-queue.ts';
import { createRecords } from './records.ts';
import { RegionHooks } from './regions/region-hooks.ts';
import { withRegionalContainers, withRegionalObjects } from './regions/region-routing.ts';
import type { OpenReplication } from './replication/replication-service.ts';
import { VersionCopies } from './replication/version-copies.ts';
import { withoutReplication } from './replication/without-replication.ts';
import { Restores } from './restore/restores.ts';
import { firstLossEpoch } from './rows/object-row.ts';
import { createContainerShards } from './shards/container-shards.ts';
import { mapLifeMs, ShardMaps } from './shards/shard-maps.ts';
import { ShardedTables } from './shards/sharded-tables.ts';
import { withStagedBody } from './stage-body.ts';
import { ObjectTasks } from './tasks/object-tasks.ts';
import { createUploads } from './uploads/uploads.ts';
import { finishChanges } from './versions/change-versions.ts';
import { DeletionGroups } from './versions/deletion-groups.ts';
import { UnfinishedChanges } from './versions/unfinished-changes.ts';
import { type Devices, Headroom } from './walker/headroom.ts';
import { createWorkIndex } from './work-index.ts';

export interface ObjectServiceOptions
  extends Pick<
    ObjectContext,
    | 'tables'
    | 'blobs'
    | 'clock'
    | 'random'
    | 'log'
    | 'observers'
    | 'memoryBudget'
    | 'settings'
    | 'startMd5'
  > {
  /** Without it, this process replicates nothing. */
  readonly replication?: OpenReplication;
  /** Called when a container is first imported. */
  readonly importHost?: () => Promise<ImportHost>;
  /** This process alone writes and reads these tables; see `deletion-queue.ts`. */
  readonly soleCoordinator?: boolean;
  /** The cluster secret, which wraps encryption keys. Defaults to a random one. */
  readonly secret?: MasterSecret;
  /** The number of devices. Without it, erasure-coded policies are refused. */
  readonly deviceCount?: () => number;
  /** The devices that take new data. If absent, background work leaves no headroom. */
  readonly devices?: Devices;
  /** The cluster map's loss epoch, which is undefined until a loss is accepted. */
  readonly lossEpoch?: () => number | undefined;
  readonly holdsExpiry?: () => boolean;
  /** Without it, nothing is compressed. */
  readonly allReadCompressed?: () => boolean;
  readonly allNotePublicAcls?: () => boolean;
  /** Set if each worker has a service. The main thread's service outlives the others. */
  readonly workers?: ObjectWorkers | undefined;
  /** The folder of the deletion queues. Without it, a stop loses their entries. */
  readonly deletions?: WorkFolder;
  /** For tests: all services over the same tables must agree on it. */
  readonly mapLifeMs?: number;
}

export function createObjectService(input: ObjectServiceOptions): ObjectService {
  const { settings, clock, random, log } = input;
  const lifeMs = input.mapLifeMs ?? mapLifeMs;
  const { threads, blobHolds, soleEnded } = input.workers ?? {};
  const isSole = input.soleCoordinator === true;
  const sole = new SoleCoordinator(isSole && threads === undefined);
  const soleProcess = soleEnded && {
    get isActive() {
      return isSole && Atomics.load(soleEnded, 0) === 0;
    },
  };
  const fences = new ContainerFences(input.tables);
  const invalidations = new CacheInvalidations(clock, settings.containerCacheMs, threads);
  const shardMaps = new ShardMaps({ ...input, fences, lifeMs, max: settings.containerCacheMax });
  const shards = createContainerShards({
    tables: input.tables,
    maps: shardMaps,
    fences,
    invalidations,
    clock,
    random,
    log,
    mapLifeMs: lifeMs,
    rowsMax: settings.shardRowsMax,
    requestsMax: settings.shardRequestsPerSecondMax,
    threads: threads ?? soleThread(),
  });
  const changed = new ChangedContainers();
  const referenceClock = new ReferenceClock(clock);
  const options = {
    ...input,
    sole,
    referenceClock,
    lossEpoch: () => input.lossEpoch?.() ?? firstLossEpoch,
    tables: new ShardedTables(referenceClock.observing(input.tables), shardMaps, {
      onWrite: shards.noteWrite,
      onWritten: (id) => changed.noteWritten(id),
      onRequest: shards.noteRequest,
    }),
  };
  const garbage = new DeletionQueue({
    ...options,
    soleProcess,
    holds: blobHolds && sharedHolds(blobHolds),
  });
  const cache = new ContainerCache(options.clock, fences, {
    lifeMs: settings.containerCacheMs,
    max: settings.containerCacheMax,
  });
  const secret = options.secret ?? options.random.bytes(32);
  const keys = new KeyStore({ ...options, secret });
  const encryption = new ObjectEncryption(keys, options.random);
  const unfinished = new UnfinishedChanges(options, (ref) => finishChanges(context, ref));
  const processId = input.workers?.processId ?? randomHex(options.random, 8);
  const reads = new ReadLeases({
    ...options,
    soleProcess: soleProcess ?? sole,
    reader: `${processId}.${threads?.self ?? 0}`,
    hold: (blobs) => garbage.hold(blobs),
  });
  const context: ObjectContext = {
    ...options,
    cache,
    changed,
    holdings: new RecentHoldings(),
    shardMaps,
    garbage,
    reads,
    frames: new FrameReader(options.blobs, input.memoryBudget),
    coding: new CodingPolicies(
      settings.erasurePolicies,
      options.deviceCount ?? (() => 0),
      settings.classPolicies,
    ),
    recodes: new RecodeQueue(options),
    headroom: new Headroom(input.devices ?? (() => []), clock),
    unfinished,
    locks: threads === undefined ? new KeyedLocks() : new ThreadLocks(threads, 'objects'),
    deletions: new DeletionGroups(),
    listings: new ListingQueue(clock),
    regions: new RegionHooks(options.random),
    spareBodyMemory: spareBodyMemory(settings.spareBodyBytes, input.memoryBudget),
    encryption,
    processId,
    fences,
    invalidations,
  };
  const containers = createContainers(context);
  const replication = (input.replication ?? withoutReplication)(context);
  const calls = threads ?? soleThread();
  const recentUsage = new RecentUsage(context, calls);
  const accounts = createAccounts(context, recentUsage);
  const importHost = onceSuccessful(input.importHost ?? noImportHost);
  const internals = { context, localContainers: containers, importHost };
  const local: ObjectService = {
    accounts,
    quotas: new Quotas(context, { accounts, recentUsage, threads: calls }),
    containers: withRegionalContainers(context, containers),
    objects: withRegionalObjects(context, createObjects(context)),
    uploads: createUploads(context),
    encryption,
    keys,
    codingPolicies: context.coding.all,
    workIndex: createWorkIndex(context),
    holdsExpiry: () => input.holdsExpiry?.() === true,
    records: createRecords(context),
    shards,
    invalidations,
    endSoleCoordination: async () => {
      if (soleEnded !== undefined) Atomics.store(soleEnded, 0, 1);
      await sole.end();
    },
    prepareToEnd: async () => {
      await recentUsage.handOver();
      return garbage.isEmpty && reads.isEmpty && unfinished.isEmpty;
    },
    replication,
    regions: context.regions,
    conversions: new Conversions(context, containers),
    restores: new Restores(context),
    tasks: new ObjectTasks(context),
    backup: {
      exportSettings: (partitions) => exportSettings(context, partitions),
      importSettings: (lines) => importSettings(context, lines),
    },
    withStagedBody: (request, use) => withStagedBody(context, local.quotas, request, use),
    findAtDestination: (version, destination) =>
      findAtDestination({ internals }, version, destination),
    countSaving: (container) => countSaving(containers, container),
    createCensus: (accountNames) => new Census(context, accounts, accountNames),
    internals,
    versions: new VersionCopies(context),
    close: async () => {
      await replication.close();
      await Promise.all([garbage.close(), reads.close(), unfinished.close(), recentUsage.close()]);
    },
  };
  return withImports(local);
}

async function noImportHost(): Promise<ImportHost> {
  throw sourceFailure('This process has no import sources. Send the request to a member');
}
