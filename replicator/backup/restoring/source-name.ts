/** A bucket is restored by an import, whose source names a repository and a backup. */
import { type ImportStatus, importWorkKind, indexedContainers } from '#objects';
import type { CloudParts } from '../cloud-parts.ts';

const prefix = '@backup';

export const sourceName = (repositoryId: string, id: string): string =>
  `${prefix}/${repositoryId}/${id}`;

export function parseSourceName(source: string) {
  const [kind, repositoryId = '', id = ''] = source.split('/');
  return kind === prefix ? { repositoryId, id } : undefined;
}

export async function listRestoringBuckets({ objects, imports }: CloudParts) {
  const running: ImportStatus[] = [];
  for await (const name of indexedContainers(objects.workIndex, importWorkKind)) {
    const status = await (await imports()).find(name);
    if (status?.state === 'active' && parseSourceName(status.source)) running.push(status);
  }
  return running;
}
