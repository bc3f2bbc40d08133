/** The nftables chains for the host's interface in the external network. */

/** `all` switches the filter off. */
export type GuestPorts = readonly number[] | 'all';

export interface OutsideAccess {
  /** The interfaces through which guests may leave. */
  readonly uplinks: readonly string[];
  /** The interfaces that must forward nothing else. */
  readonly enabled: readonly string[];
  /** The IPv4 addresses of the other members, which see a guest's packets as this host's. */
  readonly members: readonly string[];
}

const chain = (name: string, type: string, rules: readonly string[]): string =>
  `chain ${name} { type ${type}; policy accept; ${rules.join('; ')}; };`;

const admitted = (ports: readonly number[], port = 'tcp dport'): string[] => [
  'meta l4proto { icmp, ipv6-icmp } accept',
  ...(ports.length === 0 ? [] : [`${port} { ${ports.join(', ')} } accept`]),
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

export function outsideChains(device: string, ports: GuestPorts, access: OutsideAccess): string {
  const { uplinks, enabled, members } = access;
  // Docker and Kubernetes publish the host's ports by DNAT, which bypasses the input chain.
  const hosts = ['ct status dnat', ...members.map((address) => `ip daddr ${address}`)];
  // After DNAT, a packet has the container's own port, which may well be 8080.
  const dialled = 'meta l4proto tcp ct original proto-dst';
  const forward = [
    // With br_netfilter, a bridge's own frames pass here too.
    ...enabled
      .filter((name) => name !== device)
      .map((name) => `iifname "${name}" oifname != "${name}" oifname != "px-*" drop`),
    ...onlyNewFrom(device),
    // An invalid packet would leave without translation.
    'ct state invalid drop',
    'ip daddr 169.254.0.0/16 drop',
    ...hosts.flatMap((host) =>
      (ports === 'all' ? ['accept'] : admitted(ports, dialled)).map((rule) => `${host} ${rule}`),
    ),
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
