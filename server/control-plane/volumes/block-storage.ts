/** Opens the volume service over the block gateway. Backups are objects of the volume's project. */

import { checkBackupBucket, findBackupBucket } from '#block-gateway/backup-stores/backup-targets';
import { s3Backups } from '#block-gateway/backup-stores/s3-backups';
import { checkBackup, deleteBackup } from '#block-gateway/backups';
import type { BackupTargets } from '#common/http/s3-targets';
import { newPassphrase } from '#common/input/secrets';
import type { OutgoingGate } from '#common/outgoing-gate';
import { authenticatorFor } from '#core/identity';
import {
  type BackupCatalog,
  type BackupStores,
  type BlockStorage,
  createBlockStorage,
  type ExportListeners,
  type MirrorLink,
  type ShareAccess,
  type VolumeImages,
  type VolumeKeys,
} from '#core/volume';
import type { Endpoints } from '#membership/endpoints';
import type { CloudStatus } from '#membership/status/cloud-status';
import { accountOf } from '#proxy/authenticator';
import {
  type GatewayCalls,
  imageContainer,
  type ObjectStore,
} from '../../interfaces/storage-calls.ts';
import type { ServerContext } from '../../process/context.ts';
import type { ControlCore } from '../core.ts';
import { serviceProject } from '../service-project.ts';
import { poolSpace } from '../usable-space.ts';
import { containerBackups } from './container-backups.ts';
import { volumeObjects } from './volume-objects.ts';

export interface BlockStorageParts
  extends Pick<ControlCore, 'state' | 'operations' | 'quotas' | 'identity'> {
  readonly objects: ObjectStore;
  readonly gateway: GatewayCalls;
  readonly images: VolumeImages;
  readonly keys: VolumeKeys;
  readonly endpoints: Endpoints;
  readonly listeners: ExportListeners;
  /** External backup targets, by name. */
  readonly backupTargets: BackupTargets;
  readonly outgoing: OutgoingGate;
  readonly backupCatalog: BackupCatalog;
  readonly regions: MirrorLink;
  readonly shares: ShareAccess;
  readonly serversOf: Parameters<typeof createBlockStorage>[0]['serversOf'];
  readonly status: () => Promise<CloudStatus>;
}

export async function openBlockStorage(
  parts: BlockStorageParts,
  context: ServerContext,
): Promise<BlockStorage> {
  const { state, operations, quotas, identity, gateway } = parts;
  const nbd = new URL(parts.endpoints.nbd);
  const imageAccount = accountOf(await serviceProject(identity));
  return await createBlockStorage({
    state,
    operations,
    quotas,
    engine: { ...gateway.volumes, checkBackup, deleteBackup },
    images: parts.images,
    keys: parts.keys,
    objects: volumeObjects({
      objects: parts.objects,
      identity,
      endpoints: parts.endpoints,
      imageAccount,
      imageContainer,
    }),
    backups: backupStores(parts, context),
    backupCatalog: parts.backupCatalog,
    regions: parts.regions,
    shares: parts.shares,
    serversOf: parts.serversOf,
    users: {
      newRecord: (token) => identity.newRecord(token),
      recordOfDelegation: (delegation) => identity.recordOfDelegation(delegation),
      stateOf: (record, projectId) => identity.credentials.stateOf(record, projectId),
    },
    projects: { exists: (id) => identity.hasProject(id) },
    settings: context.settings.volume,
    host: context.name,
    nbd: {
      host: nbd.hostname,
      port: Number(nbd.port),
      socketPath: gateway.socketPath,
      listeners: parts.listeners,
    },
    exportIscsi: gateway.exportIscsi,
    space: async () => poolSpace(await parts.status()),
    clock: context.clock,
    random: context.random,
    log: context.log.child({ room: 'volume' }),
    observers: context.observers,
    authenticate: authenticatorFor(identity, 'volumev3'),
  });
}

/** `TARGET:BUCKET` is an external bucket; any other name is a container of the project. */
function backupStores(
  { objects, backupTargets: targets, outgoing }: BlockStorageParts,
  context: ServerContext,
): BackupStores {
  return {
    check: (project, container) => checkBackupBucket(targets, project, container),
    findTarget: (container) => {
      const target = findBackupBucket(targets, container)?.target;
      // The passphrase is read as `--passphrase-file` reads it, since that is how another cloud
      // opens the backups.
      return target?.passphrase === undefined
        ? target
        : { passphrase: newPassphrase(target.passphrase) };
    },
    open: (project, container) => {
      const location = findBackupBucket(targets, container);
      return location === undefined
        ? containerBackups(objects, accountOf(project), container)
        : s3Backups({ ...location, outgoing }, { clock: context.clock, random: context.random });
    },
  };
}
