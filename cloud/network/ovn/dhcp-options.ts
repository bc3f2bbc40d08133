/**
 * Translates Neutron's extra DHCP options to OVN's. OVN copies values into flow actions verbatim,
 * so each is checked against its type to prevent injection.
 */
import { canonicalIp, parseCidr, renderCidr } from '../addresses/ip.ts';
import { canonicalMac } from '../addresses/mac.ts';

type Kind = 'flag' | 'number' | 'address' | 'addresses' | 'mac' | 'text' | 'routes';
type Option = readonly [name: string, kind: Kind];

/** Neutron's name, the option number if any, OVN's name, and the value's type. */
const known: Readonly<
  Record<4 | 6, readonly (readonly [string, number | undefined, ...Option])[]>
> = {
  4: [
    ['netmask', 1, 'netmask', 'address'],
    ['router', 3, 'router', 'addresses'],
    ['dns-server', 6, 'dns_server', 'addresses'],
    ['log-server', 7, 'log_server', 'addresses'],
    ['lpr-server', 9, 'lpr_server', 'addresses'],
    ['domain-name', 15, 'domain_name', 'text'],
    ['swap-server', 16, 'swap_server', 'address'],
    ['ip-forward-enable', 19, 'ip_forward_enable', 'flag'],
    ['policy-filter', 21, 'policy_filter', 'addresses'],
    ['default-ttl', 23, 'default_ttl', 'number'],
    ['mtu', 26, 'mtu', 'number'],
    ['router-discovery', 31, 'router_discovery', 'flag'],
    ['router-solicitation', 32, 'router_solicitation', 'address'],
    ['arp-timeout', 35, 'arp_cache_timeout', 'number'],
    ['ethernet-encap', 36, 'ethernet_encap', 'flag'],
    ['tcp-ttl', 37, 'tcp_ttl', 'number'],
    ['tcp-keepalive', 38, 'tcp_keepalive_interval', 'number'],
    ['nis-server', 41, 'nis_server', 'addresses'],
    ['ntp-server', 42, 'ntp_server', 'addresses'],
    ['lease-time', 51, 'lease_time', 'number'],
    ['server-id', 54, 'server_id', 'address'],
    ['T1', 58, 'T1', 'number'],
    ['T2', 59, 'T2', 'number'],
    ['tftp-server', 66, 'tftp_server', 'text'],
    ['bootfile-name', 67, 'bootfile_name', 'text'],
    ['bootfile-name-alt', undefined, 'bootfile_name_alt', 'text'],
    ['tag:ipxe,bootfile-name', undefined, 'bootfile_name', 'text'],
    ['tag:ipxe,67', undefined, 'bootfile_name', 'text'],
    ['tag:!ipxe,bootfile-name', undefined, 'bootfile_name_alt', 'text'],
    ['tag:!ipxe,67', undefined, 'bootfile_name_alt', 'text'],
    ['domain-search', 119, 'domain_search_list', 'text'],
    ['classless-static-route', 121, 'classless_static_route', 'routes'],
    ['tftp-server-address', 150, 'tftp_server_address', 'address'],
    ['path-prefix', 210, 'path_prefix', 'text'],
    ['ms-classless-static-route', 249, 'ms_classless_static_route', 'routes'],
    ['wpad', 252, 'wpad', 'text'],
    // A header field of the DHCP message, which firmware reads. Neutron numbers it 255.
    ['server-ip-address', 255, 'next_server', 'address'],
  ],
  6: [
    ['server-id', 2, 'server_id', 'mac'],
    ['ia-addr', 5, 'ia_addr', 'address'],
    ['dns-server', 23, 'dns_server', 'addresses'],
    ['domain-search', 24, 'domain_search', 'text'],
  ],
};

const byName = {
  4: tableOf(4),
  6: tableOf(6),
};

function tableOf(version: 4 | 6): ReadonlyMap<string, Option> {
  return new Map(
    known[version].flatMap(([name, number, ...option]) =>
      [name, ...(number === undefined ? [] : [String(number)])].map((one) => [one, option]),
    ),
  );
}

/** A pseudo-option: the value `true` disables DHCP for the port. */
export const dhcpDisabledOption = 'dhcp_disabled';

/** Options for addressing and network boot. Ignoring a bad value would cut off the guest. */
const validated: ReadonlySet<string> = new Set(
  `mtu lease-time router netmask dns-server ntp-server log-server server-ip-address domain-name
   tftp-server bootfile-name path-prefix wpad classless-static-route`.split(/\s+/),
);

/** Whether to reject the request. Other unusable values are stored but not sent. */
export function isMalformedOption(version: 4 | 6, name: string, value: string): boolean {
  const [, kind] = byName[version].get(name) ?? [];
  return kind !== undefined && validated.has(name) && forms[kind](value.trim()) === undefined;
}

export function dhcpOption(
  version: 4 | 6,
  name: string,
  value: string,
): readonly [string, string] | undefined {
  const [own, kind] = byName[version].get(name) ?? [];
  if (own === undefined || kind === undefined) return undefined;
  const written = forms[kind](value.trim(), version);
  return written === undefined ? undefined : [own, written];
}

const addressOf = (value: string, version?: 4 | 6): string | undefined =>
  version === undefined || value.includes(':') === (version === 6) ? canonicalIp(value) : undefined;

const forms: Readonly<Record<Kind, (value: string, version?: 4 | 6) => string | undefined>> = {
  flag: (value) => (/^[01]$/.test(value) ? value : undefined),
  mac: canonicalMac,
  number: (value) => (/^\d{1,9}$/.test(value) ? String(Number(value)) : undefined),
  address: addressOf,
  addresses: (value, version) => {
    const each = value
      .replaceAll(/[{}]/g, '')
      .split(/[\s,;]+/)
      .map((one) => addressOf(one, version));
    return each.includes(undefined) ? undefined : `{${each.join(', ')}}`;
  },
  text: (value) => {
    const bare = /^"(.*)"$/.exec(value)?.[1] ?? value;
    return /^[\w./:~%+@=,?&-]{1,255}$/.test(bare) ? `"${bare}"` : undefined;
  },
  routes: (value, version) => {
    const parts = value.replaceAll(/[{}]/g, '').split(/[\s,]+/);
    if (parts.length % 2 !== 0) return undefined;
    const read = parts.map((part, at) => {
      if (at % 2 === 1) return addressOf(part, version);
      if (version === 4 && part.includes(':')) return undefined;
      const cidr = parseCidr(part);
      return cidr === undefined ? undefined : renderCidr(cidr);
    });
    if (read.includes(undefined)) return undefined;
    return `{${read.flatMap((one, at) => (at % 2 === 0 ? [`${one},${read[at + 1]}`] : [])).join(', ')}}`;
  },
};
