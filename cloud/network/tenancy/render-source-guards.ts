/**
 * Port security for routers on other projects' networks. A project chooses its subnets and can
 * disable port security behind its router, so the router could send from any address.
 *
 * As with strict reverse path forwarding, it may send from:
 *
 *  1. its own addresses there, including its floating IPs;
 *  2. the prefixes that the network's owner or gateway routes to it;
 *  3. to another router, the prefixes that this one routes to it;
 *  4. to its project's own ports, any address.
 *
 * Without SNAT, and in IPv6, a gateway's routes are outside the cloud. It may then send from any
 * address but those of its neighbors.
 */
import { versionOf } from '../addresses/ip.ts';
import type { HostRoute, Subnet } from '../model/document.ts';
import type { Port } from '../model/documents.ts';
import type { Desired } from '../ovn/desired.ts';
import type { Model } from '../ovn/model.ts';
import { allowPriority, dropPriority, groupName } from '../ovn/render-groups.ts';
import type { Tenancy } from './tenancy.ts';
import { isRouterPort } from './tenancy.ts';

/** A route on a network. `mac` is its router's, unless it speaks for the whole network. */
interface Consent extends HostRoute {
  readonly mac?: string;
}

export function renderSourceGuards(desired: Desired, model: Model, tenancy: Tenancy): void {
  const subnets = Map.groupBy(model.subnet.values(), (subnet) => subnet.network_id);
  const floating = Map.groupBy(model.floatingip.values(), (one) => one.router_id);
  for (const [networkId, ports] of Map.groupBy(model.port.values(), (port) => port.network_id)) {
    const guarded = ports.filter((port) => tenancy.isUntrustedRouter(port));
    if (guarded.length === 0) continue;
    const own = subnets.get(networkId) ?? [];
    const consents = Map.groupBy(consentsOf(model, tenancy, ports, own), (one) => one.nexthop);
    // A VIP's port would pass a forged source on.
    const receivers = Map.groupBy(
      ports.filter((port) => !tenancy.isVip(port)),
      (port) => tenancy.projectOf(port),
    );
    for (const port of guarded) {
      const router = model.router.get(port.device_id);
      const isGateway = router?.gatewayPortId === port.id;
      const addresses = port.fixed_ips.map(({ ip_address }) => ip_address);
      const translated = isGateway ? (floating.get(router.id) ?? []) : [];
      const allowed = allowedOf(
        [...addresses, ...translated.map((one) => one.floating_ip_address)],
        addresses.flatMap((address) => consents.get(address) ?? []),
        (receivers.get(tenancy.projectOf(port)) ?? []).filter((one) => one !== port),
      );
      if (isGateway) {
        const hasSnat = router.external_gateway_info?.enable_snat === true;
        addGuard(desired, port, { allowed, dropped: droppedAtGateway(own, hasSnat) });
      } else
        addGuard(desired, port, {
          allowed: [...allowed, ...ownArp(addresses)],
          dropped: ['ip', 'arp'],
        });
    }
  }
}

function consentsOf(
  model: Model,
  tenancy: Tenancy,
  ports: readonly Port[],
  subnets: readonly Subnet[],
): Consent[] {
  const ofRouters = ports.filter(isRouterPort).flatMap((port) => {
    const scope = tenancy.isUntrustedRouter(port) ? { mac: port.mac_address } : {};
    return (model.router.get(port.device_id)?.routes ?? []).map((one) => ({ ...one, ...scope }));
  });
  return [...subnets.flatMap(({ host_routes }) => host_routes), ...ofRouters];
}

const setOf = (values: readonly string[]): string => `{${[...new Set(values)].sort().join(', ')}}`;

const fromAny = (prefixes: readonly string[]): string[] =>
  [...Map.groupBy(prefixes, versionOf)].map(
    ([version, some]) => `ip${version}.src == ${setOf(some)}`,
  );

function allowedOf(
  addresses: readonly string[],
  consents: readonly Consent[],
  receivers: readonly Port[],
): string[] {
  const all = [...addresses.map((destination): Partial<Consent> => ({ destination })), ...consents];
  const bySource = [...Map.groupBy(all, ({ mac }) => mac)].flatMap(([mac, some]) =>
    fromAny(some.flatMap(({ destination }) => destination ?? [])).map((match) =>
      mac === undefined ? match : `eth.dst == ${mac} && ${match}`,
    ),
  );
  const macs = receivers.map(({ mac_address }) => mac_address);
  return [...bySource, ...(macs.length === 0 ? [] : [`ip && eth.dst == ${setOf(macs)}`])];
}

function droppedAtGateway(subnets: readonly Subnet[], hasSnat: boolean): string[] {
  const routed = subnets.filter(({ ip_version }) => ip_version === 6 || !hasSnat);
  return [...(hasSnat ? ['ip4'] : []), ...fromAny(routed.map(({ cidr }) => cidr))];
}

/** A router answers ARP for its floating IPs on every port, and a project can choose those. */
function ownArp(addresses: readonly string[]): string[] {
  const own = addresses.filter((one) => versionOf(one) === 4);
  return own.length === 0 ? [] : [`arp.spa == ${setOf(own)}`];
}

/** It is keyed like a security group, so that firewalls keep it in effect. */
function addGuard(
  desired: Desired,
  port: Port,
  { allowed, dropped }: Readonly<Record<'allowed' | 'dropped', readonly string[]>>,
): void {
  const subject = { kind: 'router', id: port.device_id } as const;
  const name = groupName(`source-${port.id}`);
  const acls = (matches: readonly string[], action: string, priority: number): string[] =>
    matches.toSorted().map((match, at) => {
      const columns = {
        direction: 'from-lport',
        match: `inport == @${name} && ${match}`,
        action,
        priority,
      };
      return desired.add('ACL', `source ${port.id} ${action} ${at}`, columns, subject);
    });
  const refs = [...acls(allowed, 'allow', allowPriority), ...acls(dropped, 'drop', dropPriority)];
  const columns = { name, ports: { refs: [`port ${port.id}`] }, acls: { refs } };
  desired.add('Port_Group', `group source ${port.id}`, columns, subject);
}
