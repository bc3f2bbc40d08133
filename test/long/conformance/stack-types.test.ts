/**
 * Resource types against the real services: containers, signals, quotas, aggregates, groups, VPCs,
 * QoS specs and the key manager.
 */
// @covers cloud/orchestration
// @needs root networks images

import { afterAll, beforeAll, expect, test } from 'vitest';
import { request } from '#common/testing/http';
import { until } from '#common/testing/until';
import {
  get,
  hot,
  type Json,
  of,
  type Parsed,
  StackDriver,
} from '../../../cloud/orchestration/testing/stack-driver.ts';
import { TestCloud } from '../../support/cloud.ts';
import { ProjectClient } from '../../support/project-client.ts';

let cloud: TestCloud;
let client: ProjectClient;
let project: string;
let session: { url: string; token: string };

beforeAll(async () => {
  const settings = 'image:\n  guest: false\ncompute:\n  hypervisor: fake\n  hosts: 1\n';
  cloud = await TestCloud.start('stack-types', settings);
  client = new ProjectClient(cloud);
  session = await cloud.session();
  project = session.url.replace(/.*AUTH_/, '');
  const flavor = { name: 'small', ram: 64, vcpus: 1, disk: 1 };
  await client.call('POST', '/compute/v2.1/flavors', { flavor });
  await client.uploadImage('one', Buffer.alloc(4096, 1));
});
afterAll(() => cloud?.remove());

const stackNamed = (name: string) =>
  new StackDriver(
    (method, path, body) => client.call(method, `/orchestration/v1/${project}${path}`, body),
    name,
  );
const aws = (type: string, properties: Json = {}, more: Json = {}) => ({
  type: `AWS::${type}`,
  properties,
  ...more,
});
const read = (path: string) => client.call<Parsed>('GET', path);
const attributeOf = async (stack: StackDriver, resource: string, name: string) =>
  (await stack.request('GET', `/resources/${resource}?with_attr=${name}`)).resource.attributes[
    name
  ];

async function swift(method: string, path: string, headers = {}, body?: string) {
  const answer = await request(`${session.url}/${path}`, {
    method,
    body: body ?? null,
    headers: { 'x-auth-token': session.token, ...headers },
  });
  return { status: answer.statusCode, headers: answer.headers, text: await answer.body.text() };
}

const vpc = {
  vpc: aws('EC2::VPC', { CidrBlock: '10.8.0.0/16', Tags: [{ Key: 'a', Value: 'b' }] }),
  subnet: aws('EC2::Subnet', { VpcId: get('vpc'), CidrBlock: '10.8.1.0/24' }),
};

test.concurrent('groups of instances scale, roll, and return to their members', async () => {
  const template = (text: string) => ({
    ...vpc,
    config: aws('AutoScaling::LaunchConfiguration', {
      ImageId: 'one',
      InstanceType: 'small',
      UserData: text,
    }),
    group: aws(
      'AutoScaling::AutoScalingGroup',
      {
        AvailabilityZones: ['nova'],
        LaunchConfigurationName: get('config'),
        MinSize: '1',
        MaxSize: '2',
        VPCZoneIdentifier: [get('subnet')],
      },
      { update_policy: { AutoScalingRollingUpdate: { MaxBatchSize: 1 } } },
    ),
    spare: of('Heat::InstanceGroup', {
      AvailabilityZones: [''],
      LaunchConfigurationName: get('config'),
      Size: 0,
    }),
    up: aws('AutoScaling::ScalingPolicy', {
      AutoScalingGroupName: get('group'),
      AdjustmentType: 'ChangeInCapacity',
      ScalingAdjustment: 5,
    }),
  });
  const stack = stackNamed('groups');
  const members = async () =>
    Object.entries(await stack.ids()).flatMap(([name, id]) => (name.includes('/') ? [id] : []));
  expect(await stack.create(template('first'))).toBe('CREATE_COMPLETE');
  await stack.request('POST', '/resources/up/signal', {});
  const addresses = () => attributeOf(stack, 'group', 'InstanceList');
  await until(addresses, (all) => /^10\.8\.1\.\d+,10\.8\.1\.\d+$/.test(all));
  const first = await members();
  const { group } = await stack.ids();
  const { server } = await read(`/compute/v2.1/servers/${first[0]}`);
  expect(server.metadata).toEqual({
    'metering.groupname': group,
    'metering.AutoScalingGroupName': group,
  });
  expect(await stack.rollBack(template('second'))).toBe('ROLLBACK_COMPLETE');
  expect(await members()).toEqual(first);
  expect(await stack.update(template('second'))).toBe('UPDATE_COMPLETE');
  expect(new Set([...first, ...(await members())]).size).toBe(4);
  expect(await stack.remove()).toBe('DELETE_COMPLETE');
});

test.concurrent('a VPC routes its subnets, and a floating IP forwards a port into it', async () => {
  const network = { name: 'outside', 'router:external': true };
  const outside = async () => (await read('/network/v2.0/networks?router:external=true')).networks;
  if ((await outside()).length === 0) {
    const created = await client.call<Parsed>('POST', '/network/v2.0/networks', { network });
    const subnet = { network_id: created.network.id, cidr: '192.0.2.0/24', ip_version: 4 };
    await client.call('POST', '/network/v2.0/subnets', { subnet });
  }
  const [{ id: external }] = await outside();
  const template = (port: number) => ({
    ...vpc,
    table: aws('EC2::RouteTable', { VpcId: get('vpc') }),
    routed: aws('EC2::SubnetRouteTableAssociation', {
      RouteTableId: get('table'),
      SubnetId: get('subnet'),
    }),
    internet: aws('EC2::InternetGateway'),
    attached: aws('EC2::VPCGatewayAttachment', {
      VpcId: get('vpc'),
      InternetGatewayId: get('internet'),
    }),
    nic: aws('EC2::NetworkInterface', { SubnetId: get('subnet'), PrivateIpAddress: '10.8.1.9' }),
    ip: of('Quantum::FloatingIP', { floating_network: external }),
    forward: of(
      'Neutron::FloatingIPPortForward',
      {
        floating_ip: { get_attr: ['ip', 'floating_ip_address'] },
        protocol: 'tcp',
        external_port: port,
        internal_port: get('nic'),
        internal_ip_address: { get_attr: ['nic', 'PrivateIpAddress'] },
      },
      { depends_on: ['routed', 'attached'] },
    ),
  });
  const stack = stackNamed('vpc');
  expect(await stack.create(template(22))).toBe('CREATE_COMPLETE');
  expect(await stack.update(template(23))).toBe('UPDATE_COMPLETE');
  expect(await stack.act('check')).toBe('CHECK_COMPLETE');
  const { ip } = await stack.ids();
  expect(await read(`/network/v2.0/floatingips/${ip}/port_forwardings`)).toMatchObject({
    port_forwardings: [{ internal_ip_address: '10.8.1.9', external_port: 23 }],
  });
  const stray = aws('EC2::Subnet', { VpcId: get('vpc'), CidrBlock: '10.9.0.0/24' });
  expect(await stack.update({ ...template(23), stray })).toMatch(/is not within/);
  expect(await stack.remove()).toBe('DELETE_COMPLETE');
  const { routers } = await read('/network/v2.0/routers');
  expect(routers.filter(({ name }: Parsed) => name.startsWith('vpc-'))).toEqual([]);
});

const files = (name: string, properties: Json = {}) => ({
  files: of('Swift::Container', { name, ...properties }),
});

test.concurrent('a container keeps its objects through replacement, rollback and deletion', async () => {
  const stack = stackNamed('keeps');
  const first = files('keeps ü', { 'X-Container-Meta': { Color: 'grün' }, PurgeOnDelete: true });
  const second = files('keeps ü', { 'X-Container-Read': '.r:*' });
  const path = encodeURIComponent('keeps ü');
  expect(await stack.create(first)).toBe('CREATE_COMPLETE');
  await swift('PUT', `${path}/a`, {}, 'data');
  expect(await attributeOf(stack, 'files', 'HeadContainer')).toMatchObject({
    'x-container-meta-color': 'grün',
  });
  expect(await stack.plan(second)).toMatchObject([{ loses_data: false }]);
  expect(await stack.plan(files('other'))).toMatchObject([{ loses_data: true }]);

  expect(await stack.rollBack(second)).toBe('ROLLBACK_COMPLETE');
  expect((await swift('HEAD', path)).headers).toHaveProperty('x-container-meta-color');
  expect((await swift('HEAD', path)).headers).not.toHaveProperty('x-container-read');
  expect(await stack.update(second)).toBe('UPDATE_COMPLETE');
  expect((await swift('HEAD', path)).headers).not.toHaveProperty('x-container-meta-color');
  const url = await attributeOf(stack, 'files', 'WebsiteURL');
  expect(await (await request(`${url}/a`)).body.text()).toBe('data');

  expect(await stack.update({ renamed: second.files })).toBe('UPDATE_COMPLETE');
  expect(await stack.remove()).toMatch(/DELETE_FAILED.*is not empty/);
  expect((await swift('DELETE', `${path}/a`)).status).toBe(204);
  expect(await stack.remove()).toBe('DELETE_COMPLETE');
  expect((await swift('HEAD', path)).status).toBe(404);
});

test.concurrent('PurgeOnDelete deletes all versions, and nothing in an archive container', async () => {
  const stack = stackNamed('purges');
  const purged = (name: string) => files(name, { PurgeOnDelete: true }).files;
  expect(await stack.create({ a: purged('versions'), b: purged('legacy') })).toBe(
    'CREATE_COMPLETE',
  );
  await swift('PUT', 'archive');
  await swift('POST', 'versions', { 'x-versions-enabled': 'true' });
  await swift('POST', 'legacy', { 'x-versions-location': 'archive' });
  for (const path of ['versions/a', 'versions/a', 'versions/b%3F/c', 'legacy/a', 'legacy/a'])
    await swift('PUT', path, {}, 'data');
  await swift('DELETE', 'versions/a');
  expect(await stack.remove()).toBe('DELETE_COMPLETE');
  for (const name of ['versions', 'legacy']) expect((await swift('HEAD', name)).status).toBe(404);
  expect((await swift('GET', 'archive')).text).toMatch(/^001a\//);
});

test.concurrent('a stack deletes no container that it did not create, or that another uses', async () => {
  await swift('PUT', 'older', { 'x-container-read': 'a:b' });
  await swift('PUT', 'older/a', {}, 'data');
  const [stack, other] = [stackNamed('guest'), stackNamed('sharer')];
  const purged = (name: string) =>
    files(name, { PurgeOnDelete: true, 'X-Container-Read': '.r:*' }).files;
  const resources = { a: purged('older'), b: purged('again'), c: purged('shared') };
  expect(await stack.create(resources)).toBe('CREATE_COMPLETE');
  expect(await other.create(files('shared'))).toBe('CREATE_COMPLETE');
  await swift('DELETE', 'again');
  await swift('PUT', 'again');
  for (const name of ['again', 'shared']) await swift('PUT', `${name}/a`, {}, 'data');
  expect(await stack.remove()).toBe('DELETE_COMPLETE');
  for (const name of ['older', 'again', 'shared'])
    expect((await swift('GET', `${name}/a`)).text).toBe('data');
  const { headers } = await swift('HEAD', 'older');
  expect(headers['x-container-read']).toBe('a:b');
  expect(Object.keys(headers).filter((name) => name.includes('-meta-'))).toEqual([]);
});

test.concurrent('an adopted container belongs to the new stack', async () => {
  const [stack, heir] = [stackNamed('abandoned'), stackNamed('heir')];
  expect(await stack.create(files('heirloom'))).toBe('CREATE_COMPLETE');
  const data = JSON.stringify(await stack.request('DELETE', '/abandon'));
  expect(await heir.create(files('heirloom'), { adopt_stack_data: data })).toBe('ADOPT_COMPLETE');
  expect(await heir.remove()).toBe('DELETE_COMPLETE');
  expect((await swift('HEAD', 'heirloom')).status).toBe(404);
});

test.concurrent.each([
  [files('a/b'), /cannot contain a slash/],
  [files('a', { 'X-Container-Meta': { 'a b': 1 } }), /not a valid header name/],
  [files('a', { 'X-Container-Read': 'a\r\nb: c' }), /line break/],
  [{ quota: of('Nova::Quota', { project: 'admin' }) }, /At least one/],
  [{ config: aws('AutoScaling::LaunchConfiguration', { KernelId: 'k' }) }, /not supported/],
])('an unsupported property is refused: %j', async (resources, why) => {
  await expect(stackNamed('refused').create(resources)).rejects.toThrow(why);
});

test.concurrent('a bucket is a website with a name that S3 takes, and keeps its objects', async () => {
  const stack = stackNamed('My_Site');
  const site = { AccessControl: 'PublicRead', WebsiteConfiguration: { IndexDocument: 'i.html' } };
  expect(await stack.create({ Site: aws('S3::Bucket', site) })).toBe('CREATE_COMPLETE');
  const { Site: name } = await stack.ids();
  expect(name).toMatch(/^my-site-site-[a-z0-9]{12}$/);
  await swift('PUT', `${name}/i.html`, {}, 'hello');
  const url = await attributeOf(stack, 'Site', 'WebsiteURL');
  expect(await (await request(`${url}/`)).body.text()).toBe('hello');
  expect(await stack.remove()).toMatch(/DELETE_FAILED.*is not empty/);
});

test.concurrent('signals arrive by a temporary URL', async () => {
  const stack = stackNamed('signals');
  const handle = of('Heat::SwiftSignalHandle');
  const waits = (count: number) =>
    of('Heat::SwiftSignal', { handle: get('handle'), timeout: 600, count });
  expect(await stack.create({ handle })).toBe('CREATE_COMPLETE');
  const url = await attributeOf(stack, 'handle', 'endpoint');
  const signal = async (body: string) => (await request(url, { method: 'PUT', body })).body.dump();
  const updated = stack.update({ handle, wait: waits(2) });
  for (const body of ['{"id": "a", "data": 1}', '{"id": "a", "data": 2}', '']) await signal(body);
  expect(await updated).toBe('UPDATE_COMPLETE');
  expect(JSON.parse(await attributeOf(stack, 'wait', 'data'))).toEqual({ a: 2, 3: null });
  await signal('{"status": "FAILURE", "reason": "no disk"}');
  expect(await stack.update({ handle, wait: waits(3) })).toMatch(/UPDATE_FAILED.*no disk/);
  const { handle: container } = await stack.ids();
  expect(await stack.remove()).toBe('DELETE_COMPLETE');
  expect((await swift('HEAD', container)).status).toBe(404);
});

test.concurrent.each([
  ['Nova', '/compute/v2.1/os-quota-sets', 'quota_set', ['cores', 'instances', 'ram']],
  ['Cinder', '/volume/v3/os-quota-sets', 'quota_set', ['volumes', 'backups', 'gigabytes']],
  ['Neutron', '/network/v2.0/quotas', 'quota', ['port', 'router', 'subnet']],
] as const)(
  "a %s quota restores the project's previous values",
  async (service, base, key, [a, b, c]) => {
    const created = await client.call<Parsed>('POST', '/v3/projects', {
      project: { name: service },
    });
    const path = `${base}/${created.project.id}`;
    // Another test creates and deletes a volume type, which has its own limits.
    const limits = async () =>
      Object.fromEntries(
        Object.entries((await read(path))[key]).filter(([name]) => !name.endsWith('_limited')),
      );
    const quota = (set: Json) => of(`${service}::Quota`, { project: service, ...set });
    const defaults = await limits();
    const plain = stackNamed(`plain${service}`);
    expect(await plain.create({ quota: quota({ [a]: 71 }) })).toBe('CREATE_COMPLETE');
    expect(await plain.remove()).toBe('DELETE_COMPLETE');
    expect(await limits()).toEqual(defaults);

    await client.call('PUT', path, { [key]: { [a]: 77, [c]: 78 } });
    const before = await limits();
    const stack = stackNamed(`quota${service}`);
    expect(await stack.create({ quota: quota({ [a]: 3 }) })).toBe('CREATE_COMPLETE');
    expect(await stack.rollBack({ quota: quota({ [a]: 4, [b]: 5 }) })).toBe('ROLLBACK_COMPLETE');
    expect(await limits()).toEqual({ ...before, [a]: 3 });
    expect(await stack.update({ renamed: quota({ [a]: 3, [b]: -1 }) })).toBe('UPDATE_COMPLETE');
    expect(await limits()).toEqual({ ...before, [a]: 3, [b]: -1 });
    expect(await stack.remove()).toBe('DELETE_COMPLETE');
    expect(await limits()).toEqual(before);
  },
);

// Alone, since it moves the only host into another availability zone.
test('a host aggregate changes in place, and only the stack’s own is deleted', async () => {
  const base = '/compute/v2.1/os-aggregates';
  const [{ host }] = (await read('/compute/v2.1/os-services?binary=nova-compute')).services;
  const rack = (properties: Json) => ({ rack: of('Nova::HostAggregate', properties) });
  const [stack, other] = [stackNamed('racks'), stackNamed('twin')];
  const first = { name: 'a', availability_zone: 'z', hosts: [host], metadata: { ssd: true } };
  expect(await stack.create(rack(first))).toBe('CREATE_COMPLETE');
  expect(await other.create(rack({ name: 'a' }))).toMatch(/already exists/);
  expect(await other.remove()).toBe('DELETE_COMPLETE');
  expect((await read(base)).aggregates).toMatchObject([{ hosts: [host], availability_zone: 'z' }]);
  expect(await stack.act('check')).toBe('CHECK_COMPLETE');
  expect(await stack.update(rack({ name: 'b', metadata: { n: 1 } }))).toBe('UPDATE_COMPLETE');
  const [{ id, name, hosts, metadata }] = (await read(base)).aggregates;
  expect({ name, hosts, metadata }).toEqual({ name: 'b', hosts: [], metadata: { n: '1' } });
  await client.call('DELETE', `${base}/${id}`);
  await client.call('POST', base, { aggregate: { name: 'b' } });
  expect(await stack.remove()).toBe('DELETE_COMPLETE');
  expect((await read(base)).aggregates).toMatchObject([{ id }]);
  const full = stackNamed('full');
  expect(await full.create(rack(first))).toBe('CREATE_COMPLETE');
  expect(await full.remove()).toBe('DELETE_COMPLETE');
  expect((await read(base)).aggregates).toMatchObject([{ id }]);
});

test.concurrent('QoS specs, keys, containers of secrets and a stack from a URL', async () => {
  const nested = {
    ...hot({}),
    parameters: { word: { type: 'string' } },
    outputs: { said: { value: { get_param: 'word' } } },
  };
  await swift('PUT', 'templates');
  await swift('PUT', 'templates/nested.json', {}, JSON.stringify(nested));
  const template = (name: string, specs: Json) => ({
    type: of('Cinder::VolumeType', { name: 'limited' }),
    qos: of('Cinder::QoSSpecs', { name, specs }),
    limited: of('Cinder::QoSAssociation', { qos_specs: get('qos'), volume_types: [get('type')] }),
    pair: of('Barbican::Order', { type: 'asymmetric', algorithm: 'rsa', bit_length: 1024 }),
    secret: of('Barbican::Secret', { payload: 'hush' }),
    box: of('Barbican::GenericContainer', { secrets: [{ name: 'a', ref: get('secret') }] }),
    tls: of('Barbican::CertificateContainer', { certificate_ref: get('secret') }),
    nested: aws('CloudFormation::Stack', {
      TemplateURL: 'swift://templates/nested.json',
      Parameters: { word: name },
    }),
    said: of('Heat::Value', { value: { get_attr: ['nested', 'Outputs.said'] } }),
  });
  const stack = stackNamed('others');
  const specs = async () => (await read('/volume/v3/qos-specs')).qos_specs;
  expect(await stack.create(template('a', { read_iops_sec: 100 }))).toBe('CREATE_COMPLETE');
  expect(await stack.update(template('a', { write_iops_sec: 50 }))).toBe('UPDATE_COMPLETE');
  expect((await specs())[0].specs).toEqual({ write_iops_sec: '50' });
  expect(await stack.update(template('b', { write_iops_sec: 50 }))).toBe('UPDATE_COMPLETE');
  const { type, qos, secret } = await stack.ids();
  expect((await read(`/volume/v3/types/${type}`)).volume_type.qos_specs_id).toBe(qos);
  expect(await attributeOf(stack, 'said', 'value')).toBe('b');
  expect(await attributeOf(stack, 'pair', 'public_key')).toMatch(/BEGIN PUBLIC KEY/);
  expect(await attributeOf(stack, 'box', 'secret_refs')).toEqual({ a: secret });
  expect(await stack.remove()).toBe('DELETE_COMPLETE');
  expect(await specs()).toEqual([]);
});
