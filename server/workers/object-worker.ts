/** The object API in a worker thread. To the cluster it is an API node without background work. */

import { assert, ServerTls, startJob } from '#common';
import { Forwarder } from '#common/http/forwarding';
import { SlowCalls } from '#common/work/slow-calls';
import { trustedProxiesOf } from '#core/api/settings';
import { decodeMap } from '#membership/cluster-map';
import type { DataFolder } from '#membership/folder/data-folder';
import { FolderKeys } from '#membership/keys/folder-keys';
import { Membership } from '#membership/membership';
import { connectNodes } from '#membership/nodes/node-connections';
import { keepRenewed } from '#membership/tls/certificates';
import { RequestRecorder, TrafficCounts } from '#proxy';
import type { Cluster } from '#quorum';
import type { DeviceService } from '#wire';
import { batchAccountChanges } from '../interfaces/account-changes.ts';
import { listenForApi } from '../interfaces/api-listener.ts';
import type { ObjectApi } from '../interfaces/plane-interfaces.ts';
import type { ServerContext, WorkerShare } from '../process/context.ts';
import { followIdentity } from './authenticator.ts';
import { borrowLease } from './borrowed-lease.ts';
import { watchUtilization } from './event-loop.ts';
import { createObjects, listenForObjects, openCluster } from './object-api.ts';
import { followRegions } from './region-workers.ts';
import {
  callsOf,
  type MainCalls,
  type ObjectsStart,
  type ObjectWorkerCalls,
} from './worker-calls.ts';

export interface ObjectWorkerParts extends ObjectsStart {
  readonly workers: WorkerShare;
  readonly folder: DataFolder;
  readonly devices: Map<number, DeviceService>;
}

const watchLoadMs = 1_000;

export async function openObjectWorker(
  parts: ObjectWorkerParts,
  context: ServerContext,
): Promise<Omit<ObjectWorkerCalls, 'openObjects'> & Pick<Cluster, 'rowOwner'>> {
  const { workers, folder, salt, soleCoordinator } = parts;
  const { threads } = workers;
  const main = callsOf<MainCalls>(threads, 0);
  // Workers call each other's services and clients, so all close one layer before the next.
  const [apiPort, listeners, services, clients] = [
    new AsyncDisposableStack(),
    new AsyncDisposableStack(),
    new AsyncDisposableStack(),
    new AsyncDisposableStack(),
  ];
  const membership = await openMembership(parts, context, clients);
  const api = { folder, salt, masterKeys: new FolderKeys(parts), membership, workers };
  const slowCalls = new SlowCalls(workers.counters.slowCalls);
  const cluster = openCluster({ ...api, slowCalls }, context, clients);
  membership.followedBy([cluster]);
  await membership.relocate(parts.addresses);
  const objects = createObjects({ ...api, cluster, soleCoordinator }, context);
  services.defer(() => objects.close());
  const pace = {
    clock: context.clock,
    log: context.log,
    observers: context.observers,
    restRatio: 1,
    idleMs: watchLoadMs,
  };
  const lease = borrowLease(main, context.clock);
  const identity = followIdentity({ folder, lease: () => lease }, main, context, services);
  const stored = batchAccountChanges(context.clock, (accounts) => void main.stored(accounts));
  const traffic = new TrafficCounts();
  const keep = main.keepRequests;
  const requests = new RequestRecorder({ clock: context.clock, slowCalls, keep });
  const regions = followRegions(objects, { threads, stored });
  services.defer(() => regions(undefined));
  let tls: ServerTls | undefined;
  let data: ObjectApi | undefined;
  return {
    rowOwner: cluster.rowOwner,
    follow: async (map, member, addresses) => {
      membership.member = member;
      await membership.relocate(addresses);
      await membership.adopt(decodeMap(map, 'the main thread'));
    },
    listen: async (baseAddress, pair) => {
      tls = pair && new ServerTls(pair);
      const { authenticator } = identity;
      const served = { objects, stored, traffic, requests, authenticator };
      data = await listenForObjects({ ...api, baseAddress, tls, served }, context, listeners);
      const watching = startJob(objects.shards.watch, pace);
      listeners.defer(() => watching.stop());
    },
    listenAtApiPort: async (address, socket) => {
      const { settings, net, clock } = context;
      const mainThread = new Forwarder(socket, net);
      const listener = await listenForApi({
        address,
        tls,
        net,
        clock,
        data,
        proxies: trustedProxiesOf(settings.api),
        route: () => ({ find: () => mainThread, get: async () => mainThread }),
        isDraining: () => workers.balances.http.isDraining,
        closeMs: settings.proxy.closeMs,
      });
      apiPort.defer(() => listener.close());
    },
    closeApiPort: () => apiPort.disposeAsync(),
    replaceCertificate: async (pair) => tls?.replace(pair),
    identityChanged: async () => identity.forget(),
    takeTraffic: async () => [...traffic.take()].map(([account, lines]) => [account, [...lines]]),
    flushRequests: () => requests.flush(),
    followRegions: regions,
    offerVolumes: async () => {
      const { joinMemory } = context.machine;
      assert(joinMemory !== undefined, 'volumes move only where threads share their memory');
      const { offerVolumeWorker } = await import('#block-gateway');
      offerVolumeWorker({
        threads,
        tables: cluster.tables,
        blobs: cluster.blobs,
        disk: folder.disk,
        joinMemory,
        utilization: watchUtilization(context.machine),
        settings: context.settings.gateway,
        clock: context.clock,
        log: context.log.child({ room: 'gateway' }),
        observers: context.observers,
        memoryBudget: context.memoryBudget,
      });
    },
    prepareToEnd: () => objects.prepareToEnd(),
    closeListeners: () => listeners.disposeAsync(),
    closeObjects: () => services.disposeAsync(),
    closeCluster: () => clients.disposeAsync(),
  };
}

async function openMembership(
  { workers: { threads }, map, member, salt, devices }: ObjectWorkerParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Membership> {
  const { log, observers } = context;
  const renew = callsOf<MainCalls>(threads, 0).clientCertificate;
  const tls = keepRenewed(await renew(), { renew, log, observers, clock: context.clock }, opened);
  const membership = new Membership({
    map: decodeMap(map, 'the main thread'),
    member,
    local: devices,
    isFollower: true,
    // The main thread has stored it.
    saveMap: () => {},
    connect: connectNodes({ tls, salt }, context),
    clock: context.clock,
    log: log.child({}, { level: 'warn' }),
  });
  opened.defer(() => membership.close());
  return membership;
}
