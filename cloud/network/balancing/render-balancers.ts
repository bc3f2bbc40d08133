/**
 * Balancers as OVN rows, added to the rendered switches and routers.
 *
 *  1. A client's own switch translates the VIP to a target, so the balancer is on every switch of
 *     the VIP's router.
 *  2. That leaves the destination MAC unchanged. The VIP's port therefore leads to a router of its
 *     own, which forwards to the target.
 *  3. A floating IP is a further VIP, on the tenant's router too, in place of a NAT row.
 */
import { versionOf } from '../addresses/ip.ts';
import type { FloatingIp } from '../model/documents.ts';
import type { Desired } from '../ovn/desired.ts';
import type { Model } from '../ovn/model.ts';
import type { BalancedVip, Frontend } from './interface.ts';
import { renderAllowed } from './render-allowed.ts';
import { renderVipRouter } from './render-vip-router.ts';
import type { Endpoint, Selection, Selections } from './selection.ts';
import { isProbePort, Topology } from './topology.ts';

/** Switches or a router, and the addresses that are balanced there. */
export interface BalancerSite {
  readonly name: string;
  readonly isRouter: boolean;
  readonly rowKeys: readonly string[];
  /** One port of each switch that its clients' packets cross. */
  readonly portKeys: readonly string[];
  readonly addresses: readonly string[];
}

/** OVN has no weights, so a target is listed up to this many times. */
const copiesMax = 16;
const nothing: Selection = { active: [], draining: [] };

export function renderBalancers(desired: Desired, model: Model, selections: Selections): void {
  if (model.balancer.size === 0) return;
  const topology = new Topology(model.subnet.values(), model.port.values());
  for (const { key, table } of desired.rows.values())
    if (table === 'Logical_Switch') desired.refer(key, 'load_balancer');
  // OVN itself answers for the address of a probe port.
  for (const port of model.port.values())
    if (isProbePort(port)) desired.rows.delete(`port ${port.id}`);
  const floatingByPort = Map.groupBy(model.floatingip.values(), (one) => one.port_id);
  for (const vip of model.balancer.values()) {
    if (vip.isOnProxy) continue;
    const floating = (floatingByPort.get(vip.portId) ?? []).filter(
      (one) => one.fixed_ip_address === vip.address,
    );
    desired.of({ kind: 'balancer', id: vip.id }, () => {
      const sites = sitesOf(model, topology, vip, floating);
      for (const { id } of floating) desired.rows.delete(`floating ${id}`);
      renderVipRouter(desired, model, vip, selections);
      for (const site of sites) {
        renderAllowed(desired, vip, site);
        for (const frontend of vip.frontends)
          renderFrontend(desired, { vip, site, frontend }, selections[frontend.id] ?? nothing);
      }
    });
  }
}

function sitesOf(
  model: Model,
  topology: Topology,
  vip: BalancedVip,
  floating: readonly FloatingIp[],
): BalancerSite[] {
  const subnet = model.subnet.get(vip.subnetId);
  if (subnet === undefined)
    throw new Error('The subnet of the VIP was deleted: delete the load balancer');
  const routed = topology.routedFrom(subnet);
  const routerId = topology.gatewayOf(subnet)?.device_id ?? '';
  const transits = [...model.function.values()].filter((one) => one.transit?.routerId === routerId);
  const portIds = [vip.portId, ...routed.flatMap((one) => topology.gatewayOf(one)?.id ?? [])];
  const inside: BalancerSite = {
    name: 'inside',
    isRouter: false,
    rowKeys: [
      ...routed.map((one) => `network ${one.network_id}`),
      ...transits.map(({ id }) => `transit ${id} switch`),
    ],
    portKeys: [
      ...portIds.map((id) => `port ${id}`),
      ...transits.map(({ id }) => `transit ${id} function`),
    ],
    addresses: [vip.address, ...floating.map((one) => one.floating_ip_address)],
  };
  const routerIds = new Set([routerId, ...floating.flatMap((one) => one.router_id ?? [])]);
  const outside = [...routerIds].flatMap((id): BalancerSite[] => {
    const { external_gateway_info: gateway, gatewayPortId } = model.router.get(id) ?? {};
    if (gateway == null) return [];
    const addresses = floating
      .filter((one) => one.router_id === id)
      .map((one) => one.floating_ip_address);
    if (id === routerId && (subnet.ip_version === 6 || !gateway.enable_snat))
      addresses.push(vip.address);
    return [
      {
        addresses,
        name: id,
        isRouter: true,
        rowKeys: [`router ${id}`],
        portKeys: [`port ${gatewayPortId}`],
      },
    ];
  });
  return [inside, ...outside.filter(({ addresses }) => addresses.length > 0)];
}

function renderFrontend(
  desired: Desired,
  { vip, site, frontend }: { vip: BalancedVip; site: BalancerSite; frontend: Frontend },
  { active, draining }: Selection,
): void {
  const subject = { kind: 'balancer', id: vip.id } as const;
  const { id, port, probe } = frontend;
  const key = `frontend ${id} ${site.name}`;
  const sockets = site.addresses.map((address) => socketOf({ address, port }));
  const vips = Object.fromEntries(
    sockets.map((one) => [one, weighted(active).map(socketOf).join()]),
  );
  // Routers translate replies only from listed targets. A loopback VIP keeps draining targets
  // listed, and admits no new connections because routers drop packets to loopback.
  if (site.isRouter && draining.length > 0 && versionOf(vip.address) === 4)
    vips[`127.0.0.1:${port}`] = draining.map(socketOf).join();
  const checks = sockets.flatMap((socket) => {
    if (probe === null) return [];
    const map = {
      interval: `${probe.intervalS}`,
      timeout: `${probe.timeoutS}`,
      success_count: `${probe.rise}`,
      failure_count: `${probe.fall}`,
    };
    const columns = { vip: socket, options: { map } };
    return desired.add('Load_Balancer_Health_Check', `${key} ${socket}`, columns, subject);
  });
  const probed = active.flatMap(({ address, probeAt }) => (probeAt ? [[address, probeAt]] : []));
  const columns = {
    name: `listener-${id}-${site.name}`,
    protocol: { set: [frontend.protocol] },
    vips: { map: vips },
    selection_fields: { set: frontend.hash === 'source' ? ['ip_src'] : [] },
    health_check: { refs: checks },
    ip_port_mappings: { map: Object.fromEntries(probed) },
    options: { map: { reject: 'true' } },
  };
  desired.add('Load_Balancer', key, columns, subject);
  for (const rowKey of site.rowKeys) desired.refer(rowKey, 'load_balancer', key);
}

const socketOf = ({ address, port }: Pick<Endpoint, 'address' | 'port'>): string =>
  versionOf(address) === 6 ? `[${address}]:${port}` : `${address}:${port}`;

function weighted(endpoints: readonly Endpoint[]): readonly Endpoint[] {
  const heaviest = Math.max(...endpoints.map(({ weight }) => weight));
  if (endpoints.every(({ weight }) => weight === heaviest)) return endpoints;
  const scale = Math.min(1, copiesMax / heaviest);
  return endpoints.flatMap((one) => Array<Endpoint>(Math.ceil(one.weight * scale)).fill(one));
}
