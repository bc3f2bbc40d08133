/** Opens the block gateway, which serves volumes over NBD and iSCSI. */

import {
  type BlobHolds,
  type ClusterTraits,
  createNbdServer,
  createNbdTls,
  createVolumes,
  type VolumeExportsOptions,
  type VolumeThreadsOptions,
  volumeExports,
} from '#block-gateway';
import { Iscsi } from '#block-gateway/iscsi/iscsi';
import { randomHex } from '#common';
import { type DataFolder, ensureSecret } from '#membership/folder/data-folder';
import { findMemberId } from '#membership/folder/member-id';
import { type KeySources, volumeKeys } from '#membership/folder/volume-keys';
import { addressOf, portalOf } from '#membership/ports';
import type { Cluster } from '#quorum';
import type { TlsIdentity } from '#wire';
import { allowGuestAccess, hostSocketOf } from '../../host/guest-sockets.ts';
import type { FindMember, Gateway } from '../../interfaces/gateway.ts';
import type { ServerContext } from '../../process/context.ts';
import { watchNewLogGaps } from './log-gaps.ts';
import { explainAbsence, type IsRestoring } from './restoring.ts';

export interface GatewayParts {
  readonly isRestoring: IsRestoring;
  readonly folder: DataFolder;
  readonly cluster: Cluster;
  readonly keySources: KeySources;
  readonly certificates: TlsIdentity;
  readonly holds: BlobHolds;
  readonly traits: ClusterTraits;
  /** Whether a compute host may open a disk. */
  readonly isDiskAt: NonNullable<VolumeExportsOptions['isAt']>;
  readonly projects: NonNullable<VolumeExportsOptions['projects']>;
  readonly workers: VolumeThreadsOptions | undefined;
}

/** The name that a volume's head row records as its holder. */
export const gatewayName = (clusterId: string, processName: string): string =>
  `${clusterId}/${processName}`;

export async function openGateway(
  parts: GatewayParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Gateway> {
  const { folder, cluster, keySources, holds, traits, isDiskAt, certificates, workers } = parts;
  const { random, memoryBudget, metrics } = context;
  const settings = context.settings.gateway;
  const log = context.log.child({ room: 'gateway' });
  const { observers } = context;
  const common = { clock: context.clock, log, observers, memoryBudget };
  await folder.disk.makeDirectory(folder.path('gateway'));
  // `noteRouting` sets these two variables, because a single machine can become a member while it
  // runs.
  let findMember: FindMember | undefined;
  let isMember = findMemberId(folder) !== undefined;
  // A member's clients wait until it can reach the holders of their volumes.
  const routing = isMember ? Promise.withResolvers<void>() : undefined;
  const keys = volumeKeys(folder, random, { ...keySources, isMember: () => isMember });
  const secret = ensureSecret(folder, 'volume-attachments', () => randomHex(random, 32));
  const local = { disk: folder.disk, folder: folder.path('gateway') };
  const memory = await context.machine.openMemory({ ...local, clock: context.clock, random, log });
  const { hasLogGap, markSeen } = watchNewLogGaps(folder, context.clock);
  const volumes = await createVolumes({
    hasLogGap,
    tables: cluster.tables,
    blobs: cluster.blobs,
    cluster: traits,
    findMember: (gateway) => findMember?.(gateway),
    ...local,
    memory,
    // Without shared memory there is no koffi to pass sockets with, or no Linux.
    workers: memory && workers,
    gateway: gatewayName(context.clusterId, context.name),
    secret: Buffer.from(secret, 'hex'),
    keys,
    holds,
    settings,
    memoryBytes: context.machine.memoryBytes,
    random,
    metrics,
    ...common,
  });
  opened.defer(() => volumes.close());
  const server = createNbdServer({
    metrics,
    exports: volumeExports(volumes, {
      openExports: settings.openExports,
      ready: routing?.promise,
      // A member holds all keys anyway, and its guests must not depend on the controller.
      trustsLocalGuests: () => isMember,
      isAt: isDiskAt,
      projects: parts.projects,
      explain: explainAbsence(parts.isRestoring, 'conflict'),
    }),
    tls: createNbdTls({ certificates, pskOf: (identity) => volumes.attachments.pskOf(identity) }),
    settings,
    net: context.net,
    ...common,
  });
  opened.defer(() => server.close());
  const { accept } = server;
  const socketPath = folder.path('run', 'nbd.sock');
  const socketOf = (host: string) => hostSocketOf(folder, host);
  const listenAt = (path: string, client?: { readonly host: string }) => {
    folder.files.rmSync(path, { force: true });
    return server.listen({ path }, client);
  };
  const admitted = new Set<string>();
  // The controller of a cluster can call `exportIscsi` while this member is still starting.
  const iscsi = Promise.withResolvers<Iscsi>();
  return {
    volumes,
    keys,
    socketPath,
    socketOf,
    admit: async (host) => {
      if (admitted.has(host)) return;
      admitted.add(host);
      await listenAt(socketOf(host), { host });
      allowGuestAccess(socketOf(host));
    },
    accept,
    serveHost: (host, stream) => accept(stream, { local: false, remote: true, host }),
    noteRouting: (find) => {
      findMember = find;
      isMember = true;
      routing?.resolve();
    },
    exportIscsi: async (volume, attachment) => (await iscsi.promise).ensure(volume, attachment),
    iscsiAttachments: async (volume) => (await iscsi.promise).attachmentsOf(volume),
    restoreIscsi: async (...call) => (await iscsi.promise).restore(...call),
    isRestoring: parts.isRestoring,
    async listen(baseAddress) {
      await server.listen(addressOf(baseAddress, 'nbd'));
      await listenAt(socketPath);
      void volumes
        .closeLeft()
        .then(() =>
          markSeen().catch((err: unknown) =>
            log.warn({ err }, 'could not mark a gap in a log as seen'),
          ),
        );
      const targets = new Iscsi({
        folder: folder.path('iscsi'),
        portal: portalOf(baseAddress, settings),
        tables: cluster.tables,
        isMember: () => isMember,
        volumes,
        accept,
        random,
        net: context.net,
        ...common,
      });
      iscsi.resolve(targets);
      return { close: () => targets.close().finally(() => server.close()) };
    },
  };
}
