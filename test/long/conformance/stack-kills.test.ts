/**
 * Kills the cloud at every event of a stack's creation, update, rollback and deletion. Each must
 * finish without intervention, and create every resource exactly once.
 *
 *     ./pileus test --kind release stack-kills
 */
// @covers cloud/orchestration
// @needs root networks images python3-openstackclient

import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { TestCloud } from '../../support/cloud.ts';
import { OpenStackClient } from '../../support/openstack-client.ts';
import { ProjectClient } from '../../support/project-client.ts';

type Json = Readonly<Record<string, unknown>>;

let cloud: TestCloud;
let client: ProjectClient;
let stacks: string;
let atFirst: Record<string, number>;

/** The API path of each resource type, by its key in list responses. */
const places: Readonly<Record<string, string>> = {
  networks: '/network/v2.0/networks',
  subnets: '/network/v2.0/subnets',
  ports: '/network/v2.0/ports',
  routers: '/network/v2.0/routers',
  floatingips: '/network/v2.0/floatingips',
  servers: '/compute/v2.1/servers',
  security_groups: '/network/v2.0/security-groups',
};

beforeAll(async () => {
  const settings = 'image:\n  guest: false\ncompute:\n  hypervisor: fake\n';
  cloud = await TestCloud.start('stack-kills', settings);
  client = new ProjectClient(cloud);
  const { projects } = await client.call<{ projects: Json[] }>('GET', '/v3/auth/projects');
  const own = projects.find(({ name }) => name === cloud.info.admin.project);
  stacks = `/orchestration/v1/${own?.id}/stacks`;
  const flavor = { ram: 64, vcpus: 1, disk: 0 };
  for (const name of ['small', 'large'])
    await client.call('POST', '/compute/v2.1/flavors', { flavor: { ...flavor, name } });
  const openstack = new OpenStackClient(cloud, { version: '3.59' });
  await openstack.ok(`image create --disk-format raw --file ${import.meta.filename} blank`);
  openstack.close();
  atFirst = await counts();
});
afterAll(() => cloud?.remove());

async function counts(): Promise<Record<string, number>> {
  const found: Record<string, number> = {};
  for (const [name, path] of Object.entries(places))
    found[name] = ((await client.call(`GET`, path))[name] as Json[]).length;
  const { volumes } = await client.call<{ volumes: Json[] }>('GET', '/volume/v3/volumes');
  return { ...found, volumes: volumes.length };
}

/** Resource counts, without those that existed before the first stack. */
async function created(): Promise<Record<string, number>> {
  const now = await counts();
  return Object.fromEntries(
    Object.entries(now)
      .map(([name, count]) => [name, count - (atFirst[name] ?? 0)] as const)
      .filter(([, count]) => count !== 0),
  );
}

const get = (resource: string) => ({ get_resource: resource });
const of = (type: string, properties: Json = {}, more: Json = {}) => ({
  type: `OS::${type}`,
  properties,
  ...more,
});

const template = (name: string, flavor: string, more: Json = {}): Json => ({
  heat_template_version: '2021-04-16',
  resources: {
    net: of('Neutron::Net', { name }),
    subnet: of('Neutron::Subnet', { network: get('net'), cidr: '10.7.0.0/24' }),
    router: of('Neutron::Router', { external_gateway_info: { network: 'public' } }),
    way: of('Neutron::RouterInterface', { router: get('router'), subnet: get('subnet') }),
    group: of('Neutron::SecurityGroup', { rules: [{ protocol: 'tcp' }] }),
    port: of('Neutron::Port', { network: get('net'), security_groups: [get('group')] }),
    // A new secret replaces the server, and the new one takes over the port and the volume.
    secret: of('Heat::RandomString', { salt: name }),
    disk: of('Cinder::Volume', { size: 1 }),
    server: of('Nova::Server', {
      flavor,
      image: 'blank',
      networks: [{ port: get('port') }],
      user_data: get('secret'),
    }),
    place: of('Cinder::VolumeAttachment', {
      instance_uuid: get('server'),
      volume_id: get('disk'),
    }),
    address: of('Neutron::FloatingIP', { floating_network: 'public', port_id: get('port') }),
    inner: of('Heat::ResourceGroup', {
      count: 2,
      resource_def: of('Neutron::Net', { name: `${name}-%index%` }),
    }),
    ...more,
  },
});

/** The counts for a complete stack. The router has two ports, and the subnet one more. */
const whole = { networks: 3, subnets: 1, routers: 1, floatingips: 1, servers: 1, volumes: 1 };

/** Kills the cloud at each new event until the stack settles. Returns the number of kills. */
async function killedAtEveryEvent(path: string, change: () => Promise<unknown>): Promise<number> {
  const events = async () => {
    const answer = await client.attempt<{ events: Json[] }>('GET', `${path}/events?limit=1000`);
    return answer?.events.length;
  };
  const status = async () => {
    const { stack } = await client.call<{ stack: Json }>('GET', `${path}?resolve_outputs=false`);
    return String(stack.stack_status);
  };
  let seen = (await events()) ?? 0;
  await change();
  for (let kills = 0; ; kills++) {
    const now = await until(
      async () => ({ count: (await events()) ?? seen, status: await status() }),
      (one) => one.count > seen || !one.status.endsWith('IN_PROGRESS'),
      { timeoutMs: 900_000 },
    );
    if (!now.status.endsWith('IN_PROGRESS')) return kills;
    seen = now.count;
    cloud.killNine();
    await cloud.restart();
  }
}

test('a stack operation survives a kill at every event', { timeout: 3_600_000 }, async () => {
  const kills: Record<string, number> = {};
  const body = { stack_name: 'life', disable_rollback: false };
  const { stack } = await client.call<{ stack: Json }>('POST', stacks, {
    ...body,
    template: template('one', 'small'),
  });
  const path = `${stacks}/life/${stack.id}`;
  const shown = async () => (await client.call<{ stack: Json }>('GET', path)).stack;
  kills.create = await killedAtEveryEvent(path, async () => undefined);
  expect((await shown()).stack_status_reason).toBe('Stack CREATE completed successfully');
  expect(await created()).toMatchObject(whole);
  const ports = (await created()).ports;

  kills.update = await killedAtEveryEvent(path, () =>
    client.call('PUT', path, { ...body, template: template('two', 'large') }),
  );
  expect((await shown()).stack_status_reason).toBe('Stack UPDATE completed successfully');
  expect(await created()).toMatchObject({ ...whole, ports });

  const broken = of('Heat::TestResource', { fail: true }, { depends_on: ['server', 'inner'] });
  kills.rollback = await killedAtEveryEvent(path, () =>
    client.call('PUT', path, { ...body, template: template('three', 'small', { broken }) }),
  );
  expect((await shown()).stack_status).toBe('ROLLBACK_COMPLETE');
  expect(await created()).toMatchObject({ ...whole, ports });
  const { networks } = await client.call<{ networks: Json[] }>('GET', places.networks ?? '');
  expect(networks.map(({ name }) => name)).toEqual(expect.arrayContaining(['two', 'two-0']));

  kills.delete = await killedAtEveryEvent(path, () => client.call('DELETE', path));
  expect((await shown()).stack_status).toBe('DELETE_COMPLETE');
  expect(await created()).toEqual({});
  process.stdout.write(`killed ${JSON.stringify(kills)}\n`);
  for (const count of Object.values(kills)) expect(count).toBeGreaterThanOrEqual(3);
});
