/** Creates, updates and deletes resource types through a stack, and checks that nothing leaks. */
// @slow

import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { type StackCloud, startStackCloud } from '../testing/cloud.ts';

let cloud: StackCloud;
beforeAll(async () => {
  cloud = await startStackCloud();
});
afterAll(() => cloud.close());

const template = (name: string) => `heat_template_version: 2021-04-16
resources:
  project: {type: OS::Keystone::Project, properties: {name: ${name}}}
  role: {type: OS::Keystone::Role, properties: {name: ${name}}}
  group: {type: OS::Keystone::Group, properties: {name: ${name}}}
  user:
    type: OS::Keystone::User
    properties:
      name: ${name}
      password: secret
      groups: [{get_resource: group}]
      roles: [{role: {get_resource: role}, project: {get_resource: project}}]
  flavor: {type: OS::Nova::Flavor, properties: {ram: 64, vcpus: 1, extra_specs: {a: ${name}}, is_public: false, tenants: [{get_resource: project}]}}
  kind: {type: OS::Cinder::VolumeType, properties: {name: ${name}}}
  pool: {type: OS::Neutron::SubnetPool, properties: {prefixes: [10.0.0.0/8], name: ${name}}}
  router: {type: OS::Neutron::Router, properties: {name: ${name}}}
  gateway: {type: OS::Neutron::RouterGateway, properties: {network: public, router_id: {get_resource: router}}}
  address: {type: OS::Nova::FloatingIP, properties: {pool: public}}
  key: {type: OS::Nova::KeyPair, properties: {name: key}}
  servers: {type: OS::Nova::ServerGroup, properties: {policies: [affinity]}}
  config: {type: OS::Heat::StructuredConfig, properties: {config: {a: ${name}}}}
  cloud: {type: OS::Heat::CloudConfig, properties: {cloud_config: {packages: [vim]}}}
  both:
    type: OS::Heat::MultipartMime
    properties: {parts: [{config: {get_resource: cloud}}, {config: "#!/bin/sh", filename: run.sh}]}
  inside: {type: OS::Neutron::ProviderNet, properties: {network_type: vlan, segmentation_id: 7}}
  scope: {type: OS::Neutron::AddressScope, properties: {name: ${name}}}
  lent: {type: OS::Neutron::RBACPolicy, properties: {object_type: network, object_id: {get_resource: inside}, action: access_as_shared, target_tenant: "*"}}
  quality: {type: OS::Neutron::QoSPolicy}
  limit: {type: OS::Neutron::QoSBandwidthLimitRule, properties: {policy: {get_resource: quality}, max_kbps: 100}}
  port: {type: OS::Neutron::Port, properties: {network: {get_resource: inside}}}
  trunk: {type: OS::Neutron::Trunk, properties: {port: {get_resource: port}, name: ${name}}}
  routes: {type: OS::Neutron::ExtraRouteSet, properties: {router: {get_resource: router}, routes: [{destination: 10.9.0.0/16, nexthop: 10.0.0.9}]}}
  domain: {type: OS::Keystone::Domain, properties: {name: ${name}}}
  service: {type: OS::Keystone::Service, properties: {type: dance}}
  endpoint: {type: OS::Keystone::Endpoint, properties: {service: {get_resource: service}, url: "http://${name}"}}
  plays: {type: OS::Keystone::UserRoleAssignment, properties: {user: {get_resource: user}, roles: [{role: {get_resource: role}}]}}
  image: {type: OS::Glance::WebImage, properties: {location: "http://images.example/a", disk_format: raw, container_format: bare}}
  hush: {type: OS::Barbican::Secret, properties: {payload: very}}
  pause: {type: OS::Heat::Delay, properties: {max_jitter: 0.01}}
  chain: {type: OS::Heat::ResourceChain, properties: {resources: ["OS::Heat::RandomString", "OS::Heat::RandomString"]}}
  disk: {type: OS::Cinder::Volume, properties: {size: 1}}
  boots:
    type: OS::Nova::Server
    properties: {flavor: small, block_device_mapping_v2: [{device_name: vda, volume_id: {get_resource: disk}}, {swap_size: 1}, {image: blank, boot_index: 1, volume_size: 1, volume_type: {get_resource: kind}}]}
outputs:
  both: {value: {get_attr: [both, config]}}
  config: {value: {get_attr: [config, config]}}
  texts: {value: {get_attr: [chain, value]}}
  hush: {value: {get_attr: [hush, decrypted_payload]}}
`;

const create = async (name: string, stack: object) =>
  await cloud.call('member', 'POST', '/stacks', { stack_name: name, ...stack });
const own = async (name: string) =>
  new URL((await cloud.call('member', 'GET', `/stacks/${name}`)).location ?? '').pathname;
const goes = async (name: string) => {
  await cloud.call('member', 'DELETE', await own(name));
  await until(async () =>
    expect((await cloud.call('member', 'GET', `/stacks/${name}`)).status).toBe(404),
  );
};
const existing = () => [...cloud.services.resources.keys()].filter((one) => /-\d+$/.test(one));

test('simple resource types are created, updated in place and deleted', async () => {
  const created = await cloud.call('member', 'POST', '/stacks', {
    stack_name: 'all',
    template: template('one'),
  });
  expect(created.status).toBe(201);
  const { outputs, stack_status_reason: reason } = await cloud.settled('all');
  expect(reason).toBe('Stack CREATE completed successfully');
  const [both, config, texts, hush] = outputs.map(
    (one: { output_value: string }) => one.output_value,
  );
  expect([config, texts.length, hush]).toEqual([{ a: 'one' }, 2, 'very']);
  expect(both).toMatch(
    /^Content-Type: multipart\/mixed; boundary="=+\w+=="\n[\s\S]*#cloud-config\npackages:\n {2}- vim\n[\s\S]*filename="run.sh"\n\n#!\/bin\/sh\n--/,
  );
  expect([...cloud.services.resources.values()]).toContainEqual(
    expect.objectContaining({ ram: 64, lent_to: expect.stringMatching(/^project-\d+$/) }),
  );
  expect([...cloud.services.resources.values()]).toContainEqual(
    expect.objectContaining({
      block_device_mapping_v2: [
        expect.objectContaining({ boot_index: 0, device_name: 'vda' }),
        expect.objectContaining({ boot_index: -1, guest_format: 'swap' }),
        expect.objectContaining({ volume_type: expect.stringMatching(/^volume_type-\d+$/) }),
      ],
    }),
  );
  expect(cloud.services.changes).toContainEqual(
    expect.stringMatching(/^PUT \/projects\/project-\d+\/users\/user-\d+\/roles\/role-\d+$/),
  );
  const path = new URL(created.location ?? '').pathname;
  const before = cloud.services.changes.length;
  await cloud.call('member', 'PUT', path, { template: template('two') });
  expect((await cloud.settled('all')).stack_status_reason).toBe(
    'Stack UPDATE completed successfully',
  );
  // Names change in place.
  expect(cloud.services.changes.slice(before).filter((one) => one.startsWith('DELETE'))).toEqual(
    [],
  );
  await goes('all');
  expect([...cloud.services.resources.keys()].filter((one) => /-\d+$/.test(one))).toEqual([]);
  expect((await cloud.call('member', 'GET', '/software_configs')).body.software_configs).toEqual(
    [],
  );
});

test('AWS::EC2 instances, volumes and addresses are created, updated and deleted', async () => {
  const get = (name: string) => ({ Ref: name });
  const template = (type: string) => ({
    AWSTemplateFormatVersion: '2010-09-09',
    Resources: {
      Group: {
        Type: 'AWS::EC2::SecurityGroup',
        Properties: {
          GroupDescription: 'web',
          SecurityGroupIngress: [
            { IpProtocol: 'tcp', FromPort: '22', ToPort: '22', CidrIp: '10.0.0.0/8' },
          ],
        },
      },
      Disk: {
        Type: 'AWS::EC2::Volume',
        Properties: { AvailabilityZone: 'nova', Size: 1, Tags: [{ Key: 'a', Value: type }] },
        DeletionPolicy: 'Snapshot',
      },
      Web: {
        Type: 'AWS::EC2::Instance',
        Properties: {
          ImageId: 'blank',
          InstanceType: type,
          KeyName: 'mine',
          SecurityGroups: [get('Group')],
          NetworkInterfaces: [get('Port')],
          UserData: '#!/bin/sh\ncfn-init\n',
        },
        Metadata: { 'AWS::CloudFormation::Init': { config: { files: {} } } },
      },
      Port: { Type: 'OS::Neutron::Port', Properties: { network: 'public' } },
      Place: {
        Type: 'AWS::EC2::VolumeAttachment',
        Properties: { InstanceId: get('Web'), VolumeId: get('Disk'), Device: '/dev/vdc' },
      },
      Guest: { Type: 'AWS::IAM::User' },
      Keys: { Type: 'AWS::IAM::AccessKey', Properties: { UserName: get('Guest') } },
      Address: { Type: 'AWS::EC2::EIP' },
      Leads: {
        Type: 'AWS::EC2::EIPAssociation',
        Properties: {
          InstanceId: get('Web'),
          AllocationId: { 'Fn::GetAtt': ['Address', 'AllocationId'] },
        },
      },
    },
    Outputs: {
      Ip: { Value: { 'Fn::GetAtt': ['Web', 'PublicIp'] } },
      Key: { Value: get('Keys') },
      Secret: { Value: { 'Fn::GetAtt': ['Keys', 'SecretAccessKey'] } },
    },
  });
  const before = existing();
  await create('ec2', { template: template('small') });
  const { outputs, stack_status_reason: reason } = await cloud.settled('ec2');
  expect([reason, outputs[0].output_value]).toEqual([
    ...['Stack CREATE completed successfully', '0.0.0.0'],
  ]);
  const [, key, secret] = outputs.map((one: { output_value: string }) => one.output_value);
  expect([key, secret]).toEqual([key, secret].map(() => expect.stringMatching(/^[0-9a-f]{32}$/)));
  expect(key).not.toBe(secret);
  const { resources } = (await cloud.call('member', 'GET', `${await own('ec2')}/resources`)).body;
  const resource = (path: string, name: string) => {
    const match = resources.find((one: { resource_name: string }) => one.resource_name === name);
    return cloud.services.resources.get(`${path}/${match.physical_resource_id}`);
  };
  const web = resource('/servers', 'Web');
  expect(web).toMatchObject({
    flavorRef: 'small',
    imageRef: 'blank',
    key_name: 'mine',
    security_groups: [{ name: resource('/v2.0/security-groups', 'Group')?.id }],
  });
  const userData = Buffer.from(String(web?.user_data), 'base64').toString();
  expect(userData).toContain('{"AWS::CloudFormation::Init":{"config":{"files":{}}}}');
  expect(userData).toContain('#!/bin/sh\ncfn-init\n');
  expect(userData).toContain('#cloud-config\nuser: ec2-user\n');
  expect(resource('/volumes', 'Disk')).toMatchObject({
    size: 1,
    metadata: { a: 'small' },
    attachments: [{ server_id: web?.id }],
  });
  expect(resource('/v2.0/floatingips', 'Address')).toMatchObject({
    port_id: resource('/v2.0/ports', 'Port')?.id,
  });
  expect([...cloud.services.resources.values()]).toContainEqual(
    expect.objectContaining({ port_range_min: 22, remote_ip_prefix: '10.0.0.0/8' }),
  );
  const changes = cloud.services.changes.length;
  await cloud.call('member', 'PUT', await own('ec2'), { template: template('large') });
  expect((await cloud.settled('ec2')).stack_status).toBe('UPDATE_COMPLETE');
  // The flavor and the other changed properties are updated in place.
  expect(cloud.services.changes.slice(changes).filter((one) => !one.startsWith('PUT'))).toEqual([]);
  await goes('ec2');
  const left = existing().filter((one) => !before.includes(one));
  expect(left).toEqual([expect.stringMatching(/^\/backups\//)]);
});

test("EC2's types take the default external network, whatever others offer", async () => {
  const { resources } = cloud.services;
  const ids = ['offered', 'default'];
  for (const id of ids)
    resources.set(`/v2.0/networks/${id}`, {
      id,
      'router:external': true,
      is_default: id === 'default',
    });
  const Resources = {
    Vpc: { Type: 'AWS::EC2::VPC', Properties: { CidrBlock: '10.9.0.0/16' } },
    Out: { Type: 'AWS::EC2::VPCGatewayAttachment', Properties: { VpcId: { Ref: 'Vpc' } } },
    Address: { Type: 'AWS::EC2::EIP' },
  };
  await create('outside', { template: { AWSTemplateFormatVersion: '2010-09-09', Resources } });
  expect((await cloud.settled('outside')).stack_status_reason).toMatch(/successfully/);
  expect([...resources.values()]).toContainEqual(
    expect.objectContaining({ floating_network_id: 'default' }),
  );
  await goes('outside');
  for (const id of ids) resources.delete(`/v2.0/networks/${id}`);
});

const head = 'heat_template_version: 2021-04-16\n';

test('groups are created and updated in batches', async () => {
  const template = (name: string) => `${head}
resources:
  scaled:
    type: OS::Heat::AutoScalingGroup
    properties:
      {min_size: 3, max_size: 9, resource: {type: OS::Neutron::Net, properties: {name: ${name}}}, rolling_updates: {max_batch_size: 2}}
  counted:
    type: OS::Heat::ResourceGroup
    update_policy: {rolling_update: {max_batch_size: 1, min_in_service: 2}, batch_create: {max_batch_size: 1}}
    properties: {count: 2, resource_def: {type: OS::Neutron::Router, properties: {name: ${name}}}}
outputs:
  scaled: {value: {get_attr: [scaled, outputs_list, name]}}
  counted: {value: {get_attr: [counted, name]}}
`;
  await create('rolls', { template: template('one') });
  const outputs = async () =>
    (await cloud.settled('rolls')).outputs.map(
      (one: { output_value: string[] }) => one.output_value,
    );
  expect(await outputs()).toEqual([
    ['one', 'one', 'one'],
    ['one', 'one'],
  ]);
  const path = await own('rolls');
  const nested = async (name: string) => {
    const { body } = await cloud.call('member', 'GET', `${path}/resources/${name}`);
    const { href } = body.resource.links.find((one: { rel: string }) => one.rel === 'nested');
    const { events } = (await cloud.call('member', 'GET', `${new URL(href).pathname}/events`)).body;
    return events.map(
      (one: { resource_name: string; resource_status: string }) =>
        `${one.resource_name.replace(/^rolls-.*/, 'all')} ${one.resource_status}`,
    ) as string[];
  };
  // `batch_create` creates the members one at a time.
  expect((await nested('counted')).filter((one) => one.endsWith('CREATE_COMPLETE'))).toEqual([
    ...['0 CREATE_COMPLETE', 'all CREATE_COMPLETE', '1 CREATE_COMPLETE'],
  ]);
  const before = (await nested('scaled')).length;
  await cloud.call('member', 'PUT', path, { template: template('two') });
  expect(await outputs()).toEqual([
    ['two', 'two', 'two'],
    ['two', 'two'],
  ]);
  const done = (await nested('scaled')).slice(before).filter((one) => one.endsWith('COMPLETE'));
  expect(done.map((one) => one.replace(/[0-9]/, 'n'))).toEqual([
    ...['n UPDATE_COMPLETE', 'n UPDATE_COMPLETE', 'all UPDATE_COMPLETE'],
    ...['n UPDATE_COMPLETE', 'all UPDATE_COMPLETE'],
  ]);
  // A temporary third member serves while the two are updated.
  expect(await nested('counted')).toContain('2 CREATE_COMPLETE');
  const odd = template('three').replace('batch_create: {max_batch_size', 'batch_create: {size');
  const refused = await cloud.call('member', 'PUT', path, { template: odd });
  expect(refused.body.error.message).toContain('resources.counted.update_policy.batch_create');
  await goes('rolls');
});

test('an input with replace_on_change replaces its deployment', async () => {
  const template = (name: string, size: number) => `${head}
resources:
  config:
    type: OS::Heat::SoftwareConfig
    properties: {group: script, inputs: [{name: disk, replace_on_change: true}, {name: size}]}
  set:
    type: OS::Heat::SoftwareDeployment
    properties: {config: {get_resource: config}, server: elsewhere, signal_transport: NO_SIGNAL, input_values: {disk: ${name}, size: ${size}}}
`;
  await create('inputs', { template: template('vdb', 1) });
  await cloud.settled('inputs');
  const path = await own('inputs');
  const id = async () =>
    (await cloud.call('member', 'GET', `${path}/resources/set`)).body.resource.physical_resource_id;
  const first = await id();
  const changed = async (expected: string) => {
    const plan = await cloud.operators.plan('inputs', { template: expected });
    await cloud.call('member', 'PUT', path, { template: expected });
    expect((await cloud.settled('inputs')).stack_status).toBe('UPDATE_COMPLETE');
    return [plan.find(({ name }) => name === 'set')?.effect, (await id()) === first];
  };
  expect(await changed(template('vdb', 2))).toEqual(['update', true]);
  expect(await changed(template('vdc', 2))).toEqual(['replace', false]);
  await goes('inputs');
});
