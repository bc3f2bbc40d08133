/** Monitor plug-ins. They are a separate service, so that a broken file does not stop metering. */
import { plugInMonitors } from '#cloud/metering';
import type { OpenService } from './service.ts';

export const open: OpenService<'monitors'> = async ({ core, folder }) => {
  const admin = (await core.identity.projectId('admin')) ?? null;
  return { provides: await plugInMonitors(folder.path('monitors'), admin) };
};
