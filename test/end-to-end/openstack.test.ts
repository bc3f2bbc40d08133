/** The OpenStack APIs on two simulated hosts, without OVN or ports. The tests run in order. */
// @covers cloud core compute-hooks dashboard hosts server/control-plane server/planes

import { afterAll, beforeAll, expect, test } from 'vitest';
import { withMessage } from '#common/testing/failures';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { OpenStackSession } from './openstack-session.ts';
import { bytesOf, md5, mib } from './test-data.ts';

const settings = `
image: { guest: false }
compute: { hypervisor: fake, hosts: 2 }
network: { backend: none }
metering: { sweepSeconds: 1 }
`;

let cloud: TestCloud;
let admin: OpenStackSession;
let ann: OpenStackSession;
let bob: OpenStackSession;
const ids = { image: '', network: '', server: '', volume: '' };

async function addMember(name: string): Promise<OpenStackSession> {
  const user = { project: name, password: 'a long password' };
  await new LoopbackMember(cloud).call('user-create', { ...user, name, role: 'member' });
  const { endpoints } = cloud.info;
  return OpenStackSession.open(endpoints.identity, { ...user, username: name, domain: 'Default' });
}

beforeAll(async () => {
  cloud = await TestCloud.start('openstack', settings);
  admin = await OpenStackSession.open(cloud.info.endpoints.identity, cloud.info.admin);
  [ann, bob] = [await addMember('ann'), await addMember('bob')];
});
afterAll(() => cloud?.remove());

test('an image is uploaded', async () => {
  const content = bytesOf(mib);
  const image = { name: 'disk', disk_format: 'raw', container_format: 'bare' };
  ids.image = (await ann.call('POST', 'image/v2/images', image)).id;
  await ann.call('PUT', `image/v2/images/${ids.image}/file`, content);
  const stored = await ann.untilStatus(`image/v2/images/${ids.image}`, 'active');
  expect(stored).toMatchObject({ size: mib, checksum: md5(content) });
});

test('a stack creates a network that is routed to the external one', async () => {
  const network = { get_resource: 'network' };
  const template = {
    heat_template_version: '2018-08-31',
    resources: {
      network: { type: 'OS::Neutron::Net' },
      subnet: { type: 'OS::Neutron::Subnet', properties: { network, cidr: '10.1.0.0/24' } },
      router: {
        type: 'OS::Neutron::Router',
        properties: { external_gateway_info: { network: 'public' } },
      },
      interface: {
        type: 'OS::Neutron::RouterInterface',
        properties: { router: { get_resource: 'router' }, subnet: { get_resource: 'subnet' } },
      },
    },
    outputs: { network: { value: network } },
  };
  const { stack } = await ann.call('POST', 'orchestration/stacks', { stack_name: 'net', template });
  const { outputs } = await ann.untilStatus(
    `orchestration/stacks/net/${stack.id}`,
    'CREATE_COMPLETE',
  );
  ids.network = outputs[0].output_value;
  const { subnets } = await ann.call('GET', `network/v2.0/subnets?network_id=${ids.network}`);
  expect(subnets).toMatchObject([{ cidr: '10.1.0.0/24' }]);
});

test('a server boots and gets a volume', async () => {
  const flavor = { id: 'small', name: 'small', ram: 64, vcpus: 1, disk: 1 };
  await admin.call('POST', 'compute/flavors', { flavor });
  const server = {
    name: 'web',
    imageRef: ids.image,
    flavorRef: 'small',
    networks: 'none',
  };
  ids.server = (await ann.call('POST', 'compute/servers', { server })).server.id;
  ids.volume = (await ann.call('POST', 'volumev3/volumes', { volume: { size: 1 } })).volume.id;
  await ann.untilStatus(`compute/servers/${ids.server}`, 'ACTIVE');
  await ann.untilStatus(`volumev3/volumes/${ids.volume}`, 'available');

  const volumeAttachment = { volumeId: ids.volume };
  await ann.call('POST', `compute/servers/${ids.server}/os-volume_attachments`, {
    volumeAttachment,
  });
  const volume = await ann.untilStatus(`volumev3/volumes/${ids.volume}`, 'in-use');
  expect(volume.attachments).toMatchObject([{ server_id: ids.server }]);
});

test('a port gets an address of the subnet, and a floating IP', async () => {
  const { port } = await ann.call('POST', 'network/v2.0/ports', {
    port: { network_id: ids.network },
  });
  const [external] = (await ann.call('GET', 'network/v2.0/networks?name=public')).networks;
  const { floatingip } = await ann.call('POST', 'network/v2.0/floatingips', {
    floatingip: { floating_network_id: external.id, port_id: port.id },
  });
  expect(floatingip.fixed_ip_address).toMatch(/^10\.1\.0\./);
});

test('another project sees and changes none of it', async () => {
  const targets = [
    `image/v2/images/${ids.image}`,
    `network/v2.0/networks/${ids.network}`,
    `compute/servers/${ids.server}`,
    `volumev3/volumes/${ids.volume}`,
  ];
  for (const target of targets)
    for (const method of ['GET', 'DELETE'])
      await expect(bob.call(method, target)).rejects.toThrow(withMessage(`${target}: 404`));
});

test('the server migrates to the other host', async () => {
  const target = `compute/servers/${ids.server}`;
  const read = async () => (await admin.call('GET', target)).server;
  const host = (await until(read, (server) => server['OS-EXT-STS:task_state'] === null))[
    'OS-EXT-SRV-ATTR:host'
  ];
  await admin.call('POST', `${target}/action`, {
    'os-migrateLive': { host: null, block_migration: 'auto' },
  });
  await until(read, (server) => server['OS-EXT-SRV-ATTR:host'] !== host);
  const moved = await admin.untilStatus(target, 'ACTIVE');
  expect(moved['os-extended-volumes:volumes_attached']).toMatchObject([{ id: ids.volume }]);
});

test('the other services and the dashboard answer', async () => {
  const secret = { payload: 'hidden', payload_content_type: 'text/plain' };
  const { secret_ref } = await ann.call('POST', 'key-manager/v1/secrets', secret);
  const payload = `key-manager/v1/secrets/${secret_ref.split('/').at(-1)}/payload`;
  expect(await ann.call('GET', payload)).toBe('hidden');
  const instances = () => ann.call('GET', 'metric/v1/resource/instance');
  await until(async () => expect(await instances()).toMatchObject([{ id: ids.server }]));
  expect(await ann.call('GET', 'alarming/v2/alarms')).toEqual([]);
  expect((await ann.call('GET', 'load-balancer/v2/lbaas/loadbalancers')).loadbalancers).toEqual([]);
  expect((await admin.call('GET', 'placement/resource_providers')).resource_providers).toHaveLength(
    2,
  );
  expect(await (await fetch(cloud.info.endpoints.dashboard)).text()).toContain('<title>');
});

test('a deleted server frees its volume and its quota', async () => {
  await ann.call('DELETE', `compute/servers/${ids.server}`);
  await ann.untilStatus(`volumev3/volumes/${ids.volume}`, 'available');
  await until(async () => {
    expect((await ann.call('GET', 'compute/limits')).limits.absolute.totalInstancesUsed).toBe(0);
  });
});
