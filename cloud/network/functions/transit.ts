/** The link between a router and a function. It exists only in OVN, and uses no quota. */
import { cidrOf, renderIp, versionOf } from '../addresses/ip.ts';
import type { Assignment } from '../host/functions/messages.ts';
import type { Desired } from '../ovn/desired.ts';
import type { Model } from '../ovn/model.ts';
import type { Transit } from './interface.ts';

export const transitDevice = 'transit';
export const transitRanges = { 4: '169.254.64.0/18', 6: 'fd70:696c:6575::/112' } as const;

/** The router's end is 1, the function's is 2. */
function endOf({ slot }: Transit, end: 1 | 2) {
  const offset = slot * 4 + end;
  const ip = (version: 4 | 6): string =>
    renderIp(version, cidrOf(transitRanges[version]).first + BigInt(offset));
  return {
    ip,
    mac: `02:70:69:74${offset.toString(16).padStart(4, '0').replace(/../g, ':$&')}`,
    addresses: [`${ip(4)}/30`, `${ip(6)}/126`],
  };
}

export function transitPortOf(id: string, transit: Transit): Assignment['ports'][number] {
  const { mac: macAddress, addresses: both } = endOf(transit, 2);
  // A host's kernel may have no IPv6.
  const hasIpv6 = transit.localPrefixes.some((prefix) => versionOf(prefix) === 6);
  const addresses = hasIpv6 ? both : both.slice(0, 1);
  const routes = transit.localPrefixes.map((destination) => ({
    destination,
    nexthop: endOf(transit, 1).ip(versionOf(destination)),
  }));
  return { id, macAddress, addresses, routes, device: transitDevice, mtu: 1_500 };
}

export function renderTransits(
  desired: Desired,
  model: Model,
  routerId: string,
): { ports: string[]; routes: string[] } {
  const keys: { ports: string[]; routes: string[] } = { ports: [], routes: [] };
  for (const { id, transit, instances } of model.function.values()) {
    if (transit?.routerId !== routerId) continue;
    const add = (table: string, part: string, columns: Parameters<Desired['add']>[2]): string =>
      desired.add(table, `transit ${id} ${part}`, columns, { kind: 'function', id });
    const [router, own] = [endOf(transit, 1), endOf(transit, 2)];
    const host = instances[0]?.host ?? '';
    const addresses = [own.mac, own.ip(4), own.ip(6)];
    const ends = [
      add('Logical_Switch_Port', 'router', {
        name: `router-${id}`,
        type: 'router',
        options: { map: { 'router-port': `lrp-${id}` } },
        addresses: { set: ['router'] },
      }),
      add('Logical_Switch_Port', 'function', {
        name: id,
        options: { map: host === '' ? {} : { 'requested-chassis': host } },
        addresses: { set: [addresses.join(' ')] },
        port_security: { set: [[...addresses, ...transit.remotePrefixes].join(' ')] },
      }),
    ];
    add('Logical_Switch', 'switch', { name: `transit-${id}`, ports: { refs: ends } });
    const leg = { name: `lrp-${id}`, mac: router.mac, networks: { set: router.addresses } };
    keys.ports.push(add('Logical_Router_Port', 'interface', leg));
    for (const ip_prefix of transit.remotePrefixes) {
      const route = { ip_prefix, nexthop: own.ip(versionOf(ip_prefix)) };
      keys.routes.push(add('Logical_Router_Static_Route', ip_prefix, route));
    }
  }
  return keys;
}

/** Nothing from the external network may be routed into a function's link. */
export function renderTransitGuard(
  desired: Desired,
  model: Model,
  { routerId, gatewayPortId }: { readonly routerId: string; readonly gatewayPortId: string },
): string[] {
  return [...model.function.values()].flatMap(({ id, transit }) => {
    if (transit?.routerId !== routerId) return [];
    const match = `inport == "lrp-${gatewayPortId}" && outport == "lrp-${id}"`;
    const columns = { match, priority: 1_001, action: 'drop' };
    const subject = { kind: 'function', id } as const;
    return desired.add('Logical_Router_Policy', `transit ${id} guard`, columns, subject);
  });
}
