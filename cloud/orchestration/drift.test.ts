/** Adopting manually created resources, and detecting and repairing drift. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { type StackCloud, startStackCloud } from './testing/cloud.ts';

let cloud: StackCloud;
beforeAll(async () => {
  cloud = await startStackCloud();
});
afterAll(() => cloud.close());

const head = 'heat_template_version: 2021-04-16\n';

test("a template is generated from a project's resources, and a stack adopts them", async () => {
  let count = 0;
  const make = async (
    service: 'network' | 'volume' | 'compute',
    path: string,
    resource: object,
  ) => {
    const [entity = ''] = Object.keys(resource);
    const { body } = await cloud.services.call({
      token: '',
      service,
      method: 'POST',
      path,
      body: resource,
      headers: { 'idempotency-key': `by hand ${++count}` },
    });
    return (body as Record<string, { id: string }>)[entity]?.id ?? '';
  };
  const net = await make('network', '/v2.0/networks', { network: { name: 'my net' } });
  const cidr = '10.0.0.0/24';
  const subnet = await make('network', '/v2.0/subnets', {
    subnet: { name: 'inside', network_id: net, cidr, gateway_ip: null },
  });
  const port = await make('network', '/v2.0/ports', {
    port: { network_id: net, fixed_ips: [{ subnet_id: subnet, ip_address: '10.0.0.5' }] },
  });
  await make('network', '/v2.0/routers', {
    router: { name: 'out', external_gateway_info: { network_id: 'public' } },
  });
  const disk = await make('volume', '/volumes', { volume: { name: 'disk', size: 2 } });
  await make('compute', '/servers', {
    server: {
      name: 'web',
      flavor: { original_name: 'small' },
      image: { id: 'blank' },
      key_name: 'mine',
      networks: [{ port }],
    },
  });

  const written = (await cloud.call('member', 'GET', '/template')).body;
  const get = (name: string) => ({ get_resource: name });
  const is = (type: string, properties: object) => ({ type: `OS::${type}`, properties });
  expect(written.template.resources).toEqual({
    my_net: is('Neutron::Net', { name: 'my net' }),
    inside: is('Neutron::Subnet', { name: 'inside', network: get('my_net'), cidr, gateway_ip: '' }),
    out: is('Neutron::Router', { name: 'out', external_gateway_info: { network: 'public' } }),
    port: is('Neutron::Port', {
      network: get('my_net'),
      fixed_ips: [{ subnet: get('inside'), ip_address: '10.0.0.5' }],
    }),
    mine: is('Nova::KeyPair', { name: 'mine' }),
    disk: is('Cinder::Volume', { name: 'disk', size: 2 }),
    web: is('Nova::Server', {
      name: 'web',
      flavor: 'small',
      image: 'blank',
      key_name: get('mine'),
      networks: [{ port: get('port') }],
    }),
  });
  expect(written.resources.disk).toEqual({
    name: 'disk',
    type: 'OS::Cinder::Volume',
    resource_id: disk,
  });

  const before = cloud.services.changes.length;
  const body = { stack_name: 'taken', adopt_stack_data: JSON.stringify(written) };
  expect((await cloud.call('member', 'POST', '/stacks', body)).status).toBe(201);
  expect((await cloud.settled('taken')).stack_status_reason).toBe(
    'Stack ADOPT completed successfully',
  );
  expect(cloud.services.changes.slice(before)).toEqual([]);
  expect((await cloud.call('member', 'GET', '/template')).body.template.resources).toEqual({});
  expect((await cloud.call('reader', 'GET', '/template')).status).toBe(403);
});

test('a check detects drift, and an update repairs it', async () => {
  const resources = `
  net: {type: OS::Neutron::Net, properties: {name: mine}}
  group: {type: OS::Neutron::SecurityGroup, properties: {rules: [{protocol: tcp}]}}
  disk: {type: OS::Cinder::Volume, properties: {size: 1, description: mine}}
`;
  const within = JSON.stringify(
    `${head}resources: {deep: {type: OS::Neutron::Net, properties: {name: deep}}}`,
  );
  const template = `${head}resources:${resources}  inner: {type: OS::Heat::Stack, properties: {template: ${within}}}\n`;
  await cloud.call('member', 'POST', '/stacks', { stack_name: 'drift', template });
  await cloud.settled('drift');
  const { location } = await cloud.call('member', 'GET', '/stacks/drift');
  const path = new URL(location ?? '').pathname;
  const all = async () =>
    (await cloud.call('member', 'GET', `${path}/resources?nested_depth=5`)).body.resources;
  const pathOf = async (kind: string, name: string) => {
    const match = (await all()).find(
      (one: { resource_name: string }) => one.resource_name === name,
    );
    return `${kind}/${match.physical_resource_id}`;
  };
  const [net, deep] = [
    await pathOf('/v2.0/networks', 'net'),
    await pathOf('/v2.0/networks', 'deep'),
  ];
  const [group, disk] = [
    await pathOf('/v2.0/security-groups', 'group'),
    await pathOf('/volumes', 'disk'),
  ];
  let requests = 0;
  const byHand = (method: 'POST' | 'PUT' | 'DELETE', target: string, body?: object) =>
    cloud.services.call({
      token: '',
      service: 'network',
      method,
      path: target,
      body,
      headers: { 'idempotency-key': `by hand ${++requests}` },
    });
  const rule = {
    security_group_id: group.split('/').at(-1),
    direction: 'ingress',
    protocol: 'udp',
  };
  const disturb = async () => {
    await byHand('PUT', net, { network: { name: 'other' } });
    await byHand('PUT', deep, { network: { name: 'other' } });
    await byHand('PUT', disk, { volume: { description: 'other' } });
    await byHand('POST', '/v2.0/security-group-rules', { security_group_rule: rule });
  };
  const isWhole = () => {
    const { resources } = cloud.services;
    expect([resources.get(net)?.name, resources.get(deep)?.name]).toEqual(['mine', 'deep']);
    expect(resources.get(disk)?.description).toBe('mine');
    expect([...resources.values()]).not.toContainEqual(expect.objectContaining(rule));
  };
  await disturb();
  await cloud.call('member', 'POST', `${path}/actions`, { check: null });
  expect((await cloud.settled('drift')).stack_status).toBe('CHECK_FAILED');
  const reasons = (await all()).map(
    (one: { resource_status_reason: string }) => one.resource_status_reason,
  );
  for (const [name, property] of [
    ['net', 'name'],
    ['group', 'rules'],
    ['disk', 'description'],
    ['deep', 'name'],
  ])
    expect(reasons).toContain(`resources.${name}: Changed outside the stack: ${property}`);
  const plan = async (body = {}) => {
    const answer = await cloud.call('member', 'PATCH', `${path}/preview`, body);
    return answer.body.resource_changes;
  };
  const { updated, replaced } = await plan();
  expect([updated.length, replaced]).toEqual([4, []]);
  expect(updated[0].property_changes).toEqual([
    { property: 'name', before: 'other', after: 'mine', replaces: false },
  ]);
  await cloud.call('member', 'PATCH', path, {});
  expect((await cloud.settled('drift')).stack_status).toBe('UPDATE_COMPLETE');
  isWhole();
  await cloud.call('member', 'POST', `${path}/actions`, { check: null });
  expect((await cloud.settled('drift')).stack_status).toBe('CHECK_COMPLETE');

  // With `converge`, an update repairs drift without a preceding check.
  await disturb();
  await byHand('DELETE', net);
  const seen = await plan({ converge: true });
  expect([seen.replaced.length, seen.updated.length, seen.unchanged]).toEqual([1, 3, []]);
  await cloud.call('member', 'PATCH', path, { converge: true });
  expect((await cloud.settled('drift')).stack_status).toBe('UPDATE_COMPLETE');
  const next = await pathOf('/v2.0/networks', 'net');
  expect([next === net, cloud.services.resources.get(next)?.name]).toEqual([false, 'mine']);
  expect(cloud.services.resources.get(deep)?.name).toBe('deep');
  await cloud.call('member', 'DELETE', path);
  await until(() => expect(cloud.services.resources.has(disk)).toBe(false));
});
