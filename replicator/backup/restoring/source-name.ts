/** A bucket is restored by an import, whose source names a repository and a backup. */
import { type ImportStatus, importWorkKind, indexedContainers } from '#objects';
import type { CloudParts } from '../cloud-parts.ts';

const prefix = '@backup';

export type RestoreScope = 'cloud' | 'bucket';

/** The keys that are restored. Without either field, all keys are. */
export interface Selection {
  readonly key?: string | undefined;
  readonly prefix?: string | undefined;
}

export function sourceName(
  repositoryId: string,
  id: string,
  { scope, key, prefix: start }: Selection & { readonly scope: RestoreScope },
): string {
  const selection = key !== undefined ? `/key/${key}` : start ? `/prefix/${start}` : '';
  return `${prefix}/${repositoryId}/${id}/${scope}${selection}`;
}

export function parseSourceName(source: string) {
  const [kind, repositoryId = '', id = '', last, by, ...rest] = source.split('/');
  const scope: RestoreScope = last === 'cloud' ? last : 'bucket';
  const selection: Selection = by === undefined ? {} : { [by]: rest.join('/') };
  return kind === prefix ? { repositoryId, id, scope, ...selection } : undefined;
}

/** The common prefix of the index keys of the selected versions, after the bucket's own key. */
export const selectedPrefix = ({ key, prefix: start = '' }: Selection): string =>
  key === undefined ? start : `${key}\0`;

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
