/** The volume service (Cinder), and the `pileus volume` commands. */
import { backupCatalog } from '../recovery/backup-catalog.ts';
import { volumeCalls } from '../roles/calls/volume-calls.ts';
import { readBackupTargets } from '../roles/volumes/backup-targets.ts';
import { openBlockStorage } from '../roles/volumes/block-storage.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'volume'> = async (parts) => {
  const { controller, data, folder, services, context } = parts;
  const { objects, gateway, endpoints } = data;
  const images = services.get('image');
  const blockStorage = await openBlockStorage(
    {
      ...{ ...controller, objects, gateway, endpoints, nbd: endpoints.nbd, status: data.status },
      images: { ...images.forVolumes, find: images.forVolumes.look },
      keys: services.get('key-manager').forVolumes,
      backupTargets: readBackupTargets(folder.path('backup-targets.yaml')),
      backupCatalog: backupCatalog(data.tables),
    },
    context,
  );
  const { identity, admin } = controller;
  return {
    provides: blockStorage,
    apis: { '/volume': blockStorage.service },
    calls: volumeCalls({
      ...{ gateway, objects, identity, admin, folder, endpoints },
      images: images.local,
    }),
  };
};
