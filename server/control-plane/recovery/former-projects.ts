/** The projects that a new database takes over, when a start from the data disks finds none. */
import type { ProjectSummary } from '#core/identity';
import { unlessMissing } from '#core/operations';
import { StoredProjects } from '#core/recovery/stored-projects';
import { fromDisksMarkerPath } from '#membership/folder/data-disk-markers';
import type { DataFolder } from '#membership/folder/data-folder';
import { isInternal } from '#objects';
import { accountOf, isProjectId } from '#proxy/authenticator';
import type { DataPlane } from '../../interfaces/plane-interfaces.ts';
import { imageContainer } from '../../interfaces/storage-calls.ts';

export async function formerProjects(
  folder: DataFolder,
  data: DataPlane,
): Promise<ProjectSummary[]> {
  if (!folder.files.existsSync(fromDisksMarkerPath(folder))) return [];
  const owners = (await data.storedAccounts()).map((account) => account.replace(/^AUTH_/, ''));
  const projects = await new StoredProjects(data.tables).former(owners.filter(isProjectId));
  if (projects.some(({ name }) => name === 'service')) return projects;
  // Releases up to 0.6 stored no names, and only this project's data is known as images.
  for (const [at, project] of projects.entries()) {
    const opening = data.objects.containers.open(accountOf(project.id), imageContainer);
    const images = await unlessMissing(opening);
    if (images !== undefined && isInternal(images))
      return projects.with(at, { ...project, name: 'service' });
  }
  return projects;
}
