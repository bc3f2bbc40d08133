/** Settings of the network service. */
import { isIP } from 'node:net';
import { declareSettings, parseAddressRange, type SettingsOf } from '#common';
import { badInput } from '#common/input/bad-input';
import { parseInteger } from '#common/input/numbers';
import { fieldsOf, lenient, listOf, matching } from '#common/setting-parsers';

export const balancerMemoryMib = 512;

const quota = (what: string, byDefault: number) =>
  ({
    type: 'integer',
    default: byDefault,
    min: -1,
    max: 1_000_000,
    about: `${what} per project, unless the project has its own quota. -1 means unlimited.`,
  }) as const;

/** An IPv4 network large enough for a gateway and one more address. */
const range = {
  parse: matching(
    /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!\/)|(?=\/))){4}\/(?:[1-9]|[12]\d|30)$/,
    'an IPv4 network with a prefix of at most 30 bits',
  ),
  example: '172.24.4.0/24',
} as const;

function parseGuestPort(text: string, doubt: (cause: string) => void) {
  if (matching(/^(api|\d+)$/, 'a port or api, or all by itself')(text) === 'api') return 'api';
  return lenient((port) => parseInteger(port, { min: 0, max: 65_535 }))(text, doubt);
}

function parseGuestRange(text: string): string {
  const { address, bits } = parseAddressRange(
    matching(/^[^%]+$/, 'an address without a zone')(text),
  );
  return `${address}/${bits}`;
}

function parseAddress(text: string): string {
  if (isIP(text) === 0) throw badInput('expected an IP address');
  return text;
}

/** Undefined for a physical network without a range. */
function parseVlanRange(text: string) {
  if (!text.includes(':')) return undefined;
  const [physical = '', first, last] = fieldsOf(
    text,
    /^([^:]+):(\d+):(\d+)$/,
    'physnet:first:last',
  );
  return { physical, first: Number(first), last: Number(last) };
}

function parsePhysicalNetwork(text: string) {
  const [name = '', bridge = ''] = fieldsOf(text, /^([\w.-]+):([\w.-]{1,15})$/, 'physnet:bridge');
  return { name, bridge };
}

export const networkSettings = declareSettings({
  backend: {
    type: 'choice',
    default: 'auto',
    choices: ['auto', 'none'],
    about:
      '`auto` starts Open vSwitch and OVN for the first port or router, which requires root. `none` serves only the API.',
  },
  datapath: {
    type: 'choice',
    default: 'auto',
    choices: ['auto', 'userspace'],
    about:
      'Open vSwitch datapath. `auto` uses the kernel module if it can be loaded, otherwise the slower userspace datapath. A change takes effect after `pileus down --all`.',
  },
  externalRange: {
    type: 'text',
    default: '172.24.4.0/24',
    ...range,
    about:
      'CIDR of the external network `public`, which the first start creates. If the host already uses the range, the next free one is taken. The host gets the first address. If the range is in use at a later start, networks stay disconnected and `pileus network status` reports it.',
  },
  tunnelRange: {
    type: 'text',
    default: '10.255.255.0/24',
    ...range,
    about: 'CIDR of the tunnel endpoints of compute hosts. The controller gets the first address.',
  },
  tunnelNic: {
    type: 'text',
    default: '',
    parse: matching(/^[^\s/]{0,15}$/, 'the name of a network interface'),
    example: 'eth1',
    about:
      'NIC that carries tunnels to compute hosts on other machines. It must have no IP address, and can be a VLAN interface. Members do not need it to reach each other.',
  },
  tunnelPort: {
    type: 'integer',
    default: 4_799,
    min: 1,
    max: 65_535,
    about:
      'UDP port on which the members of a cluster exchange the traffic of servers. A change takes effect after `pileus down --all` on every member.',
  },
  guestPorts: {
    type: 'text',
    default: 'api',
    parse: (text, doubt) => (text === 'all' ? text : listOf(parseGuestPort)(text, doubt)),
    example: 'api,5432',
    about:
      'TCP ports of this host that servers can reach through `public`, separated by commas. `api` stands for the ports of the APIs and object storage. `all` disables the filter and needs no nftables.',
  },
  guestRanges: {
    type: 'text',
    default: '',
    parse: listOf(parseGuestRange),
    example: '192.168.1.20,10.30.0.0/16',
    about:
      "Addresses and CIDR ranges in local networks that servers can reach through this host, separated by commas. All other private addresses and the host's own subnets are closed, except for DNS queries to the servers' resolvers.",
  },
  outsideAccess: {
    type: 'switch',
    default: false,
    about:
      'Let servers reach the internet, by NAT from `public`. Local networks stay closed except for `network.guestRanges`, and the host except for `network.guestPorts`.',
  },
  externalNetwork: {
    type: 'switch',
    default: true,
    about:
      'Create the external network `public` at the first start. It is reachable from this host.',
  },
  dnsDomain: {
    type: 'text',
    default: 'openstacklocal.',
    about: 'Default DNS domain of ports, with a trailing dot.',
  },
  dnsServers: {
    type: 'text',
    default: '',
    parse: listOf(lenient(parseAddress)),
    about:
      "Default DNS servers of subnets, separated by commas. Empty means the host's upstream resolvers, and `0.0.0.0` none.",
  },
  mtu: {
    type: 'integer',
    default: 1_500,
    min: 576,
    max: 9_216,
    about:
      'MTU of the network between the hosts. Tenant networks get this MTU minus the tunnel overhead.',
  },
  vlanRanges: {
    type: 'text',
    default: '',
    parse: listOf(lenient(parseVlanRange)),
    about:
      'VLAN IDs for tenant networks, as `physnet:first:last`, separated by commas. A physical network without a range allows only provider networks.',
  },
  physicalNetworks: {
    type: 'text',
    default: '',
    parse: listOf(parsePhysicalNetwork),
    example: 'physnet1:br-data',
    about:
      'Linux bridges for flat and VLAN networks, as `physnet:bridge`, separated by commas. Add the NIC to the bridge yourself. A missing bridge is created empty and is never deleted.',
  },
  tunnelIdsMax: {
    type: 'integer',
    default: 65_536,
    min: 1,
    max: 16_777_215,
    about: 'Highest tunnel ID that is allocated to a tenant network.',
  },
  tenantNetworkType: {
    type: 'choice',
    default: 'geneve',
    choices: ['geneve', 'vxlan', 'gre', 'vlan'],
    about: 'Default type of new networks.',
  },
  dhcpLeaseS: {
    type: 'integer',
    default: 43_200,
    min: 60,
    max: 31_536_000,
    about: 'DHCP lease time.',
  },
  limitMax: {
    type: 'integer',
    default: 1_000_000,
    min: 1,
    max: 1_000_000,
    about: 'Maximum number of entries in one page of a listing.',
  },
  bulkMax: {
    type: 'integer',
    default: 256,
    min: 1,
    max: 4_096,
    about: 'Maximum number of resources in one bulk request.',
  },
  reconcileMs: {
    type: 'integer',
    default: 10_000,
    min: 100,
    max: 3_600_000,
    about: 'Interval between checks for drift in OVN.',
  },
  networksMax: quota('Networks', 100),
  subnetsMax: quota('Subnets', 100),
  portsMax: quota('Ports', 500),
  routersMax: quota('Routers', 10),
  floatingIpsMax: quota('Floating IPs', 50),
  // Above Neutron's defaults, because the command and the dashboard give each server a group.
  securityGroupsMax: quota('Security groups', 100),
  securityGroupRulesMax: quota('Security group rules', 1_000),
  firewallGroupsMax: quota('Firewall groups', 10),
  firewallPoliciesMax: quota('Firewall policies', 20),
  firewallRulesMax: quota('Firewall rules', 200),
  tapServicesMax: quota('Tap services and detectors', 3),
  tapFlowsMax: quota('Tap flows', 50),
  vpnServicesMax: quota('VPN services', 5),
  siteConnectionsMax: quota('IPsec site connections', 50),
  ikePoliciesMax: quota('IKE policies', 100),
  ipsecPoliciesMax: quota('IPsec policies', 100),
  endpointGroupsMax: quota('VPN endpoint groups', 200),
  remoteUsersMax: quota('Remote VPN users', 100),
  subnetPoolsMax: quota('Subnet pools', -1),
  rbacPoliciesMax: quota('RBAC policies', 10),
  trunksMax: quota('Trunks', -1),
  balancerMemoryMib: {
    type: 'integer',
    default: balancerMemoryMib,
    min: 64,
    max: 65_536,
    about:
      'Memory limit of each HAProxy instance, including its old workers. The scheduler counts it as used.',
  },
});

export type NetworkSettings = SettingsOf<typeof networkSettings>;
