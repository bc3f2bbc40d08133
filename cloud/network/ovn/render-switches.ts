/** Renders networks as logical switches, with their ports, DHCP, DNS and QoS. */

import type { Subnet } from '../model/document.ts';
import type { Network, Port } from '../model/documents.ts';
import type { Value } from '../ovsdb/values.ts';
import { AddressPairs, pairsOf } from './address-pairs.ts';
import type { Desired, RowOwner } from './desired.ts';
import { dhcpDisabledOption } from './dhcp-options.ts';
import type { Model } from './model.ts';
import { overlayName } from './naming.ts';
import { dhcpKey, extraOptions, renderDhcp } from './render-dhcp.ts';
import { renderNames } from './render-names.ts';
import type { RenderOptions } from './render-options.ts';
import { renderQos } from './render-qos.ts';

export const switchName = (networkId: string) => `pileus-${networkId}`;
export const emptySet: Value = { set: [] };

const unsetColumns = {
  parent_name: emptySet,
  tag: emptySet,
  tag_request: emptySet,
  dhcpv4_options: emptySet,
  dhcpv6_options: emptySet,
};

export function renderSwitches(desired: Desired, model: Model, options: RenderOptions): void {
  const ports = Map.groupBy(model.port.values(), (port) => port.network_id);
  const subnets = Map.groupBy(model.subnet.values(), (subnet) => subnet.network_id);
  const trunks = trunkTags(model);
  for (const network of model.network.values()) {
    const own = ports.get(network.id) ?? [];
    const ownSubnets = subnets.get(network.id) ?? [];
    renderDhcp(desired, network, ownSubnets, own, options);
    const pairs = new AddressPairs(own);
    const keys = own.flatMap((port) => {
      const parts = { network, port, subnets: ownSubnets, trunks, pairs };
      const subject = { kind: 'port', id: port.id } as const;
      return desired.of(subject, () => renderPort(desired, parts, subject)) ?? [];
    });
    const subject = { kind: 'network', id: network.id } as const;
    const physical = renderLocalnet(desired, network, subject);
    const columns = {
      name: switchName(network.id),
      ports: { refs: [...keys, ...physical] },
      qos_rules: { refs: renderQos(desired, model, network, own, options) },
      dns_records: { refs: renderNames(desired, network, own, options.dnsDomain) },
      other_config: {
        map: { mcast_snoop: 'false', 'vlan-passthru': String(network.vlan_transparent === true) },
      },
      external_ids: { map: { 'pileus:name': network.name } },
    };
    desired.add('Logical_Switch', `network ${network.id}`, columns, subject);
  }
}

interface Tag {
  readonly parent: string;
  readonly tag: number;
}

function trunkTags(model: Model): ReadonlyMap<string, Tag> {
  const tags = new Map<string, Tag>();
  for (const trunk of model.trunk.values())
    if (trunk.admin_state_up)
      for (const sub of trunk.sub_ports)
        tags.set(sub.port_id, { parent: trunk.port_id, tag: sub.segmentation_id });
  return tags;
}

interface PortParts {
  readonly network: Network;
  readonly port: Port;
  readonly subnets: readonly Subnet[];
  readonly trunks: ReadonlyMap<string, Tag>;
  readonly pairs: AddressPairs;
}

/** Floating IP ports only reserve an address, and are not rendered. */
function renderPort(desired: Desired, parts: PortParts, subject: RowOwner): string | undefined {
  const { port } = parts;
  if (port.device_owner === 'network:floatingip') return undefined;
  const addresses = port.fixed_ips.map((fixed) => fixed.ip_address);
  const external_ids = {
    map: { 'pileus:device': port.device_id, 'pileus:owner': port.device_owner },
  };
  const key = `port ${port.id}`;
  const common = {
    name: port.id,
    enabled: port.admin_state_up,
    ...unsetColumns,
    external_ids,
  };
  const own = port.device_owner.startsWith('network:router')
    ? routerPort(port)
    : port.device_owner === 'network:distributed'
      ? servicePort([port.mac_address, ...addresses].join(' '))
      : (virtualPort(parts, addresses) ?? guestPort(desired, parts, addresses));
  return desired.add('Logical_Switch_Port', key, { ...common, ...own }, subject);
}

/** Only a gateway announces the router's NAT addresses: elsewhere they may be someone else's. */
const routerPort = (port: Port) => ({
  type: 'router',
  options: {
    map: {
      'router-port': `lrp-${port.id}`,
      ...(port.device_owner === 'network:router_gateway' && { 'nat-addresses': 'router' }),
    },
  },
  addresses: { set: ['router'] },
  port_security: emptySet,
});

const servicePort = (addresses: string) => ({
  type: 'localport',
  options: { map: {} },
  addresses: { set: [addresses] },
  port_security: emptySet,
});

/**
 * An unbound port that reserves a virtual IP, which OVN assigns to the port that announces it. As a
 * normal port, OVN would answer ARP for it and its traffic would be lost.
 */
function virtualPort({ port, pairs, trunks }: PortParts, addresses: readonly string[]) {
  if (port['binding:host_id'] !== '' || trunks.has(port.id)) return undefined;
  for (const address of addresses) {
    const parents = pairs.holdersOf(address).filter((id) => id !== port.id);
    if (parents.length === 0) continue;
    return {
      type: 'virtual',
      options: { map: { 'virtual-ip': address, 'virtual-parents': parents.join(',') } },
      addresses: { set: [[port.mac_address, ...addresses].join(' ')] },
      port_security: emptySet,
    };
  }
  return undefined;
}

function guestPort(
  desired: Desired,
  { network, port, subnets, trunks, pairs }: PortParts,
  addresses: readonly string[],
) {
  const own = [port.mac_address, ...addresses].join(' ');
  const host = port['binding:host_id'];
  const next = port.nextHost;
  const chassis = next === undefined ? host : `${host},${next}`;
  const tag = trunks.get(port.id);
  const dhcp = (version: 4 | 6) => {
    const subnet = subnets.find(
      (one) =>
        one.ip_version === version &&
        one.enable_dhcp &&
        port.fixed_ips.some((fixed) => fixed.subnet_id === one.id),
    );
    const isOff = port.extra_dhcp_opts.some(
      (one) =>
        one.ip_version === version &&
        one.opt_name === dhcpDisabledOption &&
        /^true$/i.test(one.opt_value),
    );
    if (subnet === undefined || isOff || network['router:external']) return emptySet;
    return { refs: [extraOptions(desired, subnet, port) ?? dhcpKey(subnet)] };
  };
  return {
    type: '',
    options: {
      map: {
        ...(host === '' ? {} : { 'requested-chassis': chassis }),
        ...(next === undefined ? {} : { 'activation-strategy': 'rarp' }),
      },
    },
    addresses: { set: [own, ...(port.port_security_enabled ? pairs.macsOf(port) : ['unknown'])] },
    port_security: { set: port.port_security_enabled ? [own, ...pairsOf(port)] : [] },
    parent_name: tag === undefined ? emptySet : { set: [tag.parent] },
    tag: tag === undefined ? emptySet : { set: [tag.tag] },
    tag_request: tag === undefined ? emptySet : { set: [tag.tag] },
    dhcpv4_options: dhcp(4),
    dhcpv6_options: dhcp(6),
  };
}

/** The localnet port connects a provider network to a bridge of the host. */
function renderLocalnet(desired: Desired, network: Network, subject: RowOwner): string[] {
  const type = network['provider:network_type'];
  const id = network['provider:segmentation_id'];
  if (type === 'geneve') return [];
  const overlay = type === 'gre' || type === 'vxlan';
  const name = overlay ? overlayName(type, id) : (network['provider:physical_network'] ?? '');
  const columns = {
    name: `provnet-${network.id}`,
    type: 'localnet',
    options: { map: { network_name: name, mcast_flood: 'false' } },
    addresses: { set: ['unknown'] },
    port_security: emptySet,
    enabled: true,
    ...unsetColumns,
    tag: type === 'vlan' && id !== null ? { set: [id] } : emptySet,
  };
  return [desired.add('Logical_Switch_Port', `localnet ${network.id}`, columns, subject)];
}
