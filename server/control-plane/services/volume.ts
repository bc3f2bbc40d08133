/** The volume service (Cinder), and the `pileus volume` commands. */
import { beginUsage } from '#cloud/usage';
import {
  currentVolumeUsage,
  type MirrorPeer,
  type VolumeImages,
  type VolumeKeys,
} from '#cloud/volume';
import { systemClock } from '#common';
import { readBackupTargets } from '#common/http/s3-targets';
import { volumeCalls } from '../calls/volume-calls.ts';
import { backupCatalog } from '../recovery/backup-catalog.ts';
import { mirrorRecords } from '../recovery/mirror-records.ts';
import { serviceLink } from '../regions.ts';
import { openBlockStorage } from '../volumes/block-storage.ts';
import type { OpenService, OtherServices } from './service.ts';

export const open: OpenService<'volume'> = async (parts) => {
  const { core, data, folder, services, context } = parts;
  const { objects, gateway, endpoints } = data;
  for (const kind of ['volume', 'snapshot', 'backup'] as const)
    await beginUsage(core.state, kind, systemClock.latestUs(), currentVolumeUsage(kind));
  const blockStorage = await openBlockStorage(
    {
      ...core,
      objects,
      gateway,
      endpoints,
      status: data.status,
      images: imagesOf(services),
      keys: keysOf(services),
      backupTargets: readBackupTargets(folder.path('backup-targets.yaml')),
      backupCatalog: backupCatalog(data.tables),
      regions: {
        ...serviceLink<MirrorPeer>(data, 'mirrors'),
        engine: gateway.volumes,
        records: mirrorRecords(data.tables),
        isJoined: core.identity.isJoined,
      },
    },
    context,
  );
  parts.opened.add(() => blockStorage.close());
  blockStorage.onGrown(async (volumeId, sizeGib) => {
    if (await services.find('host-registry')?.disks.hasVolume(volumeId))
      await services.get('compute').diskGrown(volumeId, sizeGib);
  });
  const { identity, admin } = core;
  return {
    provides: blockStorage,
    status: async () => ({
      problems: identity.isJoined() ? await (await blockStorage.mirrors()).problems() : [],
    }),
    apis: { '/volume': blockStorage.service },
    calls: volumeCalls({
      gateway,
      objects,
      identity,
      admin,
      folder,
      endpoints,
      images: { volumeOf: async (image) => services.get('image').local.volumeOf(image) },
    }),
  };
};

/** Looked up at each use, like keys, so that other volumes work while those services are down. */
function imagesOf(services: OtherServices): VolumeImages {
  const images = () => services.get('image').forVolumes;
  return {
    find: async (...call) => images().describe(...call),
    volumeOf: async (...call) => images().volumeOf(...call),
    create: async (...call) => images().create(...call),
    fill: async (...call) => images().fill(...call),
    abandon: async (...call) => images().abandon(...call),
  };
}

function keysOf(services: OtherServices): VolumeKeys {
  const keys = () => services.get('key-manager').forVolumes;
  return {
    ensure: async (...call) => keys().ensure(...call),
    hold: async (...call) => keys().hold(...call),
    release: async (...call) => keys().release(...call),
    owned: async (...call) => keys().owned(...call),
    heldByOthers: async (...call) => keys().heldByOthers(...call),
    move: async (...call) => keys().move(...call),
  };
}
