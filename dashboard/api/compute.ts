/** Servers, flavors and key pairs. */

import { Collection, type Named, refreshWatched } from '../live/collection.ts';
import { type PageRequest, pageQuery } from '../live/use-loaded.ts';
import { saveAs } from '../transfers/save.ts';
import { type Call, call, type Method, unless } from './http.ts';
import { isOperator, unlessStorageOnly } from './session.ts';
import type { UndoPoint } from './volumes/volumes.ts';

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
    readonly ephemeral: number;
  };
  readonly image: { readonly id: string } | '';
  readonly tenant_id: string;
  readonly user_id: string;
  readonly locked: boolean;
  readonly tags: readonly string[];
  readonly security_groups?: readonly { readonly name: string }[];
  /** Only for a soft-deleted server. */
  readonly 'pileus:restorable_until'?: string;
  readonly 'OS-EXT-SRV-ATTR:host'?: string | null;
  /** Absent for QEMU, which has all capabilities. */
  readonly 'pileus:capabilities'?: readonly string[];
  /** Absent for QEMU. */
  readonly 'pileus:driver'?: string;
  readonly key_name: string | null;
  readonly metadata: Readonly<Record<string, string>>;
  readonly created: string;
  readonly fault?: { readonly message: string };
  readonly 'os-extended-volumes:volumes_attached': readonly { readonly id: string }[];
}

export interface Flavor extends Named {
  readonly vcpus: number;
  readonly ram: number;
  readonly disk: number;
  readonly 'OS-FLV-EXT-DATA:ephemeral'?: number;
  readonly extra_specs?: Readonly<Record<string, string>>;
}

export interface KeyPair extends Named {
  readonly fingerprint: string;
  readonly public_key: string;
}

export function callCompute<T>(
  method: Method,
  path: string,
  body?: unknown,
  more: Call = {},
): Promise<T> {
  return call<T>(`${root}${path}`, {
    ...more,
    method,
    headers,
    ...(body === undefined ? {} : { body }),
  });
}

export async function listServers(
  name: string,
  page: PageRequest<Server>,
  scope: 'own' | 'all' = 'own',
): Promise<readonly Server[]> {
  const query = pageQuery(page);
  if (scope === 'all') query.set('all_tenants', '1');
  if (name !== '') query.set('name~', name);
  return (await callCompute<{ servers: readonly Server[] }>('GET', `/servers/detail?${query}`))
    .servers;
}

/** The newest 1,000, for forms and for naming servers on other pages. */
export const servers = new Collection<Server>(
  unlessStorageOnly(() => listServers('', { after: undefined, limit: 1_000, order: undefined })),
);

/** For an administrator, the servers of all projects. */
export async function serversOfImage(image: string): Promise<readonly Named[]> {
  const query = new URLSearchParams({ image, ...(isOperator() && { all_tenants: '1' }) });
  return (await callCompute<{ servers: readonly Named[] }>('GET', `/servers?${query}`)).servers;
}

export const renameServer = (id: string, name: string): Promise<unknown> =>
  callCompute('PUT', `/servers/${id}`, { server: { name } });

export const flavors = new Collection<Flavor>(async () =>
  (await callCompute<{ flavors: readonly Flavor[] }>('GET', '/flavors/detail')).flavors.toSorted(
    (a, b) => a.ram - b.ram || a.vcpus - b.vcpus || a.disk - b.disk,
  ),
);

export const keyPairs = new Collection<KeyPair>(async () => {
  const { keypairs } = await callCompute<{
    keypairs: readonly { keypair: Omit<KeyPair, 'id'> }[];
  }>('GET', '/os-keypairs');
  return keypairs.map(({ keypair }) => ({ id: keypair.name, ...keypair }));
});

export async function createKeyPair(name: string, publicKey: string): Promise<void> {
  await callCompute('POST', '/os-keypairs', {
    keypair: { name, public_key: publicKey, type: 'ssh' },
  });
  keyPairs.touch();
}

/** Downloads the private key. No microversion is sent, because 2.92 removed key generation. */
export async function generateKeyPair(name: string): Promise<void> {
  // Not keyed for idempotency, which would store the answer with the private key.
  const { keypair } = await call<{ keypair: { private_key: string } }>(`${root}/os-keypairs`, {
    method: 'POST',
    body: { keypair: { name } },
    mayBeRefused: true,
  });
  saveAs(new Blob([keypair.private_key]), `${name}.pem`);
}

export async function deleteKeyPair(name: string, keepalive = false): Promise<void> {
  await callCompute('DELETE', `/os-keypairs/${encodeURIComponent(name)}`, undefined, { keepalive });
  await keyPairs.refresh();
}

/** Empty optional values are left out of the request. */
export interface ServerSpec {
  readonly name: string;
  readonly image: string;
  readonly flavor: string;
  readonly network: string;
  readonly key: string;
  readonly count: string;
  readonly bootGib: string;
  readonly securityGroups: readonly string[];
  readonly metadata: Server['metadata'];
  readonly tags: Server['tags'];
  readonly userData: string;
  readonly hypervisorTypes: readonly string[];
}

export function createServer(spec: ServerSpec): Promise<{ server: { id: string } }> {
  const bootVolume = {
    boot_index: 0,
    uuid: spec.image,
    source_type: 'image',
    destination_type: 'volume',
    volume_size: Number(spec.bootGib),
  };
  return callCompute('POST', '/servers', {
    ...(spec.hypervisorTypes.length > 0 && {
      'os:scheduler_hints': { hypervisor_type: spec.hypervisorTypes },
    }),
    server: {
      name: spec.name,
      flavorRef: spec.flavor,
      networks: [{ uuid: spec.network }],
      ...(spec.bootGib ? { block_device_mapping_v2: [bootVolume] } : { imageRef: spec.image }),
      key_name: spec.key || undefined,
      min_count: Number(spec.count),
      max_count: Number(spec.count),
      security_groups:
        spec.securityGroups.length > 0 ? spec.securityGroups.map((name) => ({ name })) : undefined,
      metadata: spec.metadata,
      tags: spec.tags.length > 0 ? spec.tags : undefined,
      user_data:
        btoa(
          Array.from(new TextEncoder().encode(spec.userData), (byte) =>
            String.fromCharCode(byte),
          ).join(''),
        ) || undefined,
    },
  });
}

export const findServer = async (id: string): Promise<Server> =>
  (await callCompute<{ server: Server }>('GET', `/servers/${id}`)).server;

/** A soft delete, which can be undone for a while. */
export async function deleteServer(id: string, keepalive = false): Promise<void> {
  await callCompute('DELETE', `/servers/${id}?restorable=true`, undefined, { keepalive });
  deletedServers.touch();
  await refreshWatched();
}

export const deletedServers = new Collection<Server>(
  unlessStorageOnly(
    async () =>
      (
        await callCompute<{ servers: readonly Server[] }>(
          'GET',
          '/servers/detail?status=SOFT_DELETED',
        )
      ).servers,
  ),
);

/** Restores a soft-deleted server, or deletes it permanently. */
export async function settleDeletedServer(id: string, shouldRestore: boolean): Promise<void> {
  if (shouldRestore) await runServerAction(id, 'restore', null);
  else await callCompute('DELETE', `/servers/${id}`);
  deletedServers.touch();
}

export const serverUndoPoints = async (id: string): Promise<readonly UndoPoint[]> =>
  (await callCompute<{ undo_points: readonly UndoPoint[] }>('GET', `/servers/${id}/undo-points`))
    .undo_points;

export async function deleteServerUndoPoint(serverId: string, id: string): Promise<void> {
  await callCompute('DELETE', `/servers/${serverId}/undo-points/${id}`);
}

export async function runServerAction<T = undefined>(
  id: string,
  action: string,
  input: unknown,
): Promise<T> {
  const answer = await callCompute<T>('POST', `/servers/${id}/action`, { [action]: input });
  servers.touch();
  return answer;
}

export const logOf = async (id: string, lines: number): Promise<string> => {
  const body = { 'os-getConsoleOutput': { length: lines } };
  const path = `/servers/${id}/action`;
  const request = callCompute<{ output: string }>('POST', path, body, { mayBeRefused: true });
  // A server that never ran has no log.
  return (await unless(409, request))?.output ?? '';
};

export interface Attachment {
  readonly volumeId: string;
  readonly device: string;
}

export const attachmentsOf = async (id: string): Promise<readonly Attachment[]> =>
  (
    await callCompute<{ volumeAttachments: readonly Attachment[] }>(
      'GET',
      `/servers/${id}/os-volume_attachments`,
    )
  ).volumeAttachments;

export const attach = (id: string, volumeId: string): Promise<unknown> =>
  callCompute('POST', `/servers/${id}/os-volume_attachments`, { volumeAttachment: { volumeId } });

export const detach = (id: string, volumeId: string): Promise<unknown> =>
  callCompute('DELETE', `/servers/${id}/os-volume_attachments/${volumeId}`);

export interface FlavorSpec {
  readonly name: string;
  readonly vcpus: number;
  /** In MiB. */
  readonly ram: number;
  /** In GiB. */
  readonly disk: number;
}

export async function createFlavor(flavor: FlavorSpec): Promise<void> {
  await callCompute('POST', '/flavors', { flavor });
  flavors.touch();
}

export const deleteFlavor = (id: string, keepalive = false): Promise<void> =>
  callCompute('DELETE', `/flavors/${encodeURIComponent(id)}`, undefined, { keepalive });
