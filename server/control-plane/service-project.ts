/** The project that owns the cloud's internal data, such as images. */

import { Failure } from '#common';
import type { Identity } from '#core/identity';

export const serviceProjectName = 'service';

export async function serviceProject(identity: Pick<Identity, 'projectId'>): Promise<string> {
  const project = await identity.projectId(serviceProjectName);
  if (project !== undefined) return project;
  throw new Failure(
    'missing',
    'no-service-project',
    'The project named service is missing. If it was renamed, restore its name. If it was deleted, restore a backup of the control plane, or create it and upload the images again. Then restart the cloud',
  );
}
