/** What an administrator can learn about another project, also after its deletion. */

import { displayName, type OptionallyNamed } from '../components/name.tsx';
import { Collection, type Named } from '../live/collection.ts';
import type { AuditRecord } from './audit.ts';
import { accountPath } from './buckets/requests.ts';
import { callCompute } from './compute.ts';
import { call, unless } from './http.ts';
import { isStorageOnly } from './session.ts';
import { callVolumeApi } from './volumes/volumes.ts';

type Listed<Kind extends string> = Record<Kind, readonly OptionallyNamed[]>;

/** The names on the first page of each listing. */
export async function resourcesOf(project: string) {
  const of = `all_tenants=1&project_id=${project}`;
  const [buckets, { volumes }, servers] = await Promise.all([
    unless(403, call<readonly Named[] | undefined>(`${accountPath(project)}?format=json`)),
    callVolumeApi<Listed<'volumes'>>(`/volumes?${of}`),
    isStorageOnly() ? undefined : callCompute<Listed<'servers'>>('GET', `/servers?${of}`),
  ]);
  return {
    buckets: buckets?.map(({ name }) => name) ?? [],
    volumes: volumes.map(displayName),
    servers: servers?.servers.map(displayName) ?? [],
  };
}

/** Only the audit log keeps the names of deleted projects and users. */
const deletedOf = (kind: 'project' | 'user') =>
  new Collection<Named>(async () => {
    const path = `/api/control/v1/audit?action=identity:delete_${kind}&failed=false&limit=1000`;
    const found = await unless(403, call<{ audit: readonly AuditRecord[] }>(path));
    return (found?.audit ?? []).flatMap(({ resource_id: id, resource_name: name }) =>
      id && name ? { id, name } : [],
    );
  }, 5_000);

export const deletedProjects = deletedOf('project');
export const deletedUsers = deletedOf('user');
