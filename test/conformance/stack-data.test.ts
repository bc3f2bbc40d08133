/** Stacks keep data through rollbacks, replacements and rebuilds, with the real services. */
// @needs root networks images

import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import {
  failing,
  get,
  type Json,
  of,
  type Parsed,
  StackDriver,
} from '../../cloud/orchestration/testing/stack-driver.ts';
import { TestCloud } from '../support/cloud.ts';
import { ProjectClient } from '../support/project-client.ts';

let cloud: TestCloud;
let client: ProjectClient;
let project: string;

beforeAll(async () => {
  const settings = 'image:\n  guest: false\ncompute:\n  hypervisor: fake\n  hosts: 1\n';
  cloud = await TestCloud.start('stack-data', settings);
  client = new ProjectClient(cloud);
  const { projects } = await client.call<Parsed>('GET', '/v3/auth/projects');
  project = projects.find(({ name }: Json) => name === cloud.info.admin.project).id;
  const flavor = { name: 'small', ram: 64, vcpus: 1, disk: 1 };
  await client.call('POST', '/compute/v2.1/flavors', { flavor });
  const quotas = { quota_set: { instances: 30, cores: 30 } };
  await client.call('PUT', `/compute/v2.1/os-quota-sets/${project}`, quotas);
  await client.uploadImage('one', Buffer.alloc(4096, 1));
  await client.uploadImage('two', Buffer.alloc(4096, 2));
});
afterAll(() => cloud?.remove());

const stackNamed = (name: string) =>
  new StackDriver(
    (method, path, body) => client.call(method, `/orchestration/v1/${project}${path}`, body),
    name,
  );

const serverAt = (id: string) => `/compute/v2.1/servers/${id}`;
const volumeAt = (id: string) => `/volume/v3/volumes/${id}`;
const serverOf = async (id: string) => (await client.attempt<Parsed>('GET', serverAt(id)))?.server;
const volumeOf = async (id: string) => (await client.attempt<Parsed>('GET', volumeAt(id)))?.volume;
const portsOf = async (query: string): Promise<Parsed[]> =>
  (await client.call<Parsed>('GET', `/network/v2.0/ports?${query}`)).ports;
const addressesOf = async (id: string) =>
  (await portsOf(`device_id=${id}`)).map((port) => port.fixed_ips[0].ip_address).sort();

async function restored(path: string, show: () => Promise<Parsed>, status: string): Promise<void> {
  await client.call('POST', `${path}/action`, { restore: null });
  await until(show, (one) => one.status === status);
}

const network = (third: number) => ({
  net: of('Neutron::Net'),
  subnet: of('Neutron::Subnet', { network: get('net'), cidr: `10.9.${third}.0/24` }),
});
const server = (properties: Json) =>
  of('Nova::Server', {
    flavor: 'small',
    image: 'one',
    networks: [{ allocate_network: 'none' }],
    ...properties,
  });

test.concurrent('a server gets back its addresses and volume, and is restorable once replaced', async () => {
  const template = (text: string) => ({
    ...network(1),
    port: of('Neutron::Port', {
      network: get('net'),
      fixed_ips: [{ ip_address: '10.9.1.10' }],
      mac_address: text === 'first' ? '02:00:00:00:09:01' : '02:00:00:00:09:02',
    }),
    disk: of('Cinder::Volume', { size: 1 }),
    server: server({
      user_data: text,
      networks: [
        { port: get('port') },
        { network: get('net'), fixed_ip: '10.9.1.11' },
        { subnet: get('subnet'), fixed_ip: '10.9.1.12' },
      ],
    }),
    attached: of('Cinder::VolumeAttachment', {
      instance_uuid: get('server'),
      volume_id: get('disk'),
    }),
  });
  const addresses = ['10.9.1.10', '10.9.1.11', '10.9.1.12'];
  const stack = stackNamed('addresses');
  expect(await stack.create(template('first'))).toBe('CREATE_COMPLETE');
  const first = await stack.ids();
  expect(await stack.rollBack(template('second'))).toBe('ROLLBACK_COMPLETE');
  expect([await stack.ids(), await addressesOf(first.server)]).toEqual([first, addresses]);
  expect((await volumeOf(first.disk)).attachments).toMatchObject([{ server_id: first.server }]);

  expect(await stack.update(template('second'))).toBe('UPDATE_COMPLETE');
  expect(await addressesOf((await stack.ids()).server)).toEqual(addresses);
  // The retired server blocks neither the subnet nor the volume, and outlives the stack.
  expect(await stack.remove()).toBe('DELETE_COMPLETE');
  expect((await serverOf(first.server)).status).toBe('SOFT_DELETED');
  await restored(serverAt(first.server), () => serverOf(first.server), 'ACTIVE');
});

test.concurrent('a volume never shrinks, and is restorable once removed', async () => {
  const type = of('Cinder::VolumeType', { name: 'own' });
  const template = (size: number) => ({
    type,
    disk: of('Cinder::Volume', { size, volume_type: get('type') }),
  });
  const stack = stackNamed('sizes');
  await stack.create(template(2));
  const { disk } = await stack.ids();
  expect(await stack.update(template(1))).toMatch(/^UPDATE_FAILED.*Shrinking volume is not supp/);
  expect(await stack.rollBack(template(3))).toBe('ROLLBACK_COMPLETE');
  expect(await volumeOf(disk)).toMatchObject({ size: 3, status: 'available' });
  expect(await stack.update(template(3))).toBe('UPDATE_COMPLETE');
  expect(await stack.update({ type })).toBe('UPDATE_COMPLETE');
  expect([await stack.remove(), (await volumeOf(disk)).status]).toEqual([
    ...['DELETE_COMPLETE', 'deleted'],
  ]);
  expect(await stackNamed('sizes').create({ type })).toBe('CREATE_COMPLETE');
  await restored(volumeAt(disk), () => volumeOf(disk), 'available');
});

test.concurrent('a rollback of a rebuild returns to a copy of the erased disk', async () => {
  const stack = stackNamed('rebuilt');
  await stack.create({ server: server({}) });
  const { server: id } = await stack.ids();
  const change = { server: server({ image: 'two' }) };
  expect(await stack.plan(change)).toMatchObject([
    { data_loss: [{ what: 'the root disk of the server', restorable_seconds: 86_400 }] },
  ]);
  const { image: original } = await serverOf(id);
  expect(await stack.rollBack(change)).toBe('ROLLBACK_COMPLETE');
  const { image } = await serverOf(id);
  expect(await client.call('GET', `/image/v2/images/${image.id}`)).toMatchObject({
    name: expect.stringMatching(/^rebuilt-server-.*-before-rebuild$/),
    instance_uuid: id,
    base_image_ref: original.id,
  });
});

test.concurrent('a stopped server fails a check and is not replaced; one marked unhealthy is retired', async () => {
  const template = { server: server({}) };
  const stack = stackNamed('stopped');
  await stack.create(template);
  const { server: id } = await stack.ids();
  await client.call('POST', `${serverAt(id)}/action`, { 'os-stop': null });
  expect(await stack.act('check')).toMatch(/^CHECK_FAILED.*The server is SHUTOFF/);
  expect([await stack.update(template), await stack.ids()]).toEqual([
    ...['UPDATE_COMPLETE', { server: id }],
  ]);
  await stack.request('PATCH', '/resources/server', { mark_unhealthy: true });
  expect(await stack.update(template)).toBe('UPDATE_COMPLETE');
  expect((await serverOf(id)).status).toBe('SOFT_DELETED');
});

test.concurrent('only the deletion of the stack takes a boot volume with its server', async () => {
  const disk = of('Cinder::Volume', { size: 1, image: 'one' });
  const boots = (source: Json) =>
    server({
      image: null,
      block_device_mapping_v2: [{ ...source, boot_index: 0, delete_on_termination: true }],
    });
  const template = {
    disk,
    borrows: boots({ volume_id: get('disk') }),
    owns: boots({ image: 'one', volume_size: 1 }),
  };
  const stack = stackNamed('boots');
  await stack.create({ disk });
  expect(await stack.rollBack(template)).toBe('ROLLBACK_COMPLETE');
  expect(await stack.update(template)).toBe('UPDATE_COMPLETE');
  const ids = await stack.ids();
  expect(await stack.update({ disk })).toBe('UPDATE_COMPLETE');
  expect((await volumeOf(ids.disk)).status).toBe('available');
  for (const id of [ids.borrows, ids.owns])
    await restored(serverAt(id), () => serverOf(id), 'ACTIVE');
  expect((await volumeOf(ids.disk)).status).toBe('in-use');
});

test.concurrent('a failed creation leaves nothing', async () => {
  const stack = stackNamed('refused');
  const template = {
    ...network(2),
    server: server({ availability_zone: 'mistyped', networks: [{ subnet: get('subnet') }] }),
  };
  expect(await stack.create(template, { disable_rollback: false })).toBe('ROLLBACK_COMPLETE');
  const group = of('Neutron::SecurityGroup', {
    name: 'refused',
    rules: [{ remote_ip_prefix: 'mistyped' }],
  });
  expect(await stack.update({ group }, { disable_rollback: false })).toBe('ROLLBACK_COMPLETE');
  const left = await client.call('GET', '/network/v2.0/security-groups?name=refused');
  expect(left.security_groups).toEqual([]);
  await stack.update(failing({ disk: of('Cinder::Volume', { size: 1, name: 'refused' }) }), {
    disable_rollback: false,
  });
  const retired = await client.call('GET', '/volume/v3/volumes?status=deleted&name=refused');
  expect(retired.volumes).toEqual([]);
});
