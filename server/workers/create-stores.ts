/** Opens the stores of a worker. */
import { dirname } from 'node:path';
import { assert, type Metrics, type ThreadCalls } from '#common';
import { descriptorLimit, OpenFileShares, openBlobFilesMin } from '#common/system/open-files';
import { type ClusterMap, loadMap } from '#membership/cluster-map';
import type { KnownCluster } from '#membership/disks/ring-quorums';
import type { DataFolder } from '#membership/folder/data-folder';
import { deviceName } from '#membership/folder/device-name';
import {
  type DeviceStore,
  openDevice,
  ReadCache,
  type StoreOpenSpec,
  WorkerStores,
} from '#storage-node';
import type { ServerContext } from '../process/context.ts';
import { indexSiteOf, offerIndexProcesses } from './indexes/index-site.ts';
import { type DiskThread, ProcessDisks } from './process-disks.ts';

export type StoreContext = Pick<
  ServerContext,
  'settings' | 'random' | 'log' | 'observers' | 'metrics' | 'clock' | 'machine'
>;

/** What the stores of one worker share. Each worker has its own metrics. */
const ofWorker = new WeakMap<
  Metrics,
  { readCache: ReadCache; openFiles: OpenFileShares; disks: ProcessDisks; threads: ThreadCalls }
>();

export function createStores(
  thread: DiskThread,
  folder: DataFolder,
  context: StoreContext,
): WorkerStores {
  const { threads } = thread;
  const { storage } = context.settings;
  // A device's stores divide its disk and system limits. Row and index caches are not divided.
  // The main thread, which often works alone, has half.
  const part = (worker: number) =>
    worker === 0 ? Math.min(2, threads.count) : 2 * (threads.count - 1);
  const share = (limit: number, worker = threads.self) => Math.ceil(limit / part(worker));
  const { freeSlotBytesMax, openBlobFilesMax } = storage;
  const sharesOf = (store: number) => ({
    freeSlotBytesMax: share(freeSlotBytesMax, store),
    openBlobFilesMax: Math.min(
      openBlobFilesMax,
      Math.max(openBlobFilesMin, share(openBlobFilesMax, store)),
    ),
  });
  const bytesMax = share(storage.readCacheFraction * context.machine.memoryBytes);
  if (threads.self === 0)
    offerIndexProcesses(threads, folder, context.log.child({ room: 'storage' }));
  if (!ofWorker.has(context.metrics))
    ofWorker.set(context.metrics, {
      readCache: new ReadCache({ bytesMax, clock: context.clock }),
      openFiles: new OpenFileShares(share(descriptorLimit())),
      disks: new ProcessDisks(thread, folder, context),
      threads,
    });
  const arePeersInService = async (device: number) =>
    (await ofWorker.get(context.metrics)?.disks.quorums.arePeersInService(device)) ?? true;
  return new WorkerStores({ threads, clock: context.clock, arePeersInService }, (spec) => {
    const shared = { ...storage, ...sharesOf(threads.count === 1 ? 0 : spec.store) };
    return openStore(folder, spec, {
      ...context,
      settings: { ...context.settings, storage: shared },
    });
  });
}

export function openStore(
  folder: DataFolder,
  spec: StoreOpenSpec,
  { clock, settings, random, log, observers, metrics, machine }: StoreContext,
): Promise<DeviceStore> {
  const { device, store, ...location } = spec;
  const shared = ofWorker.get(metrics);
  assert(shared !== undefined, 'a worker calls createStores before it opens a store');
  const storeLog = log.child({
    room: 'storage',
    device: deviceName(device),
    ...(store > 0 && { store }),
  });
  const { indexFolder } = settings.storage;
  const site = { threads: shared.threads, folder, spec, indexFolder, random };
  return shared.disks.open(spec, ({ disk, watch, backgroundPacer, account, isHardDisk }) =>
    openDevice({
      ...location,
      hasPeers: () => isReplicated(loadMap(folder)),
      hasCopies: () => isWhollyReplicated(loadMap(folder)),
      settings: settings.storage,
      disk,
      backgroundPacer,
      isHardDisk,
      account,
      // The other stores are in `stores/N`.
      deviceFolder: store === 0 ? location.folder : dirname(dirname(location.folder)),
      isInWorker: shared.threads.self > 0,
      clock,
      random,
      log: storeLog,
      observers,
      metrics,
      index: machine.indexOf?.(location.folder),
      indexSite: indexSiteOf({ ...site, watch, log: storeLog }),
      readCache: shared.readCache,
      openFilesShare: shared.openFiles.join(location.folder),
    }),
  );
}

/** The main thread can set a slow disk aside only if the other replicas are in service. */
export function followCluster({ metrics }: StoreContext, cluster: KnownCluster): void {
  const quorums = ofWorker.get(metrics)?.disks.quorums;
  if (quorums !== undefined) quorums.cluster = cluster;
}

/** The ring decides, since `cloud.replicas` shapes only the first. Without a map, assume true. */
export function isReplicated(map: ClusterMap | undefined): boolean {
  return map === undefined || Math.max(map.ring.replicaCount, map.next?.replicaCount ?? 0) > 1;
}

type Counted = Pick<ClusterMap['ring'], 'replicaCount'>;

/** While the count rises from one replica or falls to one, some partitions have a single copy. */
export function isWhollyReplicated(map: { ring: Counted; next?: Counted } | undefined): boolean {
  return map === undefined || Math.min(map.ring.replicaCount, map.next?.replicaCount ?? 2) >= 2;
}
