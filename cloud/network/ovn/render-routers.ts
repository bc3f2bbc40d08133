/** Routers, their interfaces, gateways, NAT, routes and port forwardings. */

import { renderTransitGuard, renderTransits } from '../functions/transit.ts';
import type { Subnet } from '../model/document.ts';
import type { Port, Router } from '../model/documents.ts';
import type { Value } from '../ovsdb/values.ts';
import { bounds } from '../resources/port-forwardings.ts';
import type { Tenancy } from '../tenancy/tenancy.ts';
import { isRouterPort } from '../tenancy/tenancy.ts';
import type { Desired } from './desired.ts';
import { distributionOf } from './distributed-floating.ts';
import type { Model } from './model.ts';
import { withPrefixLength } from './naming.ts';
import type { Chassis, RenderOptions } from './render-options.ts';

const chassisMax = 5;
const privacyPriority = 1_000;

interface RouterOptions extends RenderOptions {
  readonly tenancy: Tenancy;
}

export function renderRouters(desired: Desired, model: Model, options: RouterOptions): void {
  const routerPorts = Map.groupBy(
    [...model.port.values()].filter(isRouterPort),
    (port) => port.device_id,
  );
  for (const router of model.router.values())
    desired.of(subjectOf(router), () =>
      renderRouter(desired, model, router, routerPorts.get(router.id) ?? [], options),
    );
}

const subjectOf = (router: Router) => ({ kind: 'router', id: router.id }) as const;

function renderRouter(
  desired: Desired,
  model: Model,
  router: Router,
  routerPorts: readonly Port[],
  options: RouterOptions,
): void {
  const gateway = routerPorts.find((port) => port.id === router.gatewayPortId);
  const inner = routerPorts.filter((port) => port !== gateway);
  const ports = routerPorts.map((port) =>
    renderInterface(desired, model, { port, router }, options),
  );
  const transits = renderTransits(desired, model, router.id);
  const columns = {
    name: `pileus-${router.id}`,
    enabled: router.admin_state_up,
    ports: { refs: [...ports, ...transits.ports] },
    nat: {
      refs:
        gateway === undefined
          ? []
          : [
              ...renderSnat(desired, model, router, gateway, inner),
              ...renderFloating(desired, model, router, options),
            ],
    },
    static_routes: { refs: [...renderRoutes(desired, model, router, gateway), ...transits.routes] },
    load_balancer: { refs: renderForwardings(desired, model, router) },
    policies: {
      refs:
        gateway === undefined
          ? []
          : [
              ...renderSnatGuard(desired, router, gateway, inner),
              ...renderTransitGuard(desired, model, {
                routerId: router.id,
                gatewayPortId: gateway.id,
              }),
            ],
    },
    options: { map: { always_learn_from_arp_request: 'false', dynamic_neigh_routers: 'true' } },
    external_ids: { map: { 'pileus:name': router.name } },
  };
  desired.add('Logical_Router', `router ${router.id}`, columns, subjectOf(router));
}

const subnetsOf = (model: Model, port: Port): { subnet: Subnet; address: string }[] =>
  port.fixed_ips.flatMap(({ subnet_id, ip_address }) => {
    const subnet = model.subnet.get(subnet_id);
    return subnet === undefined ? [] : [{ subnet, address: ip_address }];
  });

function renderInterface(
  desired: Desired,
  model: Model,
  { port, router }: { readonly port: Port; readonly router: Router },
  options: RouterOptions,
): string {
  const chassis = port.id === router.gatewayPortId ? options.chassis : undefined;
  // An advertisement would make it the default router of other projects' servers.
  const isAdvertised = chassis === undefined && !options.tenancy.isUntrustedRouter(port);
  const addresses = subnetsOf(model, port);
  const network = model.network.get(port.network_id);
  const columns = {
    name: `lrp-${port.id}`,
    mac: port.mac_address,
    networks: { set: addresses.map(({ subnet, address }) => withPrefixLength(subnet, address)) },
    gateway_chassis: {
      refs:
        chassis === undefined
          ? []
          : renderChassis(desired, port, network?.['provider:physical_network'] ?? null, chassis),
    },
    options: { map: chassis === undefined ? {} : { gateway_mtu: String(network?.mtu ?? 1_500) } },
    ipv6_ra_configs: isAdvertised
      ? advertisement(
          addresses.map(({ subnet }) => subnet),
          network?.mtu,
        )
      : { map: {} },
    external_ids: { map: { 'pileus:router': router.id } },
  };
  return desired.add('Logical_Router_Port', `leg ${port.id}`, columns, subjectOf(router));
}

/** Gateway chassis priorities differ per router, which spreads routers over the hosts. */
function renderChassis(
  desired: Desired,
  port: Port,
  physical: string | null,
  all: readonly Chassis[],
): string[] {
  const able = all.filter((one) => physical === null || one.physical.includes(physical));
  const start = able.length === 0 ? 0 : parseInt(port.id.slice(0, 6), 16) % able.length;
  const ordered = [...able.slice(start), ...able.slice(0, start)].slice(0, chassisMax);
  return ordered.map((one, at) =>
    desired.add(
      'Gateway_Chassis',
      `chassis ${port.id} ${one.name}`,
      {
        name: `lrp-${port.id}_${one.name}`,
        chassis_name: one.name,
        priority: ordered.length - at,
      },
      { kind: 'router', id: port.device_id },
    ),
  );
}

function advertisement(subnets: readonly Subnet[], mtu: number | undefined): Value {
  const six = subnets.find((subnet) => subnet.ip_version === 6 && subnet.ipv6_ra_mode !== null);
  if (six === undefined) return { map: {} };
  const mode = (
    {
      slaac: 'slaac',
      'dhcpv6-stateful': 'dhcpv6_stateful',
      'dhcpv6-stateless': 'dhcpv6_stateless',
    } as Readonly<Record<string, string>>
  )[six.ipv6_ra_mode ?? ''];
  return {
    map: {
      address_mode: mode ?? 'slaac',
      send_periodic: 'true',
      ...(mtu === undefined ? {} : { mtu: String(mtu) }),
    },
  };
}

function renderSnat(
  desired: Desired,
  model: Model,
  router: Router,
  gateway: Port,
  inner: readonly Port[],
): string[] {
  const keys: string[] = [];
  const shown = gateway.fixed_ips.find((fixed) => !fixed.ip_address.includes(':'))?.ip_address;
  if (router.external_gateway_info?.enable_snat === true && shown !== undefined)
    for (const port of inner)
      for (const { subnet } of subnetsOf(model, port))
        if (subnet.ip_version === 4)
          keys.push(
            desired.add(
              'NAT',
              `snat ${router.id} ${subnet.id}`,
              { type: 'snat', external_ip: shown, logical_ip: subnet.cidr },
              subjectOf(router),
            ),
          );
  return keys;
}

function renderFloating(
  desired: Desired,
  model: Model,
  router: Router,
  options: RenderOptions,
): string[] {
  const keys: string[] = [];
  for (const floating of model.floatingip.values()) {
    if (floating.router_id !== router.id || floating.fixed_ip_address === null) continue;
    const distributed = distributionOf(model, floating, options);
    const columns = {
      type: 'dnat_and_snat',
      external_ip: floating.floating_ip_address,
      logical_ip: floating.fixed_ip_address,
      logical_port: { set: distributed ? [distributed.portId] : [] },
      external_mac: { set: distributed ? [distributed.mac] : [] },
    };
    const subject = { kind: 'floatingip', id: floating.id } as const;
    keys.push(desired.add('NAT', `floating ${floating.id}`, columns, subject));
  }
  return keys;
}

/**
 * Drops external packets addressed directly to anything behind SNAT. Packets that were translated
 * on ingress are replies or came through a floating IP, and pass.
 */
function renderSnatGuard(
  desired: Desired,
  router: Router,
  gateway: Port,
  inner: readonly Port[],
): string[] {
  if (router.external_gateway_info?.enable_snat !== true || inner.length === 0) return [];
  const names = inner.map(({ id }) => `"lrp-${id}"`).sort();
  const columns = {
    priority: privacyPriority,
    match: `inport == "lrp-${gateway.id}" && outport == {${names.join(', ')}} && ip4 && (!ct.trk || !ct.dnat)`,
    action: 'drop',
  };
  return [desired.add('Logical_Router_Policy', `privacy ${router.id}`, columns, subjectOf(router))];
}

function renderRoutes(
  desired: Desired,
  model: Model,
  router: Router,
  gateway: Port | undefined,
): string[] {
  const keys: string[] = [];
  for (const { subnet } of gateway === undefined ? [] : subnetsOf(model, gateway))
    if (subnet.gateway_ip !== null)
      keys.push(
        desired.add(
          'Logical_Router_Static_Route',
          `default ${router.id} ${subnet.id}`,
          {
            ip_prefix: subnet.ip_version === 4 ? '0.0.0.0/0' : '::/0',
            nexthop: subnet.gateway_ip,
          },
          subjectOf(router),
        ),
      );
  for (const { destination, nexthop } of router.routes)
    keys.push(
      desired.add(
        'Logical_Router_Static_Route',
        `route ${router.id} ${destination} ${nexthop}`,
        { ip_prefix: destination, nexthop },
        subjectOf(router),
      ),
    );
  return keys;
}

/** OVN implements a port forwarding as a load balancer with one backend. */
function renderForwardings(desired: Desired, model: Model, router: Router): string[] {
  const keys: string[] = [];
  for (const floating of model.floatingip.values()) {
    if (floating.router_id !== router.id || floating.port_id !== null) continue;
    for (const protocol of ['tcp', 'udp']) {
      const vips: Record<string, string> = {};
      for (const one of model.port_forwarding.values()) {
        if (one.floatingip_id !== floating.id || one.protocol !== protocol) continue;
        const [outer, inner] = [bounds(one.external_port_range), bounds(one.internal_port_range)];
        for (let at = 0; at <= outer.last - outer.first; at++)
          vips[`${floating.floating_ip_address}:${outer.first + at}`] =
            `${one.internal_ip_address}:${Math.min(inner.first + at, inner.last)}`;
      }
      if (Object.keys(vips).length === 0) continue;
      keys.push(
        desired.add(
          'Load_Balancer',
          `forwarding ${floating.id} ${protocol}`,
          {
            name: `pf-${floating.id}-${protocol}`,
            vips: { map: vips },
            protocol: { set: [protocol] },
          },
          { kind: 'floatingip', id: floating.id },
        ),
      );
    }
  }
  return keys;
}
