/** Settings of the network service. */
import { declareSettings, type SettingsOf } from '#common';

const quota = (what: string, byDefault: number) =>
  ({
    type: 'integer',
    default: byDefault,
    min: -1,
    max: 1_000_000,
    about: `${what} of a project unless its quota says otherwise; -1 is without limit.`,
  }) as const;

/** An IPv4 network with room for a gateway and one more. */
const range = {
  pattern: /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!\/)|(?=\/))){4}\/(?:[1-9]|[12]\d|30)$/,
  example: '172.24.4.0/24',
} as const;

export const networkSettings = declareSettings({
  backend: {
    type: 'choice',
    default: 'auto',
    choices: ['auto', 'none'],
    about:
      '`auto` starts Open vSwitch and OVN as soon as something needs them, when this is root; `none` serves the API alone.',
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
      'Addresses of the external network `public` that is made at first start; the next range that this machine does not use yet is taken. The first address is the machine itself. A later start on a machine that has the range otherwise by then is refused (`pileus network status` says so).',
  },
  tunnelRange: {
    type: 'text',
    default: '10.255.255.0/24',
    ...range,
    about:
      'Addresses that compute hosts in other processes have among themselves for the tunnels of networks; the first is this machine.',
  },
  tunnelNic: {
    formerly: 'tunnelCard',
    type: 'text',
    default: '',
    pattern: /^[^\s/]{0,15}$/,
    example: 'eth1',
    about:
      'Network card by which compute hosts on other machines are reached, for those tunnels. It must have no address of this machine: a VLAN of a card will do. Not needed while all hosts are on one machine.',
  },
  guestPorts: {
    type: 'text',
    default: 'api',
    pattern: /^(|all|(api|\d+)(,(api|\d+))*)$/,
    example: 'api,5432',
    about:
      "TCP ports of this machine that guests may reach through `public` (comma-separated); `api` are those of the cloud's APIs and object storage; `all` leaves every port open to them and needs no nftables.",
  },
  externalNetwork: {
    type: 'switch',
    default: true,
    about: 'An external network `public` is made at first start, reachable from this machine.',
  },
  dnsDomain: {
    type: 'text',
    default: 'openstacklocal.',
    about: 'Domain of ports whose network has none; ends in a dot.',
  },
  dnsServers: {
    type: 'text',
    default: '',
    about: 'Name servers of subnets that have none of their own (comma-separated).',
  },
  mtu: {
    type: 'integer',
    default: 1_500,
    min: 576,
    max: 9_216,
    about:
      'MTU of the network that connects the hosts; tenant networks have less, by the headers of their tunnels.',
  },
  vlanRanges: {
    type: 'text',
    default: '',
    about:
      'Physical networks that VLAN networks may be allocated on: `physnet:first:last`, comma-separated; a name alone only takes what administrators name.',
  },
  physicalNetworks: {
    type: 'text',
    default: '',
    pattern: /^(|[\w.-]+:[\w.-]{1,15}(,[\w.-]+:[\w.-]{1,15})*)$/,
    example: 'physnet1:br-data',
    about:
      'Bridges through which flat and VLAN networks leave this host: `physnet:bridge`, comma-separated. Put the network card into the bridge; a bridge that is missing is made, empty, and stays.',
  },
  tunnelIdsMax: {
    type: 'integer',
    default: 65_536,
    min: 1,
    max: 16_777_215,
    about: 'Tunnel ids that tenant networks are allocated from, beginning at 1.',
  },
  tenantNetworkType: {
    type: 'choice',
    default: 'geneve',
    choices: ['geneve', 'vxlan', 'gre', 'vlan'],
    about: 'Type of a new network when the request names none.',
  },
  dhcpLeaseS: {
    type: 'integer',
    default: 43_200,
    min: 60,
    max: 31_536_000,
    about: 'How long a DHCP lease is good.',
  },
  limitMax: {
    type: 'integer',
    default: 1_000_000,
    min: 1,
    max: 1_000_000,
    about: 'Entries of a page at most.',
  },
  bulkMax: {
    type: 'integer',
    default: 256,
    min: 1,
    max: 4_096,
    about: 'Resources of one bulk request.',
  },
  reconcileMs: {
    type: 'integer',
    default: 10_000,
    min: 100,
    max: 3_600_000,
    about: 'How often OVN is compared with what should be there when nothing has changed.',
  },
  networksMax: quota('Networks', 100),
  subnetsMax: quota('Subnets', 100),
  portsMax: quota('Ports', 500),
  routersMax: quota('Routers', 10),
  floatingIpsMax: quota('Floating IPs', 50),
  securityGroupsMax: quota('Security groups', 10),
  securityGroupRulesMax: quota('Security group rules', 100),
  subnetPoolsMax: quota('Subnet pools', -1),
  rbacPoliciesMax: quota('RBAC policies', 10),
  trunksMax: quota('Trunks', -1),
});

export type NetworkSettings = SettingsOf<typeof networkSettings>;
