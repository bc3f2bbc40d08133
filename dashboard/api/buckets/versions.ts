/** Former versions of files, in containers that keep them. */
import { call, headersAt } from '../http.ts';
import { pathOf, root } from './object-paths.ts';

export interface Version {
  readonly id: string;
  readonly bytes: number;
  readonly changed: string;
  readonly isLatest: boolean;
}

interface Listed {
  readonly name: string;
  readonly version_id: string;
  readonly bytes: number;
  readonly last_modified: string;
  readonly is_latest: boolean;
  readonly content_type: string;
}

const header = 'X-Versions-Enabled';

export const keepsVersions = async (container: string): Promise<boolean> =>
  (await headersAt(`${root()}/${pathOf(container)}`)).get(header)?.toLowerCase() === 'true';

export async function keepVersions(container: string, isWanted: boolean): Promise<void> {
  const headers = { [header]: String(isWanted) };
  await call(`${root()}/${pathOf(container)}`, { method: 'POST', headers });
}

/** The newest first. */
export async function versionsOf(container: string, name: string): Promise<readonly Version[]> {
  const query = new URLSearchParams({ versions: '', format: 'json', prefix: name });
  const listed = await call<readonly Listed[]>(`${root()}/${pathOf(container)}?${query}`);
  return listed
    .filter((one) => one.name === name && !one.content_type.startsWith('application/x-deleted'))
    .map(({ version_id: id, bytes, last_modified: changed, is_latest: isLatest }) => ({
      id,
      bytes,
      changed,
      isLatest,
    }));
}

interface Gone {
  /** The whole name. */
  readonly id: string;
  readonly name: string;
  /** What it was when it was deleted. */
  readonly last: string;
}

const goneMax = 10_000;

/** Files that were deleted from a folder, or below it, and of which there is still a version. */
export async function deletedIn(container: string, folder: string): Promise<readonly Gone[]> {
  const query = new URLSearchParams({ versions: '', format: 'json', limit: String(goneMax) });
  if (folder !== '') query.set('prefix', folder);
  const listed = await call<readonly Listed[]>(`${root()}/${pathOf(container)}?${query}`);
  const gone = new Map<string, Gone | undefined>();
  // The newest of each name comes first.
  for (const { name: id, version_id: last, is_latest, content_type } of listed) {
    const isMark = content_type.startsWith('application/x-deleted');
    if (isMark && is_latest) gone.set(id, undefined);
    else if (!isMark && gone.has(id) && gone.get(id) === undefined)
      gone.set(id, { id, name: id.slice(folder.length), last });
  }
  return [...gone.values()].filter((one) => one !== undefined);
}

export async function deleteVersions(container: string, name: string): Promise<void> {
  const query = new URLSearchParams({ versions: '', format: 'json', prefix: name });
  const listed = await call<readonly Listed[]>(`${root()}/${pathOf(container)}?${query}`);
  for (const { name: of, version_id: version } of listed)
    if (of === name)
      await call(`${root()}/${pathOf(container, name)}?version-id=${version}`, {
        method: 'DELETE',
      });
}

/** Makes a former version the present one; what was there stays as a version. */
export async function bringBack(container: string, name: string, version: string): Promise<void> {
  const path = `${root()}/${pathOf(container, name)}?version-id=${version}`;
  await call(path, { method: 'PUT' });
}
