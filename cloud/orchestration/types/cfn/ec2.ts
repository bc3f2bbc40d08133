/** The `AWS::EC2` types for servers, volumes, security groups and addresses, on native types. */
import { Failure } from '#common';
import { at, isList, isMap, mapAt, mapsIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { server } from '../compute/server.ts';
import { removeAt } from '../entity.ts';
import { mime, mimePart, partsOf } from '../heat/mime.ts';
import { securityGroup } from '../network/ports.ts';
import {
  boolean,
  fixed,
  inPlace,
  integer,
  list,
  lookupProperty,
  mandatory,
  map,
  number,
  type Schema,
  text,
  unsupported,
} from '../schema.ts';
import { done, type Resource, type ResourceAction, type ResourceType } from '../type.ts';
import { volume, volumeAttachment } from '../volume/volumes.ts';
import { externalNetworks } from './neutron.ts';

interface Renamed {
  readonly name: string;
  readonly of: ResourceType;
  readonly properties: Schema;
  readonly attributes: Readonly<Record<string, string>>;
  told(properties: ValueMap): ValueMap;
  readonly attribute?: NonNullable<ResourceType['attribute']>;
}

export function translatedType({ of, told, ...declared }: Renamed): ResourceType {
  const as = (resource: Resource): Resource =>
    Object.create(resource, {
      properties: { value: told(resource.properties) },
      before: { value: told(resource.before) },
    }) as Resource;
  const act = (own: ResourceAction | undefined, name: string) =>
    own === undefined ? {} : { [name]: (resource: Resource) => own(as(resource)) };
  const { create, update, remove, suspend, resume, check, show, snapshot } = of;
  const { reclaim, holds, link } = of;
  return {
    ...declared,
    create: (resource) => create(as(resource)),
    remove: (resource) => remove(as(resource)),
    ...act(update, 'update'),
    ...act(suspend, 'suspend'),
    ...act(resume, 'resume'),
    ...act(check, 'check'),
    ...act(reclaim, 'reclaim'),
    ...(link === undefined ? {} : { link }),
    ...(holds === undefined ? {} : { holds: { ...holds, what: (own) => holds.what(told(own)) } }),
    ...(snapshot === undefined
      ? {}
      : { snapshot: (resource, isLast) => snapshot(as(resource), isLast) }),
    ...(show === undefined ? {} : { show }),
  };
}

const tag = list(map({ Key: text(mandatory), Value: text(mandatory) }), inPlace);

const metadataOf = ({ Tags: tags }: ValueMap): ValueMap => {
  const all = mapsIn(tags);
  return Object.fromEntries(
    all.map(({ Key: key = '', Value: value = '' }) => [textOf(key), value]),
  );
};

export const withoutUndefined = (values: Readonly<Record<string, Value | undefined>>): ValueMap =>
  Object.fromEntries(
    Object.entries(values).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])),
  );

/** As in Heat, the key pair logs in as `ec2-user`, whatever the image's default user is. */
const userPart = mimePart('#cloud-config\nuser: ec2-user\n', 'cloud-config');

export const noEquivalent = unsupported('Heat does not implement it either');

export const blockDeviceMappings = list(
  map({
    DeviceName: text(mandatory),
    Ebs: map(
      {
        DeleteOnTermination: boolean({ default: true }),
        Iops: number(noEquivalent),
        SnapshotId: lookupProperty('cinder.snapshot', mandatory),
        VolumeSize: text({ constraints: [{ allowed_pattern: '[0-9]+' }] }),
        VolumeType: text(noEquivalent),
      },
      mandatory,
    ),
    NoDevice: map(undefined, noEquivalent),
    VirtualName: text(noEquivalent),
  }),
);

const snapshotDisks = (mappings: Value | undefined): ValueMap[] =>
  mapsIn(mappings).map(({ DeviceName: name, Ebs: ebs }) => {
    const { SnapshotId: id, VolumeSize: size, DeleteOnTermination: goes } = isMap(ebs) ? ebs : {};
    return withoutUndefined({
      device_name: name,
      snapshot_id: id,
      delete_on_termination: goes,
      volume_size: size === undefined ? undefined : Number(size),
      boot_index: /^(\/dev\/)?[a-z]+da$/.test(textOf(name ?? '')) ? 0 : -1,
    });
  });

/** A key that is repeated has a list of values. */
function hintsOf(pairs: Value | undefined): ValueMap | undefined {
  const byKey = Map.groupBy(mapsIn(pairs), ({ Key: key = '' }) => textOf(key));
  const hints = [...byKey].map(([key, all]): [string, Value] => {
    const values = all.map(({ Value: value = '' }) => value);
    return [key, values.length === 1 ? (values[0] ?? '') : values];
  });
  return hints.length === 0 ? undefined : Object.fromEntries(hints);
}

export const ec2Instance = translatedType({
  name: 'AWS::EC2::Instance',
  of: server,
  properties: {
    AvailabilityZone: text(),
    BlockDeviceMappings: blockDeviceMappings,
    ImageId: lookupProperty('glance.image', mandatory),
    InstanceType: lookupProperty('nova.flavor', { ...mandatory, ...inPlace }),
    KeyName: lookupProperty('nova.keypair'),
    NetworkInterfaces: list(undefined, inPlace),
    NovaSchedulerHints: list(map({ Key: text(mandatory), Value: text(mandatory) })),
    SecurityGroupIds: list(),
    SecurityGroups: list(),
    SubnetId: lookupProperty('neutron.subnet', inPlace),
    Tags: tag,
    UserData: text(),
    Volumes: list(map({ Device: text(mandatory), VolumeId: text(mandatory) })),
  },
  attributes: {
    AvailabilityZone: 'The Availability Zone where the specified instance is launched.',
    PrivateDnsName: 'Private DNS name of the specified instance.',
    PrivateIp: 'Private IP address of the specified instance.',
    PublicDnsName: 'Public DNS name of the specified instance.',
    PublicIp: 'Public IP address of the specified instance.',
  },
  told: (properties) => {
    const { SubnetId: subnet, NetworkInterfaces: ports, Volumes: volumes } = properties;
    const groups = [properties.SecurityGroups, properties.SecurityGroupIds].flatMap((one) =>
      isList(one) ? one : [],
    );
    const plugged = (isList(ports) ? ports : []).map((one) => ({
      port: isMap(one) ? (one.NetworkInterfaceId ?? null) : one,
    }));
    const disks = [
      ...snapshotDisks(properties.BlockDeviceMappings),
      ...mapsIn(volumes).map(({ Device: name = '', VolumeId: id = '' }) => ({
        device_name: name,
        volume_id: id,
        boot_index: -1,
      })),
    ];
    const networks = subnet === undefined ? plugged : [{ subnet }, ...plugged];
    return {
      ...withoutUndefined({
        availability_zone: properties.AvailabilityZone,
        image: properties.ImageId,
        flavor: properties.InstanceType,
        key_name: properties.KeyName,
        user_data: mime([userPart, ...partsOf(textOf(properties.UserData ?? ''))]),
        networks: networks.length === 0 ? undefined : networks,
        scheduler_hints: hintsOf(properties.NovaSchedulerHints),
      }),
      metadata: metadataOf(properties),
      security_groups: groups,
      ...(disks.length === 0 ? {} : { block_device_mapping_v2: disks }),
    };
  },
  attribute: async (resource, name) => {
    const shown = (await server.show?.(resource)) ?? {};
    if (name === 'AvailabilityZone') return at(shown, 'OS-EXT-AZ:availability_zone') ?? null;
    const addresses = at(shown, 'addresses');
    const all = Object.values(isMap(addresses) ? addresses : {}).flatMap(mapsIn);
    const of = (kind: string) => all.find((ip) => ip['OS-EXT-IPS:type'] === kind)?.addr;
    const own = of('fixed') ?? '0.0.0.0';
    return name.startsWith('Public') ? (of('floating') ?? own) : own;
  },
});

export const ec2Volume = translatedType({
  name: 'AWS::EC2::Volume',
  of: volume,
  properties: {
    AvailabilityZone: text(fixed),
    Size: integer({ ...fixed, constraints: [{ range: { min: 1 } }] }),
    SnapshotId: lookupProperty('cinder.snapshot', fixed),
    Tags: tag,
  },
  attributes: {},
  told: (properties) => ({
    ...withoutUndefined({
      availability_zone: properties.AvailabilityZone,
      size: properties.Size,
      snapshot_id: properties.SnapshotId,
    }),
    metadata: metadataOf(properties),
  }),
});

export const ec2VolumeAttachment = translatedType({
  name: 'AWS::EC2::VolumeAttachment',
  of: volumeAttachment,
  properties: {
    Device: text({ ...mandatory, ...fixed }),
    InstanceId: text({ ...mandatory, ...fixed }),
    VolumeId: lookupProperty('cinder.volume', { ...mandatory, ...fixed }),
  },
  attributes: {},
  told: ({ Device: mountpoint, InstanceId: instance, VolumeId: id }) =>
    withoutUndefined({ mountpoint, instance_uuid: instance, volume_id: id }),
});

const rules = (direction: string, all: Value | undefined): ValueMap[] =>
  mapsIn(all).map((rule) => {
    const { IpProtocol: protocol, FromPort: from, ToPort: to, CidrIp: prefix } = rule;
    const group = rule.SourceSecurityGroupId ?? rule.SourceSecurityGroupName;
    const isAny = protocol === undefined || textOf(protocol) === '-1';
    return withoutUndefined({
      direction,
      ethertype: 'IPv4',
      protocol: isAny ? undefined : protocol,
      port_range_min: isAny || Number(from) < 0 ? undefined : from,
      port_range_max: isAny || Number(to) < 0 ? undefined : to,
      ...(group === undefined
        ? { remote_ip_prefix: prefix }
        : { remote_mode: 'remote_group_id', remote_group_id: group }),
    });
  });

const groupRule = map({
  CidrIp: text(),
  FromPort: integer(),
  IpProtocol: text(),
  SourceSecurityGroupId: lookupProperty('neutron.security_group'),
  SourceSecurityGroupName: lookupProperty('neutron.security_group'),
  SourceSecurityGroupOwnerId: text(),
  ToPort: integer(),
});

export const ec2SecurityGroup = translatedType({
  name: 'AWS::EC2::SecurityGroup',
  of: securityGroup,
  properties: {
    GroupDescription: text(mandatory),
    SecurityGroupEgress: list(groupRule, inPlace),
    SecurityGroupIngress: list(groupRule, inPlace),
    VpcId: text(),
  },
  attributes: {},
  told: ({ GroupDescription: description = '', ...properties }) => ({
    description,
    rules: [
      ...rules('ingress', properties.SecurityGroupIngress),
      ...rules('egress', properties.SecurityGroupEgress),
    ],
  }),
});

async function first(
  resource: Resource,
  what: string,
  query: string,
): Promise<ValueMap | undefined> {
  const answer = await resource.get('network', `/v2.0/${what}?${query}`);
  const all = answer && at(answer, what);
  return isList(all) ? all.find(isMap) : undefined;
}

async function setPort(
  resource: Resource,
  id: string,
  { InstanceId: instance, NetworkInterfaceId: port }: ValueMap,
): Promise<void> {
  const own =
    port === undefined && instance !== undefined
      ? (await first(resource, 'ports', `device_id=${textOf(instance)}`))?.id
      : port;
  await resource.put('network', `/v2.0/floatingips/${id}`, {
    floatingip: { port_id: own ?? null },
  });
}

export const ec2Address: ResourceType = {
  name: 'AWS::EC2::EIP',
  properties: { Domain: text(), InstanceId: text(inPlace) },
  attributes: { AllocationId: 'ID that AWS assigns to represent the allocation of the address.' },
  create: async (resource) => {
    const [outside] = await externalNetworks(resource);
    if (outside === undefined)
      throw new Failure(
        'missing',
        'no-network',
        'There is no external network. Ask an administrator to create one',
        { worded: true },
      );
    const answer = await resource.post('network', '/v2.0/floatingips', {
      floatingip: { floating_network_id: outside.id ?? null },
    });
    const created = mapAt(answer, 'floatingip');
    const id = textOf(created?.id ?? '');
    resource.created(id);
    if (at(resource.properties, 'InstanceId') !== undefined)
      await setPort(resource, id, resource.properties);
    return done({ physicalId: id, data: { address: created?.floating_ip_address || '' } });
  },
  update: async (resource) => {
    await setPort(resource, resource.physicalId ?? '', resource.properties);
    return done();
  },
  remove: removeAt('network', (id) => `/v2.0/floatingips/${id}`),
  reference: ({ data }) => at(data, 'address') ?? null,
  attribute: async (resource) => resource.physicalId ?? null,
};

export const ec2AddressAssociation: ResourceType = {
  name: 'AWS::EC2::EIPAssociation',
  link: 'shared',
  properties: {
    AllocationId: text(inPlace),
    EIP: text(inPlace),
    InstanceId: text(inPlace),
    NetworkInterfaceId: text(inPlace),
  },
  attributes: {},
  create: associate,
  update: associate,
  remove: async (resource) => {
    const id = resource.physicalId === undefined ? undefined : await addressOf(resource);
    if (id !== undefined) await setPort(resource, id, {});
    return done();
  },
};

async function addressOf(resource: Resource): Promise<string | undefined> {
  const { AllocationId: id, EIP: ip = '' } = resource.properties;
  if (id !== undefined) return textOf(id);
  const match = await first(resource, 'floatingips', `floating_ip_address=${textOf(ip)}`);
  return match === undefined ? undefined : textOf(match.id ?? '');
}

async function associate(resource: Resource) {
  const id = await addressOf(resource);
  if (id === undefined)
    throw new Failure(
      'missing',
      'no-address',
      'The floating IP was not found. Check EIP or AllocationId',
      { worded: true },
    );
  await setPort(resource, id, resource.properties);
  return done({ physicalId: resource.physicalName });
}
