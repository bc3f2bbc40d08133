/** Servers, disks and groups by the names of EC2's: each is one of this cloud's own types, told in other words. */
import { Failure } from '#common';
import { at, isList, isMap, textOf, type Value, type ValueMap } from '../../template/value.ts';
import { server } from '../compute/server.ts';
import { mime, mimePart, partsOf } from '../heat/mime.ts';
import { securityGroup } from '../network/ports.ts';
import {
  boolean,
  fixed,
  found,
  inPlace,
  integer,
  list,
  map,
  needed,
  number,
  type Schema,
  text,
  unsupported,
} from '../schema.ts';
import { type Act, done, type Resource, type ResourceType } from '../type.ts';
import { volume, volumeAttachment } from '../volume/volumes.ts';

interface Renamed {
  readonly name: string;
  readonly of: ResourceType;
  readonly properties: Schema;
  readonly attributes: Readonly<Record<string, string>>;
  told(properties: ValueMap): ValueMap;
  readonly attribute?: NonNullable<ResourceType['attribute']>;
}

export function renamed({ of, told, ...declared }: Renamed): ResourceType {
  const as = (thing: Resource): Resource =>
    Object.create(thing, {
      properties: { value: told(thing.properties) },
      before: { value: told(thing.before) },
    }) as Resource;
  const act = (own: Act | undefined, name: string) =>
    own === undefined ? {} : { [name]: (thing: Resource) => own(as(thing)) };
  const { create, update, remove, suspend, resume, check, show, snapshot } = of;
  const { reclaim, holds, link } = of;
  return {
    ...declared,
    create: (thing) => create(as(thing)),
    remove: (thing) => remove(as(thing)),
    ...act(update, 'update'),
    ...act(suspend, 'suspend'),
    ...act(resume, 'resume'),
    ...act(check, 'check'),
    ...act(reclaim, 'reclaim'),
    ...(link === undefined ? {} : { link }),
    ...(holds === undefined ? {} : { holds: { ...holds, what: (own) => holds.what(told(own)) } }),
    ...(snapshot === undefined ? {} : { snapshot: (thing, isLast) => snapshot(as(thing), isLast) }),
    ...(show === undefined ? {} : { show }),
  };
}

const tag = list(map({ Key: text(needed), Value: text(needed) }), inPlace);

const metadataOf = ({ Tags: tags }: ValueMap): ValueMap => {
  const all = isList(tags) ? tags.filter(isMap) : [];
  return Object.fromEntries(
    all.map(({ Key: key = '', Value: value = '' }) => [textOf(key), value]),
  );
};

/** Without what was not said. */
export const given = (values: Readonly<Record<string, Value | undefined>>): ValueMap =>
  Object.fromEntries(
    Object.entries(values).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])),
  );

/** As upstream: whoever has the key logs in by this name, whatever the image calls its user. */
const userPart = mimePart('#cloud-config\nuser: ec2-user\n', 'cloud-config');

export const noEquivalent = unsupported('Heat does not implement it either');

export const blockDeviceMappings = list(
  map({
    DeviceName: text(needed),
    Ebs: map(
      {
        DeleteOnTermination: boolean({ default: true }),
        Iops: number(noEquivalent),
        SnapshotId: found('cinder.snapshot', needed),
        VolumeSize: text({ constraints: [{ allowed_pattern: '[0-9]+' }] }),
        VolumeType: text(noEquivalent),
      },
      needed,
    ),
    NoDevice: map(undefined, noEquivalent),
    VirtualName: text(noEquivalent),
  }),
);

export const mapsIn = (all: Value | undefined): ValueMap[] =>
  isList(all) ? all.filter(isMap) : [];

const snapshotDisks = (mappings: Value | undefined): ValueMap[] =>
  mapsIn(mappings).map(({ DeviceName: name, Ebs: ebs }) => {
    const { SnapshotId: id, VolumeSize: size, DeleteOnTermination: goes } = isMap(ebs) ? ebs : {};
    return given({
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

export const ec2Instance = renamed({
  name: 'AWS::EC2::Instance',
  of: server,
  properties: {
    AvailabilityZone: text(),
    BlockDeviceMappings: blockDeviceMappings,
    ImageId: found('glance.image', needed),
    InstanceType: found('nova.flavor', { ...needed, ...inPlace }),
    KeyName: found('nova.keypair'),
    NetworkInterfaces: list(undefined, inPlace),
    NovaSchedulerHints: list(map({ Key: text(needed), Value: text(needed) })),
    SecurityGroupIds: list(),
    SecurityGroups: list(),
    SubnetId: found('neutron.subnet', inPlace),
    Tags: tag,
    UserData: text(),
    Volumes: list(map({ Device: text(needed), VolumeId: text(needed) })),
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
      ...given({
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
  attribute: async (thing, name) => {
    const shown = (await server.show?.(thing)) ?? {};
    if (name === 'AvailabilityZone') return at(shown, 'OS-EXT-AZ:availability_zone') ?? null;
    const addresses = at(shown, 'addresses');
    const all = Object.values(isMap(addresses) ? addresses : {}).flatMap((ips) =>
      isList(ips) ? ips.filter(isMap) : [],
    );
    const of = (kind: string) => all.find((ip) => ip['OS-EXT-IPS:type'] === kind)?.addr;
    const own = of('fixed') ?? '0.0.0.0';
    return name.startsWith('Public') ? (of('floating') ?? own) : own;
  },
});

export const ec2Volume = renamed({
  name: 'AWS::EC2::Volume',
  of: volume,
  properties: {
    AvailabilityZone: text(fixed),
    Size: integer({ ...fixed, constraints: [{ range: { min: 1 } }] }),
    SnapshotId: found('cinder.snapshot', fixed),
    Tags: tag,
  },
  attributes: {},
  told: (properties) => ({
    ...given({
      availability_zone: properties.AvailabilityZone,
      size: properties.Size,
      snapshot_id: properties.SnapshotId,
    }),
    metadata: metadataOf(properties),
  }),
});

export const ec2VolumeAttachment = renamed({
  name: 'AWS::EC2::VolumeAttachment',
  of: volumeAttachment,
  properties: {
    Device: text({ ...needed, ...fixed }),
    InstanceId: text({ ...needed, ...fixed }),
    VolumeId: found('cinder.volume', { ...needed, ...fixed }),
  },
  attributes: {},
  told: ({ Device: mountpoint, InstanceId: server_, VolumeId: id }) =>
    given({ mountpoint, instance_uuid: server_, volume_id: id }),
});

const rules = (direction: string, all: Value | undefined): ValueMap[] =>
  (isList(all) ? all.filter(isMap) : []).map((rule) => {
    const { IpProtocol: protocol, FromPort: from, ToPort: to, CidrIp: prefix } = rule;
    const group = rule.SourceSecurityGroupId ?? rule.SourceSecurityGroupName;
    const isAny = protocol === undefined || textOf(protocol) === '-1';
    return given({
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
  SourceSecurityGroupId: found('neutron.security_group'),
  SourceSecurityGroupName: found('neutron.security_group'),
  SourceSecurityGroupOwnerId: text(),
  ToPort: integer(),
});

export const ec2SecurityGroup = renamed({
  name: 'AWS::EC2::SecurityGroup',
  of: securityGroup,
  properties: {
    GroupDescription: text(needed),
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

const network = { service: 'network' } as const;

async function first(thing: Resource, what: string, query: string): Promise<ValueMap | undefined> {
  const answer = await thing.ask({ ...network, method: 'GET', path: `/v2.0/${what}?${query}` });
  const all = answer && at(answer, what);
  return isList(all) ? all.find(isMap) : undefined;
}

/** To a port, or to the first one of a server. */
async function lead(
  thing: Resource,
  id: string,
  { InstanceId: instance, NetworkInterfaceId: port }: ValueMap,
): Promise<void> {
  const own =
    port === undefined && instance !== undefined
      ? (await first(thing, 'ports', `device_id=${textOf(instance)}`))?.id
      : port;
  await thing.ask({
    ...network,
    method: 'PUT',
    path: `/v2.0/floatingips/${id}`,
    body: { floatingip: { port_id: own ?? null } },
  });
}

export const ec2Address: ResourceType = {
  name: 'AWS::EC2::EIP',
  properties: { Domain: text(), InstanceId: text(inPlace) },
  attributes: { AllocationId: 'ID that AWS assigns to represent the allocation of the address.' },
  create: async (thing) => {
    const outside = await first(thing, 'networks', 'router:external=true');
    if (outside === undefined)
      throw new Failure(
        'missing',
        'no-network',
        'There is no external network. Ask an administrator to create one',
        { worded: true },
      );
    const answer = await thing.ask({
      ...network,
      method: 'POST',
      path: '/v2.0/floatingips',
      body: { floatingip: { floating_network_id: outside.id ?? null } },
    });
    const made = answer && at(answer, 'floatingip');
    const id = textOf((isMap(made) ? made.id : undefined) ?? '');
    thing.created(id);
    if (at(thing.properties, 'InstanceId') !== undefined) await lead(thing, id, thing.properties);
    return done({
      physicalId: id,
      data: { address: (isMap(made) && made.floating_ip_address) || '' },
    });
  },
  update: async (thing) => {
    await lead(thing, thing.physicalId ?? '', thing.properties);
    return done();
  },
  remove: async (thing) => {
    if (thing.physicalId !== undefined)
      await thing.ask({
        ...network,
        method: 'DELETE',
        path: `/v2.0/floatingips/${thing.physicalId}`,
      });
    return done();
  },
  reference: ({ data }) => at(data, 'address') ?? null,
  attribute: async (thing) => thing.physicalId ?? null,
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
  remove: async (thing) => {
    const id = thing.physicalId === undefined ? undefined : await addressOf(thing);
    if (id !== undefined) await lead(thing, id, {});
    return done();
  },
};

async function addressOf(thing: Resource): Promise<string | undefined> {
  const { AllocationId: id, EIP: ip = '' } = thing.properties;
  if (id !== undefined) return textOf(id);
  const found_ = await first(thing, 'floatingips', `floating_ip_address=${textOf(ip)}`);
  return found_ === undefined ? undefined : textOf(found_.id ?? '');
}

async function associate(thing: Resource) {
  const id = await addressOf(thing);
  if (id === undefined)
    throw new Failure(
      'missing',
      'no-address',
      'The floating IP was not found. Check EIP or AllocationId',
      { worded: true },
    );
  await lead(thing, id, thing.properties);
  return done({ physicalId: thing.physicalName });
}
