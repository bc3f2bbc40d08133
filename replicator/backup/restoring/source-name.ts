/** A bucket is restored by an import, whose source names a repository and a backup. */
import { type ImportStatus, importWorkKind, indexedContainers } from '#objects';
import type { CloudParts } from '../cloud-parts.ts';

const prefix = '@backup';

export type RestoreScope = 'cloud' | 'bucket';

export const sourceName = (repositoryId: string, id: string, scope: RestoreScope): string =>
  `${prefix}/${repositoryId}/${id}/${scope}`;

export function parseSourceName(source: string) {
  const [kind, repositoryId = '', id = '', last] = source.split('/');
  const scope: RestoreScope = last === 'cloud' ? last : 'bucket';
  return kind === prefix ? { repositoryId, id, scope } : undefined;
}

/** The buckets that the restore of the cloud has left incomplete on request. */
export async function listCancelledBuckets({ imports }: CloudParts): Promise<string[]> {
  return (await (await imports()).list())
    .filter(
      ({ state, source }) => state === 'cancelled' && parseSourceName(source)?.scope === 'cloud',
    )
    .map(({ container }) => `the rest of bucket ${container}, whose import was cancelled`);
}

export async function listRestoringBuckets({ objects, imports }: CloudParts) {
  const running: ImportStatus[] = [];
  for await (const name of indexedContainers(objects.workIndex, importWorkKind)) {
    const status = await (await imports()).find(name);
    if (status?.state === 'active' && parseSourceName(status.source)) running.push(status);
  }
  return running;
}
