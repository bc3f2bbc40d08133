/** Containers and objects, by the Swift API. */
import { Collection } from '../../live/collection.ts';
import { call, Problem } from '../http.ts';
import { upload } from '../upload.ts';
import { pathOf, root } from './object-paths.ts';
import { sendSliced, slicedFrom, slicesOf } from './segments.ts';

export interface Container {
  readonly id: string;
  readonly count: number;
  readonly bytes: number;
}

/** A file, or a folder that names begin with. */
export interface Entry {
  /** The whole name. */
  readonly id: string;
  readonly isFolder: boolean;
  readonly bytes: number;
  readonly changed: string;
  readonly type: string;
  /** Its bytes lie in slices of their own. */
  readonly isSliced: boolean;
}

/** Of a folder, which may have millions. */
export const shownMax = 200;

type Listed = readonly {
  readonly name?: string;
  readonly subdir?: string;
  readonly count?: number;
  readonly bytes?: number;
  readonly last_modified?: string;
  readonly content_type?: string;
  readonly slo_etag?: string;
}[];

export const containers = new Collection<Container>(async () =>
  (await call<Listed>(`${root()}?format=json`)).map(({ name = '', count = 0, bytes = 0 }) => ({
    id: name,
    count,
    bytes,
  })),
);

/** What lies directly in a folder; `begins` is how the names begin that are looked for. */
export async function entriesIn(
  container: string,
  folder: string,
  begins = '',
): Promise<readonly Entry[]> {
  const query = new URLSearchParams({ format: 'json', delimiter: '/', limit: String(shownMax) });
  if (folder + begins !== '') query.set('prefix', folder + begins);
  const listed = await call<Listed>(`${root()}/${pathOf(container)}?${query}`);
  return listed
    .map(({ name, subdir, bytes = 0, last_modified: changed = '', ...more }) => ({
      id: subdir ?? name ?? '',
      isFolder: subdir !== undefined,
      bytes,
      changed,
      type: more.content_type ?? '',
      isSliced: more.slo_etag !== undefined,
    }))
    .filter(({ id }) => id !== folder);
}

/** Where files can lie, by the names that operators gave. */
export interface StoragePolicy {
  readonly id: string;
  readonly isDefault: boolean;
}

export const storagePolicies = new Collection<StoragePolicy>(async () => {
  const { swift } = await call<{
    swift: { policies: readonly { name: string; default?: boolean }[] };
  }>('/api/object-store/info');
  return swift.policies.map((one) => ({ id: one.name, isDefault: one.default === true }));
});

/** A policy is for good; without one the container gets the default. */
export async function createContainer(name: string, policy?: string): Promise<void> {
  const headers = policy === undefined ? {} : { 'X-Storage-Policy': policy };
  await call(`${root()}/${pathOf(name)}`, { method: 'PUT', headers });
  containers.touch();
}

/** What large files leave there goes with it. */
export async function deleteContainer(name: string): Promise<void> {
  const slices = containers.items.value?.find(({ id }) => id === slicesOf(name));
  await call(`${root()}/${pathOf(name)}`, { method: 'DELETE' });
  if (slices?.count === 0) await call(`${root()}/${pathOf(slices.id)}`, { method: 'DELETE' });
  containers.touch();
}

interface BulkAnswer {
  readonly Errors: readonly (readonly [name: string, why: string])[];
}

const atOnceMax = 1_000;

/** Any number of objects, by their whole names. */
export async function deleteAll(container: string, names: readonly string[]): Promise<void> {
  for (let at = 0; at < names.length; at += atOnceMax) {
    const lines = names.slice(at, at + atOnceMax).map((name) => pathOf(container, name));
    const headers = { 'Content-Type': 'text/plain', Accept: 'application/json' };
    const { Errors: errors } = await call<BulkAnswer>(`${root()}?bulk-delete`, {
      method: 'POST',
      headers,
      body: lines.join('\n'),
    });
    const [first] = errors;
    if (first !== undefined) throw new Error(first.join(': '));
  }
  containers.touch();
}

const listingMax = 10_000;

/** All objects whose names begin so; none where there is no such container. */
export async function namesIn(container: string, prefix: string): Promise<readonly string[]> {
  const names: string[] = [];
  try {
    for (;;) {
      const marker = names.at(-1) ?? '';
      const query = new URLSearchParams({ format: 'json', prefix, marker });
      const path = `${root()}/${pathOf(container)}?${query}`;
      const page = await call<Listed>(path, { mayBeRefused: true });
      names.push(...page.map(({ name = '' }) => name));
      if (page.length < listingMax) return names;
    }
  } catch (error) {
    if (error instanceof Problem && error.status === 404) return names;
    throw error;
  }
}

export async function deleteFolder(container: string, folder: string): Promise<void> {
  await deleteAll(container, await namesIn(container, folder));
}

/** With its slices, unless a former version still needs them. */
export const deleteObject = (
  container: string,
  { id, isSliced }: Pick<Entry, 'id' | 'isSliced'>,
  { keepalive, keepsVersions }: { readonly keepalive: boolean; readonly keepsVersions: boolean },
): Promise<void> => {
  const query = isSliced && !keepsVersions ? '?multipart-manifest=delete' : '';
  return call(`${root()}/${pathOf(container, id)}${query}`, { method: 'DELETE', keepalive });
};

/** Sends a file; `progress` is told how many bytes have gone. */
export const sendObject = (
  container: string,
  name: string,
  file: File,
  progress: (bytes: number) => void,
): Promise<void> => {
  if (file.size > slicedFrom) return sendSliced(container, name, file, progress);
  const type = file.type || 'application/octet-stream';
  return upload(`${root()}/${pathOf(container, name)}`, file, type, progress);
};

/** The address of a download, good once; of a former version where one is named. */
export async function downloadOf(
  container: string,
  name: string,
  version?: string,
): Promise<string> {
  const query = version === undefined ? '' : `?version-id=${version}`;
  const path = `${root()}/${pathOf(container, name)}`.slice('/api'.length) + query;
  return (await call<{ url: string }>('/downloads', { method: 'POST', body: { path } })).url;
}
