/** The project that owns the cloud's internal data, such as images. */
import type { Identity } from '#cloud/identity';
import { Failure } from '#common';

export async function serviceProject(identity: Pick<Identity, 'projectId'>): Promise<string> {
  const project = await identity.projectId('service');
  if (project !== undefined) return project;
  throw new Failure(
    'missing',
    'no-service-project',
    'The project named service is missing. Restart the cloud to create it',
  );
}
