/**
 * The data plane: the cluster over the devices, the replicator, objects with S3 and Swift, and volumes with NBD.
 * It imports nothing of the control plane, and reaches it only through `ControlPlane`.
 */

import assert from 'node:assert/strict';
import { trustedProxiesOf } from '#cloud/api/settings';
import type { Cluster } from '#cluster';
import { isFailure, systemClock, type Undo } from '#common';
import { DeviceIds } from '#membership/device-ids';
import type { OwnDevices } from '#membership/disks/own-devices';
import type { Only } from '#membership/endpoints';
import { type DataFolder, ensureSecret, randomSecret } from '#membership/folder/data-folder';
import { restoredFiles } from '#membership/folder/kept-files';
import { HostsListener } from '#membership/hosts/listener';
import type { MemberSlot } from '#membership/members/member-slot';
import type { Membership } from '#membership/membership';
import { inviteCalls } from '#membership/nodes/invite-calls';
import { Links } from '#membership/nodes/links';
import { admit, nodeCalls } from '#membership/nodes/node-calls';
import { repairingNodes } from '#membership/nodes/repair-calls';
import type { Place } from '#membership/ports';
import { addressOf } from '#membership/ports';
import { changeIn } from '#membership/ring/change-file';
import { ringCalls } from '#membership/ring/ring-calls';
import { RingChange } from '#membership/ring/ring-change';
import { watchFileSystems } from '#membership/status/shared-file-systems';
import { joinStatus } from '#membership/status/status-parts';
import { watchStatus } from '#membership/status/watch-status';
import { ensureClusterCa, keepRenewed, nbdCertificates } from '#membership/tls/certificates';
import { renewalOf } from '#membership/tls/node-certificate';
import { openPublicTls, type PublicTls } from '#membership/tls/public-tls';
import { type ObjectService, parseCodingPolicies } from '#objects';
import { doubtfulS3Documents, TrafficCounts } from '#proxy';
import { expectedBytesPerSecond } from '#replicator';
import type { DeviceService, TlsIdentity } from '#wire';
import { endpointsAt, publishedEndpoints } from '../interfaces/endpoints.ts';
import type { ControlCalls, ControlPlane, DataPlane } from '../interfaces/plane-interfaces.ts';
import { gatewayCalls, objectCalls, rowCalls } from '../interfaces/storage-calls.ts';
import { StoredKeys, type StoredKeysParts } from '../interfaces/stored-keys.ts';
import { dispatch } from '../operator/dispatch.ts';
import { serveControl } from '../operator/server.ts';
import type { RoleContext } from '../process/context.ts';
import { type Supervisor, tellSupervisorReady } from '../process/supervisor.ts';
import { followIdentity } from '../workers/authenticator.ts';
import { type ApiParts, createObjects, openCluster } from '../workers/object-api.ts';
import { ObjectWorkers } from '../workers/object-workers.ts';
import { processFailingWork, processMetrics } from '../workers/worker-threads.ts';
import { addressWarnings } from './address-warnings.ts';
import { listenAdmin } from './admin-listener.ts';
import { containerCalls, startContainerWork } from './calls/container-calls.ts';
import { importCalls } from './calls/import-calls.ts';
import { keyCalls } from './calls/key-calls.ts';
import { policyCalls } from './calls/policy-calls.ts';
import { roundCalls } from './calls/round-calls.ts';
import type { DataPlaneInternals } from './data-plane-internals.ts';
import { openDisks } from './open-disks.ts';
import { openOverview } from './overview/open-overview.ts';
import { lazyRegions } from './regions/lazy-regions.ts';
import { openReplicator } from './replicator.ts';
import { blobHolds } from './volumes/blob-holds.ts';
import { clusterTraits } from './volumes/cluster-traits.ts';
import { openGateway } from './volumes/gateway.ts';
import type { KeySources } from './volumes/volume-keys.ts';
import { meterWork } from './work-metrics.ts';

export interface DataPlaneParts {
  readonly folder: DataFolder;
  readonly place: Place;
  readonly only: Only;
  readonly membership: Membership;
  /** Opens one more device of this process, where it keeps any. */
  readonly openDevice?: (id: number) => Promise<DeviceService>;
  readonly ownDevices?: OwnDevices;
  /** The secret that placement hashes are salted with. */
  readonly salt: Buffer;
  /** No other process coordinates reads and writes over these devices. */
  readonly soleCoordinator: boolean;
  /** Of an API node that follows a controller: that one runs a release without this ability. */
  readonly controllerLacks?: (ability: string) => boolean;
  /** For connections to other nodes; renewed in place. */
  readonly nodeTls: TlsIdentity;
  /** This process's certificate, where somebody has prepared one. */
  readonly tls?: PublicTls;
  readonly supervisor?: Supervisor;
  readonly members?: MemberSlot;
}

/** Its listeners start one by one, each when what it needs of the control plane is there. */
export interface OpenedDataPlane {
  readonly data: DataPlane;
  readonly internals: DataPlaneInternals;
  /** S3 and Swift. */
  listenForObjects(): Promise<void>;
  /** NBD, and the port of nodes and compute hosts. */
  listenForVolumes(): Promise<void>;
  /** The admin listener. */
  listenForMonitors(): Promise<void>;
  /** The control socket; then a ring change continues. */
  listenForOperators(): Promise<void>;
}

/** Everything that is opened is registered with `opened`, which closes it in reverse. */
export async function openDataPlane(
  parts: DataPlaneParts,
  control: () => ControlPlane,
  context: RoleContext,
  opened: Undo,
): Promise<OpenedDataPlane> {
  const { folder, place, membership, salt } = parts;
  const { settings, random, log, metrics } = context;
  const api = { ...parts, workers: context.workers };
  const cluster = openCluster(api, context, opened);
  const member = () => parts.members?.hooks();
  const lease = () => member()?.lease;
  const workers = new ObjectWorkers({ ...parts, control, lease }, context);
  await workers.open(opened);
  const isPaused = () => !(member()?.runsClusterWork() ?? !membership.isMember);
  const replicator = await openReplicator(
    { folder, membership, cluster, isPaused },
    context,
    opened,
  );
  membership.followedBy([cluster, workers, replicator]);
  const change = new RingChange({
    kept: changeIn(folder),
    membership,
    replicator,
    log,
    partitionsMax: settings.cloud.waveMovesMax,
  });
  const tls = settings.api.tls
    ? await openPublicTls(
        { folder, place, prepared: parts.tls, sharedAddress: () => member()?.sharedAddress() },
        context,
        opened,
      )
    : undefined;
  const endpoints = endpointsAt(place, settings.api);
  const warnings = await addressWarnings(place.host, settings.api);
  const links = new Links(membership, log);
  const objects = openObjects({ ...api, cluster, links }, context);
  opened.add(() => workers.closeObjects(objects));
  startContainerWork(objects, { clock: systemClock, log, metrics }, opened);
  const keySources = keySourcesOf({ tables: cluster.tables, secret: salt, random }, control);
  const holds = blobHolds(objects, () => control().serviceProject());
  const traits = clusterTraits(parts, links);
  const gatewayParts = { folder, cluster, keySources, holds, traits };
  const gateway = await openGateway(gatewayParts, context, opened);
  membership.followedBy([cluster, workers, replicator, gateway]);
  gateway.askWhere((host, disk) => control().isDiskAt(host, disk));
  const policies = parseCodingPolicies(settings.proxy.erasurePolicies);
  const failingWork = async () => [
    ...(await processFailingWork(context)).map((work) => ({ ...work, node: context.name })),
    ...links.work.failing(),
    ...(await control().failingWork()),
  ];
  meterWork(failingWork, metrics, systemClock);
  const call: ControlPlane['call'] = (name, ...rest) =>
    member() === undefined && Object.hasOwn(calls, name)
      ? dispatch(calls, name, ...rest)
      : control().call(name, ...rest);
  const disks = openDisks({ ...parts, replicator, links, policies, call }, context, opened);
  const regions = lazyRegions(
    {
      isSupported: parts.supervisor !== undefined,
      hasOtherMembers: () => membership.map.nodes.length > 0,
      parts: () => ({
        folder,
        place,
        salt,
        cluster,
        objects,
        gateway,
        control,
        context,
        data: plane.data,
      }),
    },
    opened,
  );
  const watched = watchStatus({
    host: place.host,
    policies,
    failingWork,
    jobs: disks.jobs,
    membership,
    cluster,
    replicator,
    links,
    endpoints: publishedEndpoints(endpoints, parts.only),
    supervisor: parts.supervisor,
    ring: () => change.progress(),
    restored: () => restoredFiles(folder),
    shards: objects.shards,
    notes: () => warnings,
    sharedFileSystems: watchFileSystems(folder, membership),
    control: async () =>
      joinStatus([await control().status(), tls?.report() ?? {}, regions.status() ?? {}]),
  });
  const status: DataPlane['status'] = async () => ({
    ...(await watched()),
    joinedRegions: regions.status()?.regions ?? [],
    warnings: [...warnings, ...(tls?.report().outages ?? [])],
  });
  opened.add(() => links.close());
  membership.tells([links]);
  replicator.shareWith(() => repairingNodes(membership, links));
  const nodeParts = {
    folder,
    random,
    membership,
    links,
    status,
    change,
    clusterId: context.clusterId,
    deviceIds: new DeviceIds(folder),
    address: addressOf(place, 'hosts'),
    shareFiles: async () => member()?.shareFiles(),
  };
  const traffic = new TrafficCounts();
  const allMetrics = async () => {
    await workers.collectTraffic(traffic);
    return await processMetrics(context);
  };
  const overviewParts = {
    folder,
    membership,
    replicator,
    objects,
    policies,
    traffic,
    status,
    allMetrics,
  };
  const overview = await openOverview(overviewParts, context, opened);
  const calls: ControlCalls = {
    status: () => status(),
    ...disks.calls,
    ...overview.calls,
    ...containerCalls(objects),
    ...importCalls(objects),
    ...keyCalls(objects),
    ...roundCalls(replicator, settings.replicator),
    ...policyCalls(objects),
    ...regions.calls,
    ...nodeCalls(nodeParts),
    ...(parts.members && inviteCalls(nodeParts)),
    ...ringCalls({
      folder,
      membership,
      replicator,
      policies,
      change,
      deviceIds: nodeParts.deviceIds,
      partitionsMax: settings.cloud.waveMovesMax,
      bytesPerSecond: expectedBytesPerSecond(settings.replicator),
      openDevice: parts.openDevice,
    }),
  };
  const renew = () => nbdCertificates(folder, random, context.clusterId);
  const certificates = keepRenewed(await renew(), { renew, log }, opened);
  const hosts = new HostsListener({
    log,
    gateway,
    control,
    address: nodeParts.address,
    tls: certificates,
    renew: async (old) =>
      renewalOf(old, await ensureClusterCa(folder, random, context.clusterId), random),
    members: parts.members,
    nodes: {
      isNode: (certificate) => links.isNode(certificate),
      welcome: (socket) => links.welcome(socket),
      admit: (socket) => admit(socket, nodeParts),
    },
  });
  const { authenticator, identity, changed } = followIdentity(
    { folder, lease },
    control,
    context,
    opened,
  );
  let listeners: Pick<DataPlane, 'swift' | 's3'> | undefined;
  const listening = () => {
    assert(listeners !== undefined, 'S3 and Swift listen before the API port does');
    return listeners;
  };
  const keep = (listener: { close(): Promise<void> }) => opened.add(() => listener.close());
  const plane: OpenedDataPlane = {
    internals: {
      cluster,
      objects,
      gateway,
      replicator,
      links,
      change,
      tls,
      identity,
      recorder: overview.recorder,
      deviceIds: nodeParts.deviceIds,
    },
    data: {
      endpoints,
      tls,
      calls,
      status,
      tables: rowCalls(cluster.tables),
      objects: objectCalls(objects, { authenticator, settings: settings.swift }),
      gateway: gatewayCalls(gateway),
      swift: (...call) => listening().swift(...call),
      s3: (...call) => listening().s3(...call),
      hosts: { listen: () => hosts.listen(), dismiss: async (name) => hosts.dismiss(name) },
      doubtfulS3Documents: (...call) => doubtfulS3Documents(objects, ...call),
      identityChanged: async () => {
        await Promise.all([workers.identityChanged(), changed()]);
      },
      takeTraffic: async () => {
        await workers.collectTraffic(traffic);
        return traffic.take();
      },
    },
    listenForObjects: async () => {
      const stored = (account: string) => control().stored(account);
      const served = { objects, authenticator, stored, traffic, isPaused };
      listeners = await workers.listen({ folder, place, salt, tls: tls?.tls, served }, opened);
    },
    listenForVolumes: async () => {
      keep(await gateway.listen(place, certificates));
      keep(hosts);
      // The control plane tries again, and reports a failure as that of its service `hosts`.
      await hosts.listen().catch((error: unknown) => {
        log.error({ err: error }, 'cannot listen on the port for storage nodes and compute hosts');
      });
    },
    listenForMonitors: async () => {
      const metricsToken = ensureSecret(folder, 'metrics-token', () => randomSecret(random));
      const both = {
        contentType: metrics.contentType,
        metrics: async () =>
          (await Promise.all([(await allMetrics()).metrics(), control().metrics()])).join('\n'),
      };
      keep(
        await listenAdmin(addressOf(place, 'admin'), {
          metrics: both,
          status: () => member()?.status() ?? status(),
          isServing: () => member()?.isServing(),
          metricsToken,
          proxies: trustedProxiesOf(settings.api),
        }),
      );
    },
    listenForOperators: async () => {
      if (parts.supervisor !== undefined) tellSupervisorReady(parts.supervisor);
      keep(await serveControl(folder.path('run', 'control.sock'), call, log));
      if (member() === undefined) change.start(opened);
    },
  };
  await regions.start();
  return plane;
}

/** While the key manager cannot be asked, an encrypted volume opens with the copy of its key in the store. */
function keySourcesOf(store: StoredKeysParts, control: () => ControlPlane): KeySources {
  const stored = new StoredKeys('volume-key', store);
  const find = async (keyId: string) => {
    try {
      return await control().findVolumeKey(keyId);
    } catch (error) {
      const copy = isFailure(error, 'busy') ? await stored.find(keyId) : undefined;
      if (copy === undefined) throw error;
      return copy.key;
    }
  };
  return { secrets: { find }, copies: new StoredKeys('operator-key', store) };
}

function openObjects(
  parts: DataPlaneParts & ApiParts & { readonly cluster: Cluster; readonly links: Links },
  context: RoleContext,
): ObjectService {
  const { links, membership, soleCoordinator } = parts;
  const peers = {
    soleCoordinator,
    withoutShards: () =>
      // The controller alone knows what the others can do.
      membership.isFollower && !membership.isMember
        ? undefined
        : links.apiNodesWithout('container-shards'),
    // The controller is upgraded last.
    withoutVersionHeads: () =>
      parts.controllerLacks?.('version-heads')
        ? ['the controller']
        : links.apiNodesWithout('version-heads'),
    withoutEpochs: () =>
      membership.isFollower ? undefined : links.nodesWithout('container-epochs'),
  };
  const objects = createObjects(parts, peers, context);
  links.needsEpochs = objects.usesEpochs;
  return objects;
}
