/** For template generation: how each kind of resource is listed and converted to properties. */
import { at, isList, isMap, mapsIn, textOf } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import type { ServiceRequest } from '../types/type.ts';

/** Maps an id to a `get_resource`, to a portable name, or to itself. */
export type ReferenceResolver = (id: Value | undefined) => Value;

export interface GeneratedKind {
  readonly type: string;
  readonly from: Pick<ServiceRequest, 'service' | 'path' | 'version'>;
  readonly many: string;
  idOf?(shown: ValueMap): string;
  /** False for resources of other projects, and for those that another resource creates. */
  isOwn?(shown: ValueMap): boolean;
  properties(shown: ValueMap, refers: ReferenceResolver): ValueMap;
}

function withoutEmpty(values: Readonly<Record<string, Value | undefined>>): ValueMap {
  const isPresent = (value: Value | undefined): value is Value =>
    value !== undefined &&
    value !== null &&
    value !== '' &&
    !(typeof value === 'object' && Object.keys(value).length === 0);
  return Object.fromEntries(
    Object.entries(values).flatMap(([name, value]) => (isPresent(value) ? [[name, value]] : [])),
  );
}

const onlyIf = (value: Value | undefined, odd: boolean) => (value === odd ? odd : undefined);
const network = (path: string) => ({ service: 'network', path: `/v2.0/${path}` }) as const;
const ownerOf = (port: ValueMap) => textOf(port.device_owner ?? '');

/** Omits the two default egress rules, which a group keeps unless it declares egress rules. */
function rulesOf({ security_group_rules: rules }: ValueMap, refers: ReferenceResolver): ValueMap[] {
  const isPlain = (rule: ValueMap) =>
    Object.keys(withoutEmpty({ ...ruleFields(rule), direction: null, ethertype: null })).length ===
    0;
  const all = mapsIn(rules);
  const outwards = all.filter((rule) => rule.direction === 'egress');
  const isUsual = outwards.length === 2 && outwards.every(isPlain);
  return all
    .filter((rule) => !isUsual || rule.direction !== 'egress')
    .map((rule) => {
      const group = rule.remote_group_id ?? null;
      const isItself = group === rule.security_group_id;
      return withoutEmpty({
        ...ruleFields(rule),
        ...(group === null ? {} : { remote_mode: 'remote_group_id' }),
        remote_group_id: isItself ? undefined : refers(group),
      });
    });
}

const ruleFields = ({
  direction,
  ethertype,
  protocol,
  port_range_min,
  port_range_max,
  remote_ip_prefix,
  remote_group_id,
}: ValueMap) => ({
  direction,
  ethertype,
  protocol,
  port_range_min,
  port_range_max,
  remote_ip_prefix,
  remote_group_id,
});

const bootsFrom = (server: ValueMap): ValueMap | undefined =>
  server.image === '' ? mapsIn(server['os-extended-volumes:volumes_attached'])[0] : undefined;

export const attachmentOf = (volume: ValueMap): ValueMap | undefined =>
  mapsIn(volume.attachments)[0];

/** In the usual order of a handwritten template. */
export const generatedKinds: readonly GeneratedKind[] = [
  {
    type: 'OS::Neutron::Net',
    from: network('networks'),
    many: 'networks',
    isOwn: (shown) => shown['router:external'] !== true,
    properties: ({ name, admin_state_up: up, port_security_enabled: guarded, dns_domain }) =>
      withoutEmpty({
        name,
        dns_domain,
        admin_state_up: onlyIf(up, false),
        port_security_enabled: onlyIf(guarded, false),
      }),
  },
  {
    type: 'OS::Neutron::Subnet',
    from: network('subnets'),
    many: 'subnets',
    isOwn: (shown) => shown['router:external'] !== true,
    properties: (shown, refers) => {
      const { name, cidr, ip_version: version, enable_dhcp: dhcp, gateway_ip: gateway } = shown;
      return {
        ...withoutEmpty({ name, network: refers(shown.network_id), cidr }),
        ...(version === 6 ? { ip_version: 6 } : {}),
        // An empty string means no gateway.
        gateway_ip: gateway ?? '',
        ...withoutEmpty({
          enable_dhcp: onlyIf(dhcp, false),
          allocation_pools: shown.allocation_pools,
          dns_nameservers: shown.dns_nameservers,
          host_routes: shown.host_routes,
          ipv6_ra_mode: shown.ipv6_ra_mode,
          ipv6_address_mode: shown.ipv6_address_mode,
        }),
      };
    },
  },
  {
    type: 'OS::Neutron::Router',
    from: network('routers'),
    many: 'routers',
    properties: ({ name, external_gateway_info: gateway }, refers) =>
      withoutEmpty({
        name,
        external_gateway_info: isMap(gateway)
          ? withoutEmpty({
              network: refers(gateway.network_id),
              enable_snat: onlyIf(gateway.enable_snat, false),
            })
          : undefined,
      }),
  },
  {
    type: 'OS::Neutron::RouterInterface',
    from: network('ports'),
    many: 'ports',
    isOwn: (port) =>
      ownerOf(port).includes('router_interface') && mapsIn(port.fixed_ips).length === 1,
    idOf: (port) => `${port.device_id}:subnet_id=${mapsIn(port.fixed_ips)[0]?.subnet_id}`,
    properties: (port, refers) => ({
      router: refers(port.device_id),
      subnet: refers(mapsIn(port.fixed_ips)[0]?.subnet_id),
    }),
  },
  {
    type: 'OS::Neutron::SecurityGroup',
    from: network('security-groups'),
    many: 'security_groups',
    isOwn: ({ name }) => name !== 'default',
    properties: (shown, refers) =>
      withoutEmpty({
        name: shown.name,
        description: shown.description,
        rules: rulesOf(shown, refers),
      }),
  },
  {
    type: 'OS::Neutron::Port',
    from: network('ports'),
    many: 'ports',
    isOwn: (port) => !ownerOf(port).startsWith('network:'),
    properties: (shown, refers) => {
      const { name, security_groups: groups, allowed_address_pairs: pairs } = shown;
      return withoutEmpty({
        name,
        network: refers(shown.network_id),
        fixed_ips: mapsIn(shown.fixed_ips).map(({ subnet_id: subnet, ip_address = null }) => ({
          subnet: refers(subnet),
          ip_address,
        })),
        security_groups: isList(groups) ? groups.map(refers) : undefined,
        allowed_address_pairs: pairs,
        port_security_enabled: onlyIf(shown.port_security_enabled, false),
      });
    },
  },
  {
    type: 'OS::Neutron::FloatingIP',
    from: network('floatingips'),
    many: 'floatingips',
    properties: (shown, refers) =>
      withoutEmpty({
        floating_network: refers(shown.floating_network_id),
        port_id: refers(shown.port_id),
      }),
  },
  {
    type: 'OS::Nova::KeyPair',
    from: { service: 'compute', path: '/os-keypairs' },
    many: 'keypairs',
    idOf: ({ name }) => textOf(name ?? ''),
    properties: ({ name, public_key: key }) => withoutEmpty({ name, public_key: key }),
  },
  {
    type: 'OS::Cinder::Volume',
    many: 'volumes',
    from: { service: 'volume', path: '/volumes/detail', version: 'volume 3.59' },
    properties: ({ name, size, description, metadata, volume_type, volume_image_metadata: from }) =>
      withoutEmpty({
        name,
        size,
        description,
        metadata,
        volume_type,
        image: isMap(from) ? from.image_id : undefined,
      }),
  },
  {
    type: 'OS::Nova::Server',
    many: 'servers',
    from: { service: 'compute', path: '/servers/detail', version: '2.47' },
    properties: (shown, refers) => {
      const { name, flavor, image, key_name: key, metadata } = shown;
      const disk = bootsFrom(shown);
      return withoutEmpty({
        name,
        flavor: isMap(flavor) ? at(flavor, 'original_name') : undefined,
        image: isMap(image) ? refers(image.id) : undefined,
        key_name: refers(key),
        metadata,
        networks: mapsIn(shown.ports).map(({ id }) => ({ port: refers(id) })),
        block_device_mapping_v2:
          disk === undefined ? undefined : [{ volume_id: refers(disk.id), boot_index: 0 }],
      });
    },
  },
  {
    type: 'OS::Cinder::VolumeAttachment',
    many: 'volumes',
    from: { service: 'volume', path: '/volumes/detail', version: 'volume 3.59' },
    isOwn: (volume) => attachmentOf(volume) !== undefined && volume.boots !== true,
    properties: (volume, refers) => {
      const attachment = attachmentOf(volume) ?? {};
      return withoutEmpty({
        instance_uuid: refers(attachment.server_id),
        volume_id: refers(volume.id),
        mountpoint: attachment.device,
      });
    },
  },
];
