/** Servers, and what they are made of, as the compute API has them. */
import { Collection, type Named } from '../live/collection.ts';
import { type Call, call, type Method, Problem } from './http.ts';
import { beyondStorage } from './session.ts';

/** The version of the API whose answers are read here. */
const headers = { 'OpenStack-API-Version': 'compute 2.93' };
const root = '/api/compute/v2.1';

export interface ServerAddress {
  readonly addr: string;
  readonly version: 4 | 6;
  readonly 'OS-EXT-IPS:type': 'fixed' | 'floating';
}

export interface Server extends Named {
  readonly status: string;
  readonly 'OS-EXT-STS:task_state': string | null;
  readonly addresses: Readonly<Record<string, readonly ServerAddress[]>>;
  readonly flavor: {
    readonly original_name: string;
    readonly vcpus: number;
    readonly ram: number;
    readonly disk: number;
  };
  readonly image: { readonly id: string } | '';
  readonly key_name: string | null;
  readonly created: string;
  readonly fault?: { readonly message: string };
  readonly 'os-extended-volumes:volumes_attached': readonly { readonly id: string }[];
}

export interface Flavor extends Named {
  readonly vcpus: number;
  readonly ram: number;
  readonly disk: number;
}

export interface KeyPair extends Named {
  readonly fingerprint: string;
}

export function ask<T>(method: Method, path: string, body?: unknown, more: Call = {}): Promise<T> {
  return call<T>(`${root}${path}`, {
    ...more,
    method,
    headers,
    ...(body === undefined ? {} : { body }),
  });
}

/** A page of a list is what a person looks through; whoever looks for more narrows it down. */
export const shownMax = 200;

/** What the list is narrowed down to. */
let nameLike = '';

export const servers = new Collection<Server>(
  beyondStorage(async () => {
    const query = new URLSearchParams({ limit: String(shownMax) });
    // The API reads names as regular expressions.
    if (nameLike !== '') query.set('name', nameLike.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
    return (await ask<{ servers: readonly Server[] }>('GET', `/servers/detail?${query}`)).servers;
  }),
);

export function narrowServers(name: string): void {
  nameLike = name;
  servers.touch();
}

export const flavors = new Collection<Flavor>(async () =>
  (await ask<{ flavors: readonly Flavor[] }>('GET', '/flavors/detail')).flavors.toSorted(
    (a, b) => a.ram - b.ram || a.vcpus - b.vcpus || a.disk - b.disk,
  ),
);

export const keyPairs = new Collection<KeyPair>(async () => {
  const { keypairs } = await ask<{
    keypairs: readonly { keypair: { name: string; fingerprint: string } }[];
  }>('GET', '/os-keypairs');
  return keypairs.map(({ keypair }) => ({ id: keypair.name, ...keypair }));
});

export async function createKeyPair(name: string, publicKey: string): Promise<void> {
  await ask('POST', '/os-keypairs', { keypair: { name, public_key: publicKey, type: 'ssh' } });
  keyPairs.touch();
}

export async function deleteKeyPair(name: string, keepalive = false): Promise<void> {
  await ask('DELETE', `/os-keypairs/${encodeURIComponent(name)}`, undefined, { keepalive });
  await keyPairs.refresh();
}

export interface NewServer {
  readonly name: string;
  readonly imageRef: string;
  readonly flavorRef: string;
  readonly network: string;
  readonly key_name?: string;
}

export async function createServer({ network, ...server }: NewServer): Promise<string> {
  const body = { server: { ...server, networks: [{ uuid: network }] } };
  const made = await ask<{ server: { id: string } }>('POST', '/servers', body);
  servers.touch();
  return made.server.id;
}

export const findServer = async (id: string): Promise<Server> =>
  (await ask<{ server: Server }>('GET', `/servers/${id}`)).server;

/** It can be put back for a while. */
export async function deleteServer(id: string, keepalive = false): Promise<void> {
  await ask('DELETE', `/servers/${id}?restorable=true`, undefined, { keepalive });
  deletedServers.touch();
  await servers.refresh();
}

export const deletedServers = new Collection<Server>(
  async () =>
    (await ask<{ servers: readonly Server[] }>('GET', '/servers/detail?status=SOFT_DELETED'))
      .servers,
);

/** Whether it is deleted for good now, or comes back. */
export async function settleDeleted(id: string, isWanted: boolean): Promise<void> {
  if (isWanted) await act(id, 'restore', null);
  else await ask('DELETE', `/servers/${id}`);
  deletedServers.touch();
}

/** One of the actions that the API has on a server, with what it wants to know. */
export async function act<T = undefined>(id: string, action: string, input: unknown): Promise<T> {
  const answer = await ask<T>('POST', `/servers/${id}/action`, { [action]: input });
  servers.touch();
  return answer;
}

export const logOf = async (id: string, lines: number): Promise<string> => {
  const body = { 'os-getConsoleOutput': { length: lines } };
  try {
    const path = `/servers/${id}/action`;
    return (await ask<{ output: string }>('POST', path, body, { mayBeRefused: true })).output;
  } catch (error) {
    // One that never ran has none.
    if (error instanceof Problem && error.status === 409) return '';
    throw error;
  }
};

export interface Attachment {
  readonly volumeId: string;
  readonly device: string;
}

export const attachmentsOf = async (id: string): Promise<readonly Attachment[]> =>
  (
    await ask<{ volumeAttachments: readonly Attachment[] }>(
      'GET',
      `/servers/${id}/os-volume_attachments`,
    )
  ).volumeAttachments;

export const attach = (id: string, volumeId: string): Promise<unknown> =>
  ask('POST', `/servers/${id}/os-volume_attachments`, { volumeAttachment: { volumeId } });

export const detach = (id: string, volumeId: string): Promise<unknown> =>
  ask('DELETE', `/servers/${id}/os-volume_attachments/${volumeId}`);

export interface NewFlavor {
  readonly name: string;
  readonly vcpus: number;
  /** In MiB. */
  readonly ram: number;
  /** In GiB. */
  readonly disk: number;
}

export async function createFlavor(flavor: NewFlavor): Promise<void> {
  await ask('POST', '/flavors', { flavor });
  flavors.touch();
}

export const deleteFlavor = (id: string, keepalive = false): Promise<void> =>
  ask('DELETE', `/flavors/${encodeURIComponent(id)}`, undefined, { keepalive });
