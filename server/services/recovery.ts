/** Recovery after a restore of the database. It is opened last, when every service has added its workflows. */
import { openRecovery } from '../recovery/open-recovery.ts';
import { recoveryCalls } from '../roles/calls/recovery-calls.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'recovery'> = async (parts) => {
  const { controller, data, folder, services, context, opened } = parts;
  const { gateway, objects, tables } = data;
  const secrets = services.get('key-manager');
  const recovery = await openRecovery(
    {
      ...{ ...controller, folder, gateway, objects, tables, secrets },
      keyCopies: secrets.keyCopies,
      images: services.get('image'),
      compute: services.get('compute'),
      volumes: services.get('volume').recovery,
    },
    context,
    opened,
  );
  return {
    provides: undefined,
    calls: recoveryCalls(recovery, controller),
    status: async () => ({ problems: await recovery.problems() }),
  };
};
