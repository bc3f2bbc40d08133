/** Recovery after a database restore. It opens after every service has registered its workflows. */

import { syncFolder } from '#membership/folder/data-folder';
import { expiryHoldFile, newSiteMarkerPath } from '#membership/folder/restore-marker';
import { about } from '#membership/status/status-parts';
import { recoveryCalls } from '../calls/recovery-calls.ts';
import { followRevocations } from '../recovery/follow-revocations.ts';
import { openRecovery } from '../recovery/open-recovery.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'recovery'> = async (parts) => {
  const { core, data, folder, services, context, opened } = parts;
  const { gateway, objects, tables } = data;
  if (!services.isEnabled('compute') || services.find('compute') !== undefined)
    folder.files.rmSync(newSiteMarkerPath(folder), { force: true });
  const recovery = await openRecovery(
    {
      ...core,
      folder,
      gateway,
      objects,
      tables,
      isRestoring: () => data.isRestoring(),
      releaseLifecycle: async () => {
        await objects.releaseLifecycle();
        folder.files.rmSync(folder.path(expiryHoldFile), { force: true });
        syncFolder(folder.files, folder.root);
      },
      copying: services.find('key-manager')?.copying,
      services: () => {
        const secrets = services.get('key-manager');
        return {
          secrets,
          keyCopies: secrets.keyCopies,
          volumes: services.get('volume').recovery,
          images: services.isEnabled('image') ? services.get('image') : undefined,
          compute: services.isEnabled('compute') ? services.get('compute') : undefined,
        };
      },
    },
    context,
    opened,
  );
  await followRevocations(core, parts.revocations, context, opened);
  return {
    provides: undefined,
    calls: recoveryCalls(recovery, core),
    status: async () => about('restore', { problems: await recovery.problems() }),
  };
};
