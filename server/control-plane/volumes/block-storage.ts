/** Opens the volume service over the block gateway. Backups are objects of the volume's project. */

import { checkBackupBucket, findBackupBucket } from '#block-gateway/backup-stores/backup-targets';
import { s3Backups } from '#block-gateway/backup-stores/s3-backups';
import { checkChain, deleteBackup } from '#block-gateway/backups';
import { authenticatorFor } from '#cloud/identity';
import {
  type BackupCatalog,
  type BackupStores,
  type BlockStorage,
  createBlockStorage,
  type EngineBackupStore,
  type ExportListeners,
  type MirrorLink,
  type VolumeImages,
  type VolumeKeys,
} from '#cloud/volume';
import type { BackupTargets } from '#common/http/s3-targets';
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
import { ensureContainer } from '../images/image-objects.ts';
import { serviceProject } from '../service-project.ts';
import { poolSpace } from '../usable-space.ts';
import { isFound } from './container-backups.ts';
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
  readonly backupCatalog: BackupCatalog;
  readonly regions: MirrorLink;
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
    engine: { ...gateway.volumes, checkBackup: checkChain, deleteBackup },
    images: parts.images,
    keys: parts.keys,
    objects: volumeObjects({
      objects: parts.objects,
      identity,
      endpoints: parts.endpoints,
      imageAccount,
      imageContainer,
    }),
    backups: backupStores(parts.objects, parts.backupTargets, context),
    backupCatalog: parts.backupCatalog,
    regions: parts.regions,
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
    authenticate: authenticatorFor(identity, 'volumev3'),
  });
}

/** `TARGET:BUCKET` is an external bucket; any other name is a container of the project. */
function backupStores(
  objects: ObjectStore,
  targets: BackupTargets,
  context: ServerContext,
): BackupStores {
  return {
    check: (project, container) => checkBackupBucket(targets, project, container),
    open: (project, container) => {
      const location = findBackupBucket(targets, container);
      return location === undefined
        ? backupStore(objects, accountOf(project), container)
        : s3Backups(location, { clock: context.clock, random: context.random });
    },
  };
}

/** A container in the project's account, created with the first backup. */
function backupStore(objects: ObjectStore, account: string, name: string): EngineBackupStore {
  const open = () => objects.containers.open(account, name);
  const ensure = () => ensureContainer(objects, account, name);
  return {
    put: async (object, chunks) => {
      const body = Buffer.concat(chunks);
      await objects.objects.put({ container: await ensure(), name: object, body });
    },
    get: async (object) => {
      const stored = await objects.objects.get({ container: await open(), name: object });
      const chunks: Buffer[] = [];
      for await (const chunk of stored.read(0, stored.info.size)) chunks.push(Buffer.from(chunk));
      return Buffer.concat(chunks);
    },
    has: (object) =>
      isFound(async () => objects.objects.get({ container: await open(), name: object })),
    delete: async (object) => {
      await objects.objects.delete({ container: await open(), name: object });
    },
  };
}
