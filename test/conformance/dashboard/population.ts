/** Creates one resource of each kind, and inflates list responses to 2,000 with awkward names. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Route } from 'playwright-core';
import { until } from '#common/testing/until';
import type { TestCloud } from '../../support/cloud.ts';
import type { ProjectClient } from '../../support/project-client.ts';

import { fillBuckets } from './showcase.ts';

interface One {
  readonly id: string;
}

const template = `heat_template_version: 2021-04-16
description: Two words that nobody guesses
resources:
  first: {type: OS::Heat::RandomString, properties: {length: 8}}
  second: {type: OS::Heat::Value, properties: {value: {get_attr: [first, value]}}}
outputs: {words: {value: {get_attr: [second, value]}}}
`;

const prices = `currency: EUR
valid_from: 2026-01-01
lines:
  - { name: Processors, kind: server, when: { state: running }, unit: vCPU, quantity: vcpus, price: 0.008, per: hour }
  - { name: Memory, kind: server, when: { state: running }, unit: GiB, quantity: memory_mib / 1024, price: 0.004, per: hour }
  - { name: Disks, kind: volume, unit: GiB, quantity: size_gib, price: 0.05, per: month }
  - { name: Addresses, kind: floating-ip, price: 0.005, per: hour }
`;

/** Returns the paths of the created resources' pages. */
export async function fill(cloud: TestCloud, client: ProjectClient): Promise<readonly string[]> {
  const post = <T>(path: string, body: Readonly<Record<string, unknown>>) =>
    client.call<T>('POST', path, body);
  const { me } = await client.call<{ me: { user: One; project: One } }>('GET', '/control/v1/me');
  const { id: project } = me.project;
  await post('/rating/v1/price_books', { text: prices });
  const disk = join(cloud.data, '..', 'disk.raw');
  writeFileSync(disk, Buffer.alloc(1024 * 1024));
  await cloud.pileus(['image', 'create', disk, '--name', 'empty']);
  const { images } = await client.call<{ images: readonly [One] }>('GET', '/image/v2/images');

  const { network } = await post<{ network: One }>('/network/v2.0/networks', {
    network: { name: 'inside' },
  });
  const subnet = { network_id: network.id, cidr: '10.9.0.0/24', ip_version: 4 };
  await post('/network/v2.0/subnets', { subnet });
  const flavors = ['small', 'huge'].map((name, at) => ({
    name,
    vcpus: 1,
    disk: 0,
    ram: at === 0 ? 64 : 64 * 1024 ** 2,
  }));
  // The second one is too large for every host, so it fails.
  await client.call('PUT', `/compute/v2.1/os-quota-sets/${project}`, { quota_set: { ram: -1 } });
  const paths: string[] = [];
  for (const flavor of flavors) {
    const { flavor: size } = await post<{ flavor: One }>('/compute/v2.1/flavors', { flavor });
    const server = {
      name: flavor.name,
      imageRef: images[0].id,
      flavorRef: size.id,
      networks: [{ uuid: network.id }],
    };
    paths.push((await post<{ server: One }>('/compute/v2.1/servers', { server })).server.id);
  }
  const volumes = `/volume/v3/${project}`;
  const { volume } = await post<{ volume: One }>(`${volumes}/volumes`, {
    volume: { name: 'ledger', size: 1 },
  });
  const stateOf = async () =>
    (await client.call<{ volume: { status: string } }>('GET', `${volumes}/volumes/${volume.id}`))
      .volume.status;
  await until(stateOf, (state) => state !== 'creating');
  await post(`${volumes}/snapshots`, { snapshot: { name: 'monday', volume_id: volume.id } });

  const { stack } = await post<{ stack: One }>(`/orchestration/v1/${project}/stacks`, {
    stack_name: 'words',
    template,
  });
  await post(`/identity/v3/users/${me.user.id}/application_credentials`, {
    application_credential: { name: 'backup' },
  });
  const { secret_ref: secret } = await post<{ secret_ref: string }>('/key-manager/v1/secrets', {
    name: 'database',
    secret_type: 'passphrase',
    payload: 'correct horse',
    payload_content_type: 'text/plain',
  });
  return [
    ...paths.map((id) => `servers/${id}`),
    `stacks/words/${stack.id}`,
    `volumes/${volume.id}`,
    `networks/${network.id}`,
    ...(await fillBuckets(cloud)),
    `secrets/${secret.split('/').at(-1)}`,
  ];
}

const long = (text: string): string => text.repeat(Math.ceil(200 / text.length)).slice(0, 200);

/** 200 characters in four scripts, and a name with HTML markup. */
const names: readonly string[] = [
  long('Žluťoučký kůň pěl ďábelské ódy '),
  long('Съешьещёэтихмягкихфранцузскихбулок'),
  long('خوادم الشركة في المدينة البعيدة '),
  long('雲の上にあるサーバーの長い名前'),
  '<h1 onclick="alert(1)">big</h1><img src=x onerror=alert(1)><script>alert(2)</script>',
];

type Json = Readonly<Record<string, unknown>>;

const isObject = (value: unknown): value is Json =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const nameKeys = ['name', 'stack_name', 'display_name', 'description'];

/** Renames a resource, also inside a wrapper object. */
function renamed(resource: Json, name: (old: string) => string): Json {
  const entries = Object.entries(resource).map(([key, value]) => [
    key,
    nameKeys.includes(key) && typeof value === 'string' && value !== ''
      ? name(value)
      : key === 'keypair' && isObject(value)
        ? renamed(value, name)
        : value,
  ]);
  return Object.fromEntries(entries);
}

/** A copy of the resource with new IDs of the same form. */
function another(resource: Json, at: number): Json {
  const of = renamed(resource, (name) => `${name} ${at}`);
  const { id } = of;
  return typeof id === 'string' ? { ...of, id: `${id.slice(0, -5)}${10_000 + at}` } : of;
}

const isResource = (value: unknown): value is Json =>
  isObject(value) && ['id', 'name', 'keypair', 'secret_ref'].some((key) => key in value);

export type ListTransform = (resources: readonly Json[], limit: number) => readonly Json[];

export const withManyItems: ListTransform = (resources, limit) =>
  Array.from({ length: Math.min(limit, 2_000) }, (_, at) => {
    const resource = resources[at % resources.length] ?? {};
    return at < resources.length ? resource : another(resource, at);
  });

export const withAwkwardNames: ListTransform = (resources) =>
  Array.from({ length: Math.max(names.length, resources.length) }, (_, at) => {
    const resource = resources[at % resources.length] ?? {};
    const name = () => names[at % names.length] ?? '';
    return renamed(at < resources.length ? resource : another(resource, at), name);
  });

/** Passes each list response through `change`, and makes its next page empty. */
export const interceptLists =
  (change: ListTransform) =>
  async (route: Route): Promise<void> => {
    const { searchParams: query, pathname } = new URL(route.request().url());
    if (route.request().method() !== 'GET' || /\/(auth|me|limits|quota)/.test(pathname))
      return route.continue();
    const isNext = query.has('marker');
    const url = new URL(route.request().url());
    url.searchParams.delete('marker');
    const response = await route.fetch({ url: url.href });
    const text = await response.text();
    if (!response.ok() || !/^\s*[[{]/.test(text)) return route.fulfill({ response, body: text });
    const limit = Number(query.get('limit') ?? Number.POSITIVE_INFINITY);
    const changed = (value: unknown) =>
      Array.isArray(value) && value.length > 0 && value.every(isResource)
        ? isNext
          ? []
          : change(value, limit)
        : value;
    const body: unknown = JSON.parse(text);
    const wrapped = isObject(body)
      ? Object.fromEntries(Object.entries(body).map(([key, value]) => [key, changed(value)]))
      : changed(body);
    await route.fulfill({ response, json: wrapped });
  };
