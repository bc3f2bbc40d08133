/** Lets a VPN gateway forward between its tunnel and its router, and nowhere else. */
import { versionOf } from '../../../addresses/ip.ts';
import { transitDevice } from '../../../functions/transit.ts';
import type { Sandbox } from '../kind.ts';
import { externalDevice } from './shapes.ts';

export interface Forwarding {
  readonly tunnel: string;
  readonly udpPorts: readonly number[];
  readonly routes: readonly { readonly prefix: string; readonly mtu: number }[];
  /** Which IPv4 sources may reach which prefixes; absent if the daemon enforces that. */
  readonly allowed?: readonly { readonly address: string; readonly prefixes: readonly string[] }[];
}

/** Only packets from the router use it, so a remote prefix may contain the peer's own address. */
const table = 100;

export async function ensureForwarding(sandbox: Sandbox, forwarding: Forwarding): Promise<void> {
  const { tunnel, udpPorts, routes, allowed } = forwarding;
  const sources = allowed?.map(
    ({ address, prefixes }) => `ip saddr ${address} ip daddr { ${prefixes.join(', ')} }`,
  );
  // As separate arguments, because the length of each is limited.
  await sandbox.tool(
    'nft',
    'flush ruleset; table inet vpn { chain input { type filter hook input priority 0; policy drop;',
    'meta l4proto { icmp, ipv6-icmp } accept;',
    `iifname "${externalDevice}" udp dport { ${udpPorts.join(', ')} } accept; };`,
    'chain forward { type filter hook forward priority 0; policy drop;',
    'tcp flags syn tcp option maxseg size set rt mtu;',
    `iifname "${transitDevice}" oifname "${tunnel}" accept;`,
    ...(sources ?? ['']).map(
      (match) => `iifname "${tunnel}" oifname "${transitDevice}" ${match} accept;`,
    ),
    '}; }',
  );
  const rule = (ip: string): string =>
    `${ip} rule | grep -q ^${table}: || ${ip} rule add priority ${table} iif ${transitDevice} table ${table}`;
  const script = [
    rule('ip -4'),
    'cd /proc/sys/net',
    `echo 0 | tee ipv4/conf/all/rp_filter ipv4/conf/${tunnel}/rp_filter`,
    'echo 1 >ipv4/ip_forward',
    `[ ! -d ipv6 ] || { ${rule('ip -6')}; echo 1 >ipv6/conf/all/forwarding; }`,
    'printf "%s\\n" "$@" | ip -batch -',
  ];
  // A route that is no longer needed is harmless: the router sends nothing there.
  const commands = routes.map(({ prefix, mtu }) => {
    const mtuMin = versionOf(prefix) === 4 ? 68 : 1_280;
    return `route replace ${prefix} dev ${tunnel} table ${table} mtu ${Math.max(mtu, mtuMin)}`;
  });
  await sandbox.tool('sh', '-ec', script.join('\n'), 'sh', `link set ${tunnel} up`, ...commands);
}

export const externalMtu = (sandbox: Sandbox): number =>
  sandbox.ports().find(({ device }) => device === externalDevice)?.mtu ?? 1_500;
