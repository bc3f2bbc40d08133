/** Requests to the stack's own account in the object store. */
import { mapsIn, textMapIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { refused } from '../entity.ts';
import type { Resource, ServiceRequest } from '../type.ts';

export type Headers = Readonly<Record<string, string>>;

export interface SwiftRequest extends Pick<ServiceRequest, 'method' | 'headers'> {
  /** Without it, the request is for the account. */
  readonly container?: string;
  readonly object?: string;
  readonly query?: string;
}

export interface SwiftResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  readonly accountUrl: string;
}

export const accountOf = ({ stack }: Resource): string => `AUTH_${stack.projectId}`;

export async function callSwift(
  resource: Resource,
  { container, object, query, ...request }: SwiftRequest,
): Promise<SwiftResponse | undefined> {
  // Such a name would address the account or an object. Adoption data can contain any name.
  if (container === '' || container?.includes('/'))
    throw refused(`"${container}" is not a container name: it is empty or contains a slash`);
  const names = [accountOf(resource), container, object].filter((name) => name !== undefined);
  const path = `/${names.map(encodeURIComponent).join('/')}${query === undefined ? '' : `?${query}`}`;
  const answer = await resource.request({ ...request, service: 'object_store', path });
  if (answer === undefined) return undefined;
  return {
    status: Number(answer.status),
    headers: textMapIn(answer.headers),
    text: textOf(answer.text ?? ''),
    accountUrl: `${textOf(answer.url ?? '')}/${accountOf(resource)}`,
  };
}

export const showContainer = (resource: Resource, container: string) =>
  callSwift(resource, { method: 'GET', container, query: 'limit=0' });

/** Lists the first objects with their versions and delete markers, newest version first. */
export async function listVersions(
  resource: Resource,
  container: string,
  limit: number,
): Promise<ValueMap[]> {
  const query = `versions&format=json&limit=${limit}`;
  const answer = await callSwift(resource, { method: 'GET', container, query });
  const entries = JSON.parse(answer?.text || '[]') as Value;
  return mapsIn(entries);
}

export const versionQuery = ({ version_id: id = 'null' }: ValueMap): string =>
  `version-id=${textOf(id)}`;

const purgedAtOnce = 16;
const purgedPerStep = 256;

export async function purgeSome(resource: Resource, container: string, { headers }: SwiftResponse) {
  // Otherwise each deletion would move an object out of, or into, the archive container.
  if ('x-versions-location' in headers || 'x-history-location' in headers)
    await callSwift(resource, {
      method: 'POST',
      container,
      headers: { 'x-versions-location': '' },
    });
  const entries = await listVersions(resource, container, purgedPerStep);
  const remove = (entry: ValueMap) =>
    callSwift(resource, {
      method: 'DELETE',
      container,
      object: textOf(entry.name ?? ''),
      ...('x-versions-enabled' in headers ? { query: versionQuery(entry) } : {}),
    });
  const objects = [...Map.groupBy(entries, ({ name }) => name).values()];
  for (let first = 0; first < objects.length; first += purgedAtOnce)
    await Promise.all(
      objects.slice(first, first + purgedAtOnce).map(async (versions) => {
        for (const version of versions) await remove(version);
      }),
    );
  return entries.length;
}
