import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { type ComputeCloud, imageId, startComputeCloud } from '../testing/cloud.ts';
import { placementMax, placementMin } from './versions.ts';

let cloud: ComputeCloud;
beforeAll(async () => {
  cloud = await startComputeCloud({ engine: 'sqlite', hosts: ['one', 'two'] });
});
afterAll(async () => {
  await cloud.close();
});

interface Options {
  readonly token?: string;
  readonly version?: string;
  readonly body?: unknown;
}

async function send(method: string, path: string, options: Options = {}) {
  const { token = 'admin', version = placementMax, body } = options;
  const response = await fetch(`${cloud.url}/placement${path}`, {
    method,
    headers: {
      'X-Auth-Token': token,
      'OpenStack-API-Version': `placement ${version}`,
      ...(body === undefined ? {} : { 'Content-Type': 'application/json' }),
    },
    body: body === undefined ? null : JSON.stringify(body),
  });
  const text = await response.text();
  // biome-ignore lint/suspicious/noExplicitAny: a parsed answer has whatever shape the API gave it
  return { status: response.status, body: (text === '' ? {} : JSON.parse(text)) as any };
}

const get = async (path: string) => (await send('GET', path)).body;
const codeOf = ({ body }: { readonly body: { readonly errors?: { code: string }[] } }) =>
  body.errors?.[0]?.code;
const hostId = async (name: string) =>
  (await get(`/resource_providers?name=${name}`)).resource_providers[0].uuid as string;
const generationOf = async (id: string) =>
  (await get(`/resource_providers/${id}`)).generation as number;

async function makeProvider(name: string, parent: string | null = null): Promise<string> {
  const created = await send('POST', '/resource_providers', {
    body: { name, parent_provider_uuid: parent },
  });
  expect(created.status).toBe(200);
  return created.body.uuid;
}

async function setInventories(id: string, inventories: object) {
  const resource_provider_generation = await generationOf(id);
  const body = { inventories, resource_provider_generation };
  return send('PUT', `/resource_providers/${id}/inventories`, { body });
}

async function makeServer(flavor: object, specs: object) {
  const created = await cloud.call('admin', 'POST', '/flavors', {
    flavor: { vcpus: 1, ram: 64, disk: 0, ...flavor },
  });
  const flavorRef = created.body.flavor.id;
  await cloud.call('admin', 'POST', `/flavors/${flavorRef}/os-extra_specs`, { extra_specs: specs });
  const server = { name: 'one', imageRef: imageId, flavorRef, networks: 'none' };
  const { body } = await cloud.call('member', 'POST', '/servers', { server }, '2.93');
  await cloud.settled();
  return (await cloud.call('admin', 'GET', `/servers/${body.server.id}`, undefined, '2.93')).body
    .server;
}

test("a server's allocations appear under its provider, its consumer and its project's usage", async () => {
  const { id, tenant_id: project } = await makeServer({ name: 'seen', ram: 512 }, {});
  const { allocations, consumer_type } = await get(`/allocations/${id}`);
  const [provider = ''] = Object.keys(allocations);
  expect(consumer_type).toBe('INSTANCE');
  expect(allocations[provider].resources).toEqual({ VCPU: 1, MEMORY_MB: 512 });
  const { usages } = await get(`/resource_providers/${provider}/usages`);
  expect(usages).toMatchObject({ VCPU: 1, MEMORY_MB: 512 });
  expect((await get(`/resource_providers/${provider}/allocations`)).allocations).toHaveProperty(id);
  expect((await get(`/usages?project_id=${project}`)).usages).toMatchObject({
    INSTANCE: { VCPU: 1, consumer_count: 1 },
  });
  const before = await generationOf(provider);
  await cloud.call('member', 'DELETE', `/servers/${id}`);
  await cloud.settled();
  expect(await generationOf(provider)).toBeGreaterThan(before);
  expect((await get(`/allocations/${id}`)).allocations).toEqual({});
});

test("a flavor with custom classes and traits is scheduled onto a host's child provider", async () => {
  for (const path of ['/resource_classes/CUSTOM_CARD', '/traits/CUSTOM_QUICK'])
    expect((await send('PUT', path)).status).toBe(201);
  const card = await makeProvider('card', await hostId('two'));
  expect((await setInventories(card, { CUSTOM_CARD: { total: 2 } })).status).toBe(200);
  const traits = {
    traits: ['CUSTOM_QUICK'],
    resource_provider_generation: await generationOf(card),
  };
  expect((await send('PUT', `/resource_providers/${card}/traits`, { body: traits })).status).toBe(
    200,
  );

  const specs = { 'resources:CUSTOM_CARD': '2', 'trait:CUSTOM_QUICK': 'required' };
  const first = await makeServer({ name: 'carded' }, specs);
  expect(first).toMatchObject({ status: 'ACTIVE', 'OS-EXT-SRV-ATTR:host': 'two' });
  expect((await get(`/allocations/${first.id}`)).allocations[card].resources).toEqual({
    CUSTOM_CARD: 2,
  });
  const second = await makeServer({ name: 'too many' }, specs);
  expect(second).toMatchObject({ status: 'ERROR' });
  expect(second.fault.message).toMatch(/No valid host.*Placement/);
  const used = await setInventories(card, {});
  expect([used.status, codeOf(used)]).toEqual([409, 'placement.inventory.inuse']);
  const parent = await send('DELETE', `/resource_providers/${await hostId('two')}`);
  expect(codeOf(parent)).toBe('placement.resource_provider.cannot_delete_parent');
});

test("a host's reported totals are read-only, but reserved and allocation_ratio are writable", async () => {
  const id = await hostId('one');
  const path = `/resource_providers/${id}/inventories`;
  const { VCPU, MEMORY_MB } = (await get(path)).inventories;
  const write = async (values: object) =>
    send('PUT', `${path}/VCPU`, {
      body: { ...VCPU, ...values, resource_provider_generation: await generationOf(id) },
    });
  expect((await write({ total: VCPU.total + 1 })).status).toBe(409);
  expect((await send('DELETE', `${path}/VCPU`)).status).toBe(409);
  expect((await write({ reserved: VCPU.total - 1, allocation_ratio: 2 })).status).toBe(200);
  expect(
    (await get(`/allocation_candidates?resources=VCPU:3&in_tree=${id}`)).allocation_requests,
  ).toEqual([]);
  expect((await get(path)).inventories).toMatchObject({ MEMORY_MB, VCPU: { allocation_ratio: 2 } });
  expect((await write({})).body.reserved).toBe(0);
  const named = await send('PUT', `/resource_providers/${id}`, { body: { name: 'other' } });
  expect(named.status).toBe(409);
  const traits = { traits: [], resource_provider_generation: await generationOf(id) };
  const left = await send('PUT', `/resource_providers/${id}/traits`, { body: traits });
  expect(left.body.traits).toContain('COMPUTE_NODE');
});

test('a write with a stale generation is rejected and changes nothing', async () => {
  const [from, to] = [await makeProvider('from'), await makeProvider('to')];
  const inventories = { DISK_GB: { total: 10 } };
  await setInventories(from, inventories);
  const consumer = '11111111-0000-4000-8000-000000000001';
  const taking = (provider: string, generation: number | null, amount = 6) => ({
    allocations: { [provider]: { resources: { DISK_GB: amount } } },
    project_id: 'p',
    user_id: 'u',
    consumer_generation: generation,
    consumer_type: 'DISK',
  });
  const put = (body: object) => send('PUT', `/allocations/${consumer}`, { body });
  expect((await put(taking(from, null, 11))).status).toBe(409);
  expect((await put(taking(from, null))).status).toBe(204);
  const old = await put(taking(from, null));
  expect([old.status, codeOf(old)]).toEqual([409, 'placement.concurrent_update']);

  // The inventory moves together with its allocations.
  const of = async (id: string, has: object) => ({
    [id]: { inventories: has, resource_provider_generation: await generationOf(id) },
  });
  const move = async (allocations: object) =>
    send('POST', '/reshaper', {
      body: {
        inventories: { ...(await of(from, {})), ...(await of(to, inventories)) },
        allocations,
      },
    });
  expect(codeOf(await move({}))).toBe('placement.inventory.inuse');
  expect((await get(`/resource_providers/${from}/inventories`)).inventories).toHaveProperty(
    'DISK_GB',
  );
  expect((await move({ [consumer]: taking(to, 1) })).status).toBe(204);
  expect((await get(`/resource_providers/${from}/inventories`)).inventories).toEqual({});
  expect((await get(`/allocations/${consumer}`)).consumer_generation).toBe(2);

  const both = { [consumer]: { ...taking(to, 2), allocations: {} } };
  expect((await send('POST', '/allocations', { body: both })).status).toBe(204);
  for (const id of [from, to])
    expect((await send('DELETE', `/resource_providers/${id}`)).status).toBe(204);
});

test('providers are reparented as the microversion allows, and never into a cycle', async () => {
  const top = await makeProvider('top');
  const low = await makeProvider('low', top);
  const move = (id: string, parent: string | null, version = placementMax) =>
    send('PUT', `/resource_providers/${id}`, {
      version,
      body: { name: id === top ? 'top' : 'low', parent_provider_uuid: parent },
    });
  expect((await move(top, low)).body.errors[0].detail).toMatch(/creating loop/);
  expect((await move(low, null, '1.36')).status).toBe(400);
  expect((await move(low, null)).body.root_provider_uuid).toBe(low);
  expect((await send('POST', '/resource_providers', { body: { name: 'top' } })).status).toBe(409);
});

test('custom traits and classes need the prefix CUSTOM_, and cannot be deleted while in use', async () => {
  const make = (name: string) => send('POST', '/resource_classes', { body: { name } });
  expect((await make('CUSTOM_OWN')).status).toBe(201);
  expect((await make('CUSTOM_OWN')).status).toBe(409);
  expect((await make('OWN')).status).toBe(400);
  expect((await send('DELETE', '/resource_classes/VCPU')).status).toBe(400);
  expect((await send('DELETE', '/resource_classes/CUSTOM_OWN')).status).toBe(204);
  expect((await send('GET', '/resource_classes/CUSTOM_OWN')).status).toBe(404);
  expect((await send('PUT', '/traits/own')).status).toBe(400);
  expect((await get('/traits?name=startswith:HW_CPU_X86_AVX')).traits).toContain('HW_CPU_X86_AVX2');
  expect((await get('/traits?associated=true')).traits).toContain('COMPUTE_NODE');
});

test("invalid requests are rejected with Placement's messages", async () => {
  expect(await send('GET', '/resource_providers', { version: '1.99' })).toMatchObject({
    status: 406,
    body: { errors: [{ max_version: placementMax, min_version: placementMin }] },
  });
  const statusOf = async (path: string, options?: Options) =>
    (await send('GET', path, options)).status;
  expect(await statusOf('/resource_providers', { token: 'member' })).toBe(403);
  expect(await statusOf('/resource_providers', { token: 'nobody' })).toBe(401);
  expect(await statusOf('/resource_providers/unknown')).toBe(404);
  expect(await statusOf('/allocation_candidates', { version: '1.9' })).toBe(404);
  for (const query of [
    ...['', 'resources=VCPU:1&limit=none', 'resources=VCPU:0', 'resources=NONE:1', 'required=HW'],
    ...['resources=VCPU:1&required=in:!HW_CPU_X86_AVX', 'resources1=VCPU:1&resources2=VCPU:1'],
    ...['resources=VCPU:1&member_of=rack', 'resources=VCPU:1&same_subtree=_A', 'unknown=1'],
  ])
    expect(await statusOf(`/allocation_candidates?${query}`)).toBe(400);
});
