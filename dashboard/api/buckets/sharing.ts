/** Who may use a container: its lists of readers and writers, and S3's policy, which says more. */
import { call, headersAt, Problem, reach } from '../http.ts';
import { pathOf, root } from './object-paths.ts';

/** Everybody who has the address, and who may see what lies there, too. */
const everybody = { read: '.r:*', list: '.rlistings' } as const;
const names = { read: 'X-Container-Read', write: 'X-Container-Write' } as const;

export type Openness = 'closed' | 'read' | 'list';

export interface Sharing {
  readonly openness: Openness;
  /** Ids of other projects, or whatever else Swift knows in these lists. */
  readonly readers: readonly string[];
  readonly writers: readonly string[];
  readonly storagePolicy: string;
}

const split = (text: string | null): readonly string[] =>
  (text ?? '').split(',').flatMap((part) => part.trim() || []);

export async function sharingOf(container: string): Promise<Sharing> {
  const headers = await headersAt(`${root()}/${pathOf(container)}`);
  const readers = split(headers.get(names.read));
  const isOpen = readers.includes(everybody.read);
  return {
    openness: !isOpen ? 'closed' : readers.includes(everybody.list) ? 'list' : 'read',
    readers: readers.filter((one) => one !== everybody.read && one !== everybody.list),
    writers: split(headers.get(names.write)),
    storagePolicy: headers.get('X-Storage-Policy') ?? '',
  };
}

export async function share(
  container: string,
  { openness, readers, writers }: Omit<Sharing, 'storagePolicy'>,
): Promise<void> {
  const open = { closed: [], read: [everybody.read], list: [everybody.read, everybody.list] };
  const headers = {
    [names.read]: [...open[openness], ...readers].join(','),
    [names.write]: writers.join(','),
  };
  await call(`${root()}/${pathOf(container)}`, { method: 'POST', headers });
}

const policyAt = (container: string) => `/api/s3/${pathOf(container)}?policy`;

/** JSON; empty where there is none. */
export async function policyOf(container: string): Promise<string> {
  try {
    return await (await reach(policyAt(container), { mayBeRefused: true })).text();
  } catch (error) {
    if (error instanceof Problem && error.status === 404) return '';
    throw error;
  }
}

export const setPolicy = (container: string, text: string): Promise<void> =>
  text.trim() === ''
    ? call(policyAt(container), { method: 'DELETE' })
    : call(policyAt(container), { method: 'PUT', body: text });
