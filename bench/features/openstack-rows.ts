/** The rows for the OpenStack APIs, which no other store has. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Failure } from '#common';
import type { HttpRequest } from '../dialect.ts';
import { keystoneLogin, passwordLogin, valueAtPath } from '../session.ts';
import { type Answer, type Call, lacks } from './client.ts';
import { type Feature, type Given, mib, newName, repeated, type Trial } from './trial.ts';

interface Resource {
  readonly api: string;
  /** Its type in the catalog. */
  readonly service: string;
  /** The key of its documents. */
  readonly kind: string;
  readonly path: string;
  /** The path of the listing with all fields, if it differs. */
  readonly details?: string;
  /** Its document has no key around it. */
  readonly isBare?: true;
  /** For a resource that is made in the background: its status at the end. */
  readonly ready?: string;
  /** Heat prefixes the keys of the name and the status, and has the name in the path. */
  readonly keyPrefix?: string;
  fields?(trial: Trial): object | Promise<object>;
}

/** Polling counts as the server's work, so it is about as slow as that of a client. */
const pollMs = 100;
const pollsMax = 600;

function targetOf({ store }: Trial) {
  if (store.pileus === undefined) throw lacks('Keystone');
  const { endpoints, admin } = store.pileus.info;
  return { kind: 'keystone', auth: endpoints.identity, ...admin } as const;
}

/** A text body is JSON, unless a header says otherwise. */
export async function openStackCall(
  trial: Trial,
  service: string,
  method: HttpRequest['method'],
  path: string,
  given: Given = {},
): Promise<Call> {
  const target = targetOf(trial);
  const { token = '', endpoint } = await trial.once('login', () => keystoneLogin(target));
  const base = await trial.once(`endpoint ${service}`, async () =>
    service === 'identity' ? target.auth : endpoint(service),
  );
  if (base === undefined) throw lacks(`the service ${service}`);
  const { origin, pathname } = new URL(base);
  const body = typeof given.body === 'string' ? Buffer.from(given.body) : (given.body ?? null);
  const headers = {
    'x-auth-token': token,
    ...(service === 'identity' && { 'x-subject-token': token }),
    ...(service === 'compute' && { 'openstack-api-version': 'compute 2.37' }),
    ...(typeof given.body === 'string' && { 'content-type': 'application/json' }),
    ...given.headers,
  };
  const request = { method, path: `${pathname.replace(/\/$/, '')}${path}`, headers, body };
  return { ...given, origin, request };
}

const send = async (...call: Parameters<typeof openStackCall>): Promise<Answer> =>
  call[0].client.send(await openStackCall(...call));

function fieldOf({ kind, isBare }: Resource, { text }: Answer, name: string): unknown {
  return valueAtPath(JSON.parse(text), ...(isBare ? [] : [kind]), name);
}

/** Polls until the resource has the status, or is gone if that is undefined. */
async function awaitStatus(trial: Trial, resource: Resource, path: string, status?: string) {
  for (let polls = 0; polls < pollsMax; polls++) {
    await sleep(pollMs);
    const answer = await send(trial, resource.service, 'GET', path, { status: [200, 404] });
    const now =
      answer.status === 404
        ? undefined
        : fieldOf(resource, answer, `${resource.keyPrefix ?? ''}status`);
    if (now === status || now === 'DELETE_COMPLETE') return;
    if (/error|failed/i.test(`${now}`)) break;
  }
  const message = `${path} did not become ${status ?? 'deleted'}. See the cloud's log`;
  throw new Failure('corrupt', 'bench-wrong-response', message);
}

/** Returns its ID. */
async function create(trial: Trial, resource: Resource, prefix = 'other'): Promise<string> {
  const { service, kind, path, isBare, ready, keyPrefix = '' } = resource;
  const name = `${prefix}-${newName()}`;
  const fields = { [`${keyPrefix}name`]: name, ...(await resource.fields?.(trial)) };
  const body = JSON.stringify(isBare || keyPrefix ? fields : { [kind]: fields });
  const answer = await send(trial, service, 'POST', path, { body });
  const id = `${keyPrefix && `${name}/`}${fieldOf(resource, answer, 'id')}`;
  if (ready !== undefined) await awaitStatus(trial, resource, `${path}/${id}`, ready);
  return id;
}

async function remove(trial: Trial, resource: Resource, id: string): Promise<void> {
  const path = `${resource.path}/${id}`;
  await send(trial, resource.service, 'DELETE', path);
  if (resource.ready !== undefined) await awaitStatus(trial, resource, path);
}

/** Leaves `count` resources whose names begin with `listed`, and returns their IDs. */
async function ensure(trial: Trial, resource: Resource, count: number): Promise<string[]> {
  const ids = await trial.once(`${resource.kind}s`, async (): Promise<string[]> => []);
  for (const id of ids.splice(count)) await remove(trial, resource, id);
  while (ids.length < count) {
    const batch = repeated(Math.min(8, count - ids.length), () =>
      create(trial, resource, 'listed'),
    );
    ids.push(...(await Promise.all(batch)));
  }
  return ids;
}

const shared = (trial: Trial, resource: Resource): Promise<string> =>
  trial.once(`shared ${resource.kind}`, () => create(trial, resource));

const cinder = { api: 'Cinder', service: 'volumev3', ready: 'available' };
const volume: Resource = {
  ...cinder,
  kind: 'volume',
  path: '/volumes',
  details: '/volumes/detail',
  fields: () => ({ size: 1 }),
};
const image: Resource = {
  api: 'Glance',
  service: 'image',
  kind: 'image',
  path: '/v2/images',
  isBare: true,
  fields: () => ({ disk_format: 'raw', container_format: 'bare' }),
};
const network: Resource = {
  api: 'Neutron',
  service: 'network',
  kind: 'network',
  path: '/v2.0/networks',
};
const flavor: Resource = {
  api: 'Nova',
  service: 'compute',
  kind: 'flavor',
  path: '/flavors',
  details: '/flavors/detail',
  fields: () => ({ vcpus: 1, ram: 16, disk: 0 }),
};

const bootImage = (trial: Trial): Promise<string> =>
  trial.once('boot image', async () => {
    const id = await create(trial, image);
    const data = {
      body: Buffer.alloc(mib, 1),
      headers: { 'content-type': 'application/octet-stream' },
    };
    await send(trial, image.service, 'PUT', `${image.path}/${id}/file`, data);
    return id;
  });

const resources: readonly Resource[] = [
  { api: 'Keystone', service: 'identity', kind: 'project', path: '/projects' },
  volume,
  {
    ...cinder,
    kind: 'snapshot',
    path: '/snapshots',
    details: '/snapshots/detail',
    fields: async (trial) => ({ volume_id: await shared(trial, volume) }),
  },
  image,
  network,
  {
    ...network,
    kind: 'port',
    path: '/v2.0/ports',
    fields: async (trial) => ({ network_id: await shared(trial, network) }),
  },
  flavor,
  {
    ...flavor,
    kind: 'server',
    path: '/servers',
    details: '/servers/detail',
    ready: 'ACTIVE',
    fields: async (trial) => ({
      flavorRef: await shared(trial, flavor),
      imageRef: await bootImage(trial),
      networks: 'none',
    }),
  },
  {
    api: 'Heat',
    service: 'orchestration',
    kind: 'stack',
    path: '/stacks',
    keyPrefix: 'stack_',
    ready: 'CREATE_COMPLETE',
    fields: () => ({
      template: {
        heat_template_version: '2018-08-31',
        resources: { one: { type: 'OS::Heat::None' } },
      },
    }),
  },
];

const clone: Resource = {
  ...volume,
  fields: async (trial) => ({ source_volid: await shared(trial, volume) }),
};

/** Repeats a request that changes nothing. */
const reads = (
  name: string,
  call: (trial: Trial, count: number) => Promise<Call>,
  requests = 32,
): Feature => ({
  name,
  stage: 'openstack',
  values: ({ counts }) => counts.map((count) => Math.ceil(count / 4)),
  prepare: async (trial, count, clients) =>
    trial.round(Array(Math.max(clients, requests)).fill(await call(trial, count))),
});

const cycles = (name: string, resource: Resource): Feature => ({
  name: `${resource.api}: create and delete one ${name}`,
  stage: 'openstack',
  prepare: async (trial, _, clients) => {
    await resource.fields?.(trial);
    const cycle = async () => remove(trial, resource, await create(trial, resource));
    return { jobs: Array(Math.max(clients, resource.ready ? 2 : 16)).fill(cycle) };
  },
});

/** Has V8 compile the path that all API requests share. */
export const warmUpApis = (trial: Trial, requests: number): Promise<void> =>
  trial.once('warm APIs', async () => {
    const call = await openStackCall(trial, volume.service, 'GET', volume.path);
    await trial.sendAll(Array(requests).fill(call));
  });

export const openStackRows: readonly Feature[] = [
  reads(
    'Keystone: log in with a password',
    (trial) =>
      openStackCall(trial, 'identity', 'POST', '/auth/tokens', {
        body: passwordLogin(targetOf(trial)),
        header: 'x-subject-token',
      }),
    2,
  ),
  reads('Keystone: validate a token', (trial) =>
    openStackCall(trial, 'identity', 'GET', '/auth/tokens', { has: ['"catalog"', 1] }),
  ),
  ...resources.flatMap((resource) => {
    const { api, service, kind, path, details = path, keyPrefix = '' } = resource;
    return [
      reads(`${api}: show one ${kind}`, async (trial) =>
        openStackCall(trial, service, 'GET', `${path}/${await shared(trial, resource)}`, {
          has: [`"${keyPrefix}name":"other-`, 1],
        }),
      ),
      reads(`${api}: list {count} ${kind}s`, async (trial, count) => {
        await ensure(trial, resource, count);
        return openStackCall(trial, service, 'GET', `${details}?limit=1000`, {
          has: [`"${keyPrefix}name":"listed-`, count],
        });
      }),
      cycles(kind, resource),
    ];
  }),
  cycles('clone', clone),
];
