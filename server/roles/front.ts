/**
 * Everything but storage in one process: controller, object front doors, gateway, and the sockets of operators.
 *
 *  1. The cluster over the devices that were handed in; volumes and objects on it; the controller's state.
 *  2. Sockets, last: whoever connects finds everything ready.
 *  Closing is the same in reverse.
 */
import { availableParallelism } from 'node:os';
import type { Identity } from '#cloud/identity';
import type { Images } from '#cloud/image';
import type { Operations } from '#cloud/operations';
import { createCluster } from '#cluster';
import { type DoubtfulSource, systemClock, type Undo } from '#common';
import { nbdCertificates } from '#membership/certificates';
import { changeIn } from '#membership/change-file';
import { weightedDevices } from '#membership/code-width';
import { type DataFolder, ensureSecret, randomSecret } from '#membership/data-folder';
import { DeviceIds } from '#membership/device-ids';
import { restoredFiles } from '#membership/kept-files';
import { Links } from '#membership/links';
import type { Membership } from '#membership/membership';
import { RingChange } from '#membership/ring-change';
import { createObjectService, parseCodingPolicies } from '#objects';
import { createS3Server, createSwiftServer, doubtfulS3Documents, Fronts, frontsMax } from '#proxy';
import type { DeviceService } from '#wire';
import { AdminAccess } from '../admin-access.ts';
import type { CloudStatus } from '../cloud-types.ts';
import { handedOn } from '../control/handed-on.ts';
import type { ControlHandler } from '../control/protocol.ts';
import { serveControl } from '../control/server.ts';
import { hostCalls } from '../hosts/host-calls.ts';
import { HostsListener } from '../hosts/listener.ts';
import { portOf } from '../ports.ts';
import { backupCatalog } from '../recovery/backup-catalog.ts';
import { openRecovery } from '../recovery/open-recovery.ts';
import type { Recovery } from '../recovery/recovery.ts';
import { StoredKeys } from '../recovery/stored-keys.ts';
import type { Place } from '../start-check.ts';
import { usableSpace, watchStatus } from '../status.ts';
import { meterWork } from '../work-metrics.ts';
import { listenAdmin } from './admin-listener.ts';
import { adaptIdentity } from './authenticator.ts';
import { containerCalls, startContainerWork } from './calls/container-calls.ts';
import { doctorCalls } from './calls/doctor-calls.ts';
import { containerFinder } from './calls/find-containers.ts';
import { imageCalls } from './calls/image-calls.ts';
import { keyCalls } from './calls/key-calls.ts';
import { networkCalls } from './calls/network-calls.ts';
import { admit, nodeCalls } from './calls/node-calls.ts';
import { operationCalls } from './calls/operation-calls.ts';
import { recoveryCalls } from './calls/recovery-calls.ts';
import { ringCalls } from './calls/ring-calls.ts';
import { stackCalls } from './calls/stack-calls.ts';
import { userCalls } from './calls/user-calls.ts';
import { volumeCalls } from './calls/volume-calls.ts';
import { openCompute } from './compute.ts';
import type { RoleContext } from './context.ts';
import { openController } from './controller.ts';
import { dashboardOf } from './dashboard.ts';
import { catalogAt, endpointsAt } from './endpoints.ts';
import { openGateway } from './gateway.ts';
import { lacksOf, notesOf } from './hosts/server-requirements.ts';
import { openImages } from './images/image.ts';
import { openAlarms } from './metering/alarms.ts';
import { openBilling } from './metering/billing.ts';
import { openMetering, startMeasuring } from './metering/metering.ts';
import { OutsideWatch } from './metering/outside.ts';
import { ObjectTraffic } from './metering/traffic.ts';
import { followStoredBytes } from './metering/usage.ts';
import { openNetworks } from './network.ts';
import { openPublicTls, type PublicTls, writeAuthority } from './public-tls.ts';
import { openReplicator } from './replicator.ts';
import { openSecrets } from './secrets.ts';
import { serviceCalls } from './service-calls.ts';
import { openStacks } from './stacks/stacks.ts';
import { readBackupTargets } from './volumes/backup-targets.ts';
import { openBlockStorage } from './volumes/block-storage.ts';
import { blobHolds } from './volumes/volume-objects.ts';

export interface FrontParts {
  readonly folder: DataFolder;
  readonly place: Place;
  readonly membership: Membership;
  /** Opens one more device of this process, where it keeps any. */
  readonly openDevice?: (id: number) => Promise<DeviceService>;
  /** The secret that placement hashes are salted with. */
  readonly salt: Buffer;
  /** No other process coordinates reads and writes over these devices. */
  readonly soleCoordinator: boolean;
  /** Of an API node that follows a controller: that one runs a release without this ability. */
  readonly controllerLacks?: (ability: string) => boolean;
  /** This process's certificate, where somebody has prepared one. */
  readonly tls?: PublicTls;
}

export interface Front {
  readonly images: Images;
  readonly operations: Operations;
  readonly identity: Identity;
  readonly access: AdminAccess;
  status(): Promise<CloudStatus>;
}

/** Everything that is opened is registered with `opened`, which closes it in reverse. */
export async function openFront(
  parts: FrontParts,
  context: RoleContext,
  opened: Undo,
): Promise<Front> {
  const { folder, place, membership, salt } = parts;
  const { settings, random, log, metrics } = context;
  const common = { clock: systemClock, random, log, metrics };
  const coordinator = random.bytes(4).readUInt32BE();
  const cluster = createCluster({
    ring: membership.view,
    devices: membership.devices,
    salt,
    coordinator,
    settings: settings.cluster,
    ...common,
  });
  opened.add(() => cluster.close());
  const replicator = await openReplicator({ folder, membership, cluster }, context, opened);
  membership.followedBy([cluster, replicator]);
  const ringChange = new RingChange({
    ...{ kept: changeIn(folder), membership, replicator, log },
    partitionsMax: settings.cloud.waveMovesMax,
  });
  const ring = () => ringChange.progress();
  const tls = settings.api.tls
    ? await openPublicTls({ folder, place, prepared: parts.tls }, context, opened)
    : undefined;
  const endpoints = endpointsAt(place, tls !== undefined);
  const controller = await openController(folder, context, catalogAt(endpoints), opened);
  const links = new Links(membership, log);
  const objects = createObjectService({
    tables: cluster.tables,
    blobs: cluster.blobs,
    settings: settings.proxy,
    soleCoordinator: parts.soleCoordinator,
    secret: salt,
    withoutShards: () =>
      // The controller alone knows what the others can do.
      membership.isFollower ? undefined : links.frontsWithout('container-shards'),
    // The controller is upgraded last.
    withoutVersionHeads: () =>
      parts.controllerLacks?.('version-heads')
        ? ['the controller']
        : links.frontsWithout('version-heads'),
    deviceCount: () => weightedDevices(membership.view),
    ...common,
  });
  opened.add(() => objects.close());
  startContainerWork(objects, common, opened);
  followStoredBytes({ ...controller, objects, ...common }, opened);
  const isMeasured = settings.metering.sweepSeconds > 0;
  const traffic = new ObjectTraffic({ ...controller, ...common, isMeasured });
  traffic.follow(opened);
  const keyStore = { tables: cluster.tables, secret: salt, random };
  const keyCopies = new StoredKeys('volume-key', keyStore);
  const secrets = await openSecrets(
    { ...controller, masterKeys: objects.keys, keyCopies },
    context,
  );
  const keySources = {
    secrets: secrets.forVolumes,
    copies: new StoredKeys('operator-key', keyStore),
  };
  const holds = blobHolds(objects, controller.identity);
  const gateway = await openGateway(folder, cluster, context, opened, keySources, holds);
  const images = await openImages(
    { ...controller, folder, objects, gateway, endpoints },
    context,
    opened,
  );
  const authenticator = adaptIdentity(controller.identity);
  const access = new AdminAccess({
    ...{ folder, log, identity: controller.identity, admin: controller.admin },
    cloud: {
      endpoints,
      data: folder.root,
      pid: process.pid,
      ...(tls?.authority === undefined ? {} : { ca: writeAuthority(folder, tls.authority) }),
    },
  });
  const networks = await openNetworks({ ...controller, folder, place }, context, opened);
  const outside = new OutsideWatch({ ...controller, ...common, networks, isMeasured });
  outside.follow(opened);
  const lacks = () =>
    lacksOf({ settings, networks, images: images.local, operations: controller.operations });
  const policies = parseCodingPolicies(settings.proxy.erasurePolicies);
  const failingWork = () => [
    ...context.work.failing().map((work) => ({ ...work, node: context.name })),
    ...links.work.failing(),
  ];
  meterWork(failingWork, metrics, systemClock);
  // It needs the services, and they need the status.
  let recovery: Recovery | undefined;
  const status = watchStatus({
    recovery: async () => (await recovery?.problems()) ?? [],
    ...{ policies, failingWork },
    ...{ ring, membership, cluster, endpoints, replicator, networks, lacks },
    restored: () => restoredFiles(folder),
    shards: objects.shards,
    links,
    notes: async () => [...(await notesOf(controller.state)), ...(tls?.notes() ?? [])],
  });
  const blockStorage = await openBlockStorage(
    {
      ...controller,
      objects,
      gateway,
      images: { ...images.forVolumes, find: images.forVolumes.look },
      keys: secrets.forVolumes,
      endpoints,
      backupTargets: readBackupTargets(folder.path('backup-targets.yaml')),
      backupCatalog: backupCatalog(cluster.tables),
      nbd: endpoints.nbd,
      status,
    },
    context,
  );

  const services = serviceCalls(endpoints, controller.ask);
  const compute = await openCompute(
    {
      ...controller,
      ...{ folder, gateway, images, status, services },
      volumes: blockStorage.forServers,
      networks,
      api: endpoints.api,
    },
    context,
    opened,
  );
  blockStorage.onGrown((volumeId, sizeGib) => compute.diskGrown(volumeId, sizeGib));
  const metering = openMetering({ ...controller, tables: cluster.tables }, context, opened);
  const billing = openBilling(controller, context, opened);
  const stackParts = { ...controller, objects, billing, readings: metering.readings };
  const stacks = openStacks(
    { ...stackParts, swiftDoor: (...call) => swift.serve(...call) },
    context,
    endpoints,
    opened,
  );
  controller.onSignal((signal) => stacks.takeSignal(signal));
  controller.onDeploymentsAsked((guest) => stacks.deploymentsFor(guest));
  const alarms = openAlarms(
    { ...controller, endpoints, readings: metering.readings },
    context,
    opened,
  );
  recovery = await openRecovery(
    {
      ...controller,
      ...{ folder, gateway, objects, images, compute, tables: cluster.tables },
      ...{ secrets, keyCopies, volumes: blockStorage.recovery },
    },
    context,
    opened,
  );
  opened.add(() => links.close());
  membership.tells([links]);
  const deviceIds = new DeviceIds(folder);
  const nodeParts = {
    ...{ folder, random, membership, deviceIds, links, replicator, change: ringChange },
    ...{
      clusterId: context.clusterId,
      address: { host: place.host, port: portOf(place.portBase, 'hosts') },
    },
  };
  const door = new HostsListener({
    nodes: {
      welcome: (socket) => links.welcome(socket),
      admit: (socket) => admit(socket, nodeParts),
    },
    ...{ context, networks, compute, gateway, members: controller.members },
    certificates: await nbdCertificates(folder, random, context.clusterId),
    space: async () => usableSpace(await status()),
    work: links.work,
  });
  const secure = tls === undefined ? {} : { tls: tls.tls };
  // Nobody follows before the dashboard listens.
  let hearStored = (_account: string): void => {};
  const stored = (account: string) => hearStored(account);
  const frontThreads = frontsMax(settings.proxy.frontThreads, availableParallelism());
  const proxy = { ...settings.proxy, frontThreads };
  const hasFronts = frontThreads + proxy.frontThreadsKept > 0;
  const fronts = hasFronts ? new Fronts({ settings: proxy, ...secure, ...common }) : undefined;
  const front = {
    ...{ objects, authenticator, settings: proxy, stored, fronts, traffic: traffic.counts },
    ...secure,
    ...common,
  };
  const at = (service: Parameters<typeof portOf>[1]) => ({
    host: place.host,
    port: portOf(place.portBase, service),
  });
  const swift = await createSwiftServer({ ...front, address: at('swift'), swift: settings.swift });
  opened.add(() => swift.close());
  const s3 = await createS3Server({
    ...front,
    address: at('s3'),
    s3: settings.s3,
    secret: salt,
  });
  opened.add(() => s3.close());
  fronts?.watch();
  opened.add(async () => await fronts?.close());
  // Before commands hear that the cloud is there: the next thing that people type reads them.
  await access.write();
  const doubtful: Readonly<Record<string, DoubtfulSource>> = {
    'price books': billing.doubtfulPriceBooks,
    'S3 policies and lifecycle rules': (signal) =>
      doubtfulS3Documents(objects, () => controller.identity.projectIds(), signal),
    stacks: stacks.doubtfulStacks,
    alarms: alarms.doubtfulAlarms,
  };
  const calls: Readonly<Record<string, ControlHandler>> = {
    info: () => access.info(),
    status: () => status(),
    ...doctorCalls(doubtful, systemClock),
    ...userCalls(controller.identity, access),
    ...containerCalls(objects),
    ...keyCalls(objects),
    ...imageCalls(images.local, controller),
    ...operationCalls(controller),
    ...recoveryCalls(recovery, controller),
    ...stackCalls(stacks.operators),
    ...networkCalls(networks, context.settings.network),
    ...hostCalls({
      ...{ folder, random, networks, door, gateway, clusterId: context.clusterId },
      members: controller.members,
      address: at('hosts'),
      tunnelRange: settings.network.tunnelRange,
      tunnelCard: settings.network.tunnelCard,
      played: settings.compute.hosts,
    }),
    ...ringCalls({
      ...{ folder, membership, deviceIds, replicator, policies, change: ringChange },
      partitionsMax: settings.cloud.waveMovesMax,
      bytesPerSecond: settings.replicator.copyBytesPerSecond,
      openDevice: parts.openDevice,
    }),
    ...nodeCalls(nodeParts),
    ...volumeCalls({
      gateway,
      images: images.local,
      objects,
      identity: controller.identity,
      admin: controller.admin,
      folder,
      endpoints,
    }),
  };
  const listening = [
    // Before operations go on: guests that start look for their disks.
    () => gateway.listen(at('nbd')),
    () => door.listen(at('hosts')),
    () =>
      controller.listen({
        ...at('identity'),
        ...secure,
        services: {
          '/image': images.service,
          '/volume': blockStorage.service,
          '/network': networks.service,
          '/key-manager': secrets.service,
          '/compute': compute.service,
          '/placement': compute.placement,
          '/orchestration': stacks.service,
          '/metric': metering.service,
          '/rating': billing.service,
          '/alarming': alarms.service,
        },
        // The object store answers at its own ports, and here too: one address serves the whole cloud.
        doors: {
          '/object-store': swift.serve,
          '/s3': s3.serve,
          '/compute-console': compute.consoles.serve,
        },
        upgrades: { '/compute-console': compute.consoles.upgrade },
        ofControl: {
          call: handedOn(calls),
          emptying: compute.emptying,
          findContainers: containerFinder({ ...controller, objects, swift: settings.swift }),
        },
      }),
    () => {
      const metricsToken = ensureSecret(folder, 'metrics-token', () => randomSecret(random));
      return listenAdmin(at('admin'), { metrics, status, metricsToken });
    },
    () =>
      dashboardOf(controller, context, {
        ...{ address: at('dashboard'), ...secure, salt },
        signOnsPath: folder.path('single-sign-on.yaml'),
        followStores: (hear) => {
          hearStored = hear;
        },
      }),
    () => serveControl(folder.path('run', 'control.sock'), calls, log),
  ];
  for (const listen of listening) {
    const listener = await listen();
    opened.add(() => listener.close());
  }
  ringChange.start(opened);
  await startMeasuring(
    { ...controller, metering, compute, objects, folder, traffic, outside },
    context,
  );
  alarms.watch();
  await compute.reconcile();
  return {
    access,
    status,
    images,
    operations: controller.operations,
    identity: controller.identity,
  };
}
