/** The nftables chains for the host's interface in the external network. */

/** `all` switches the filter off. */
export type GuestPorts = readonly number[] | 'all';

/** Addresses and CIDR ranges of either family. */
export interface Destinations {
  /** The other members, which see a guest's packets as this host's. */
  readonly members: readonly string[];
  /** The cluster's shared address, which the catalog names. */
  readonly shared: readonly string[];
  readonly resolvers: readonly string[];
  /** The networks of the host's interfaces, which are local even if their addresses are public. */
  readonly attached: readonly string[];
  /** The local ranges that the operator has opened. */
  readonly opened: readonly string[];
}

export interface OutsideAccess {
  /** The interfaces through which guests may leave. */
  readonly uplinks: readonly string[];
  /** The interfaces that must forward nothing else. */
  readonly enabled: readonly string[];
}

/** Private, shared, reserved and multicast space (RFC 6890). Of IPv6, all but global unicast. */
const notPublic = [
  'ip daddr { 0.0.0.0/8, 10.0.0.0/8, 100.64.0.0/10, 127.0.0.0/8, 172.16.0.0/12 }',
  'ip daddr { 192.0.0.0/24, 192.168.0.0/16, 198.18.0.0/15, 224.0.0.0/3 }',
  'ip6 daddr != 2000::/3',
];

const to = (range: string): string => `${range.includes(':') ? 'ip6' : 'ip'} daddr ${range}`;

const chain = (name: string, type: string, rules: readonly string[]): string =>
  `chain ${name} { type ${type}; policy accept; ${rules.join('; ')}; };`;

const toPorts = (ports: readonly number[]): string[] =>
  ports.length === 0 ? [] : [`tcp dport { ${ports.join(', ')} }`];

/**
 * After DNAT, a packet has the container's own port, which may well be 8080. nft lists a set of
 * these in a form that it cannot load again.
 */
const toDialledPorts = (ports: readonly number[]): string[] =>
  ports.map((port) => `meta l4proto tcp ct original proto-dst ${port}`);

const admitted = (ports: GuestPorts, matches = toPorts): string[] =>
  ports === 'all'
    ? ['accept']
    : [
        ...['meta l4proto { icmp, ipv6-icmp }', ...matches(ports)].map((one) => `${one} accept`),
        'drop',
      ];

const onlyNewFrom = (device: string): string[] => [
  `iifname != "${device}" accept`,
  'ct state established,related accept',
];

/** Without it, every guest could reach the host's SSH server, databases and tunnel endpoints. */
export const inputChain = (device: string, ports: GuestPorts): string =>
  ports === 'all'
    ? ''
    : chain('in', 'filter hook input priority -10', [...onlyNewFrom(device), ...admitted(ports)]);

/** Also without outside access, since other programs make the host forward. */
export function localNetworksChain(device: string, ports: GuestPorts, known: Destinations): string {
  const { members, shared, resolvers, attached, opened } = known;
  const services = admitted(ports).filter((rule) => rule !== 'drop');
  return chain('lan', 'filter hook forward priority -11', [
    ...onlyNewFrom(device),
    `oifname "${device}" accept`,
    'ip daddr 169.254.0.0/16 drop',
    // Docker and Kubernetes publish the host's ports by DNAT, which bypasses the input chain.
    ...admitted(ports, toDialledPorts).map((rule) => `ct status dnat ${rule}`),
    ...members.flatMap((member) => admitted(ports).map((rule) => `${to(member)} ${rule}`)),
    ...shared.flatMap((address) => services.map((rule) => `${to(address)} ${rule}`)),
    ...resolvers.map((address) => `${to(address)} meta l4proto { tcp, udp } th dport 53 accept`),
    ...opened.map((range) => `${to(range)} accept`),
    ...[...notPublic, ...attached.map(to)].map((local) => `${local} drop`),
  ]);
}

/** They see only what `localNetworksChain` has let pass. */
export function outsideChains(device: string, { uplinks, enabled }: OutsideAccess): string {
  const forward = [
    // With br_netfilter, a bridge's own frames pass here too.
    ...enabled
      .filter((name) => name !== device)
      .map((name) => `iifname "${name}" oifname != "${name}" oifname != "px-*" drop`),
    ...onlyNewFrom(device),
    // An invalid packet would leave without translation.
    'ct state invalid drop',
    'ct status dnat accept',
    ...[device, ...uplinks].map((name) => `oifname "${name}" accept`),
    'drop',
  ];
  const onlyIpv4 = 'meta nfproto != ipv4 accept';
  const masquerade = `iifname "${device}" oifname != "${device}" masquerade`;
  return (
    chain('through', 'filter hook forward priority -10', [onlyIpv4, ...forward]) +
    chain('out', 'nat hook postrouting priority 100', [onlyIpv4, masquerade])
  );
}

/** A host that does not forward drops queries silently, and each lookup would take many seconds. */
export const dnsRefusalChain = (device: string): string =>
  chain('dns', 'filter hook prerouting priority -10', [
    `iifname "${device}" meta nfproto ipv4 udp dport 53 reject`,
  ]);
