/** Opens what each worker runs: a cluster client, the object service, and its listeners. */

import { type ServerTls, soleThread } from '#common';
import type { SlowCalls } from '#common/work/slow-calls';
import { trustedProxiesOf } from '#core/api/settings';
import { loadFormerHashes } from '#membership/disks/former-placement';
import type { DataFolder } from '#membership/folder/data-folder';
import { followSecret, sessionKeyFile } from '#membership/folder/replaceable-secret';
import { expiryHoldFile } from '#membership/folder/restore-marker';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { secretFilePath } from '#membership/folder/secret-files';
import { followHostKey } from '#membership/folder/sftp-host-key';
import type { FolderKeys } from '#membership/keys/folder-keys';
import {
  admitsOnly,
  compressingRelease,
  publicAclsRelease,
  storedTargetsRelease,
} from '#membership/map-release';
import { migrationSourceFile } from '#membership/members/shared-paths';
import type { Membership } from '#membership/membership';
import { type BaseAddress, firstSitePortOf, movedAddressOf } from '#membership/ports';
import { weightedDevices } from '#membership/ring/code-width';
import { version } from '#membership/version';
import { createObjectService, type ImportHost, type ObjectService } from '#objects';
import { createS3Server, createSwiftServer, defaultEncryptionOf, queueExpiry } from '#proxy';
import { type Cluster, createCluster } from '#quorum';
import { feedReplication } from '#replicator/feed/lazy-replication';
import { replicationTargets } from '#replicator/foreign/replication-targets';
import { devicesOfClass } from '#ring';
import { openAuditOutbox } from '../interfaces/audit-rows.ts';
import type { ObjectApi } from '../interfaces/plane-interfaces.ts';
import type { ServerContext, WorkerShare } from '../process/context.ts';
import { offerPings } from './event-loop.ts';

export interface ApiParts {
  readonly folder: DataFolder;
  readonly membership: Membership;
  /** The secret that placement hashes are salted with. */
  readonly salt: Buffer;
  /** Undefined if the process has a single worker. */
  readonly workers: WorkerShare | undefined;
}

export function openCluster(
  { folder, membership, salt, workers, slowCalls }: ApiParts & { readonly slowCalls: SlowCalls },
  { clock, settings, random, log, memoryBudget, metrics, machine }: ServerContext,
  opened: AsyncDisposableStack,
): Cluster {
  const threads = workers?.threads;
  const cluster = createCluster({
    ring: membership.view,
    devices: membership.devices,
    salt,
    formerHashes: loadFormerHashes(folder),
    coordinator: random.bytes(4).readUInt32BE(),
    blobSlice: () => (threads !== undefined && threads.self < threads.slices ? threads.self : 0),
    threads,
    pingWorkers: offerPings(threads ?? soleThread(), machine),
    slowCalls,
    settings: settings.cluster,
    clock,
    random,
    log,
    memoryBudget,
    metrics,
  });
  opened.defer(() => cluster.close());
  return cluster;
}

interface ObjectsParts extends ApiParts {
  readonly masterKeys: FolderKeys;
  readonly cluster: Cluster;
  readonly soleCoordinator: boolean;
}

export function createObjects(
  { folder, membership, masterKeys, workers, cluster, soleCoordinator }: ObjectsParts,
  { clock, settings, random, log, observers, memoryBudget, machine }: ServerContext,
): ObjectService {
  const { tables, blobs } = cluster;
  const outgoing = outgoingGateOf(folder);
  const objects: ObjectService = createObjectService({
    startMd5: machine.startMd5,
    soleCoordinator,
    tables,
    blobs,
    workers: workers && { ...workers.counters.objects, threads: workers.threads },
    replication: feedReplication({ open: cluster.openFeed, outgoing }),
    deletions: { disk: folder.disk, path: folder.path('replicator', 'deletions') },
    importHost: async (): Promise<ImportHost> => {
      const [{ sourceOpener }, { withBackupSources }, { targetOpener }] = await Promise.all([
        import('#replicator/foreign/sources/open-source'),
        import('#replicator/backup/restoring/open-source'),
        import('../interfaces/backup-target.ts'),
      ]);
      const backups = {
        objects,
        secret: masterKeys,
        openStore: targetOpener({ clock, random }, outgoing),
      };
      const path = secretFilePath(folder, settings, 'import-sources.yaml');
      const paths = { path, migrationPath: folder.path(migrationSourceFile) };
      return {
        open: withBackupSources(backups, sourceOpener({ ...paths, outgoing }, { clock, random })),
        defaultEncryption: (container) =>
          defaultEncryptionOf(container) ??
          (settings.swift.encryption ? { kind: 'AES256', metadata: true } : undefined),
        scheduleExpiry: ({ container, name }, deleteAtS) => {
          const object = { account: container.account, container: container.name, object: name };
          return queueExpiry({ objects, clock }, object, deleteAtS, { frees: false });
        },
      };
    },
    settings: settings.proxy,
    secret: masterKeys,
    holdsExpiry: () => folder.files.existsSync(folder.path(expiryHoldFile)),
    lossEpoch: () => membership.map.lossEpoch,
    allReadCompressed: () => admitsOnly(membership.map, compressingRelease),
    allNotePublicAcls: () => admitsOnly(membership.map, publicAclsRelease),
    deviceCount: () => weightedDevices(membership.view),
    devices: (disks) => {
      const { view, devices } = membership;
      const all = view.devices.flatMap((one) => (one?.weight ? one : []));
      const own = view.classes?.includes(disks) ? devicesOfClass(all, disks) : all;
      return own.flatMap(({ id }) => devices.get(id) ?? []);
    },
    clock,
    random,
    log,
    observers,
    memoryBudget,
  });
  return objects;
}

export interface ObjectListenerParts extends Omit<ApiParts, 'salt'> {
  readonly masterKeys: FolderKeys;
  readonly baseAddress: BaseAddress;
  readonly tls: ServerTls | undefined;
  readonly served: Pick<
    Parameters<typeof createS3Server>[0],
    | 'objects'
    | 'authenticator'
    | 'stored'
    | 'traffic'
    | 'requests'
    | 'isPaused'
    | 'iamChanges'
    | 'prepare'
  >;
}

export async function listenForObjects(
  { folder, membership, baseAddress, masterKeys, tls, served, workers }: ObjectListenerParts,
  { clock, settings, random, log, observers, memoryBudget, metrics, net, machine }: ServerContext,
  opened: AsyncDisposableStack,
): Promise<ObjectApi> {
  const audit = openAuditOutbox(served.objects.records, { clock, random, log, observers }, opened);
  // It runs after both listeners have closed.
  opened.defer(() => served.requests?.flush());
  const listenerOf = (service: 's3' | 'swift') => ({
    ...served,
    audit,
    ...(tls && { tls }),
    address: movedAddressOf(baseAddress, service, settings.api),
    firstSitePort: firstSitePortOf(baseAddress.portBase),
    workers: workers && { threads: workers.threads, balance: workers.balances.http },
    net,
    proxies: trustedProxiesOf(settings.api),
    settings: settings.proxy,
    clock,
    random,
    log,
    observers,
    memoryBudget,
    busyMs: () => machine.busyMs(),
    metrics,
  });
  const s3 = await createS3Server({
    ...listenerOf('s3'),
    ...(workers && { iamChanges: workers.counters.iamChanges }),
    foreignStores: replicationTargets(secretFilePath(folder, settings, 'replication-targets.yaml')),
    outgoing: outgoingGateOf(folder),
    allReadStoredTargets: () => admitsOnly(membership.map, storedTargetsRelease),
    s3: settings.s3,
    swift: settings.swift,
    version,
    secret: masterKeys,
    sessionKey: followSecret(folder, sessionKeyFile, clock),
  });
  opened.defer(() => s3.close());
  if (settings.api.sftp && (workers?.threads.self ?? 0) === 0) {
    const address = movedAddressOf(baseAddress, 'sftp', settings.api);
    const sftp = await s3.listenSftp(net, address, followHostKey(folder, clock));
    opened.defer(() => sftp.close());
  }
  const swift = await createSwiftServer({
    ...listenerOf('swift'),
    swift: settings.swift,
    notifier: s3.notifier,
    admission: s3.admission,
  });
  opened.defer(() => swift.close());
  return { swift: swift.serve, s3: s3.serve };
}
