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
import type { NetworkFunction } from '../functions/interface.ts';
import type { FloatingIp, Port } from '../model/documents.ts';
import type { Desired } from '../ovn/desired.ts';
import type { Model } from '../ovn/model.ts';
import { isRouterPort } from '../tenancy/tenancy.ts';
import { Barriers } from './barriers.ts';
import { type BalancedVip, type Frontend, proxyKind } from './interface.ts';
import { type Checkpoint, renderBarriers } from './render-barriers.ts';
import { renderVipRouter } from './render-vip-router.ts';
import type { Endpoint, Selection, Selections } from './selection.ts';
import { isProbePort, Topology } from './topology.ts';

/** Switches or a router, and the addresses that are balanced there. */
interface BalancerSite extends Checkpoint {
  readonly isRouter: boolean;
  readonly rowKeys: readonly string[];
}

interface Surroundings {
  readonly model: Model;
  readonly topology: Topology;
  /** By router ID. */
  readonly routerPorts: ReadonlyMap<string, readonly Port[]>;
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
  const routerPorts = Map.groupBy(
    [...model.port.values()].filter(isRouterPort),
    (port) => port.device_id,
  );
  const functions = [...model.function.values()].filter(({ kind }) => kind === proxyKind);
  const proxies = new Map(functions.map((one) => [one.ownerId, one]));
  const barriers = new Barriers(model);
  for (const vip of model.balancer.values()) {
    const floating = (floatingByPort.get(vip.portId) ?? []).filter(
      (one) => one.fixed_ip_address === vip.address,
    );
    desired.of({ kind: 'balancer', id: vip.id }, () => {
      const sites = vip.isOnProxy ? [] : sitesOf({ model, topology, routerPorts }, vip, floating);
      const atProxies = proxyCheckpoints(model, vip, proxies.get(vip.id));
      renderBarriers(desired, vip, barriers.of(vip), [...sites, ...atProxies]);
      if (vip.isOnProxy) return;
      for (const { id } of floating) desired.rows.delete(`floating ${id}`);
      renderVipRouter(desired, model, vip, selections);
      for (const site of sites)
        for (const frontend of vip.frontends)
          renderFrontend(desired, { vip, site, frontend }, selections[frontend.id] ?? nothing);
    });
  }
}

/** A proxy behind OVN also accepts clients at its own address. */
function proxyCheckpoints(
  model: Model,
  vip: BalancedVip,
  proxy: NetworkFunction | undefined,
): Checkpoint[] {
  const ports = (proxy?.instances ?? []).flatMap(
    (one) => model.port.get(one.ports[0]?.id ?? '') ?? [],
  );
  const own = ports
    .flatMap(({ fixed_ips }) => fixed_ips)
    .flatMap(({ subnet_id, ip_address }) => (subnet_id === vip.subnetId ? ip_address : []));
  if (own.length === 0) return [];
  const portKeys = ports.map(({ id }) => `port ${id}`);
  const addresses = vip.isOnProxy ? [vip.address] : own;
  return [{ name: 'proxy', direction: 'to-lport', portKeys, addresses }];
}

function sitesOf(
  { model, topology, routerPorts }: Surroundings,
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
  const floatingOn = (id: string): string[] =>
    floating.filter((one) => one.router_id === id).map((one) => one.floating_ip_address);
  const inside: BalancerSite = {
    name: 'inside',
    direction: 'from-lport',
    isRouter: false,
    rowKeys: [
      ...routed.map((one) => `network ${one.network_id}`),
      ...transits.map(({ id }) => `transit ${id} switch`),
    ],
    portKeys: [
      ...portIds.map((id) => `port ${id}`),
      ...transits.map(({ id }) => `transit ${id} function`),
    ],
    // Another router's external network may be its project's own, with any address on it.
    addresses: [vip.address, ...floatingOn(routerId)],
  };
  const routerIds = new Set([routerId, ...floating.flatMap((one) => one.router_id ?? [])]);
  const outside = [...routerIds].flatMap((id): BalancerSite[] => {
    const gateway = model.router.get(id)?.external_gateway_info;
    if (gateway == null) return [];
    const addresses = floatingOn(id);
    if (id === routerId && (subnet.ip_version === 6 || !gateway.enable_snat))
      addresses.push(vip.address);
    return [
      {
        addresses,
        name: id,
        isRouter: true,
        rowKeys: [`router ${id}`],
        direction: 'to-lport',
        portKeys: (routerPorts.get(id) ?? []).map((port) => `port ${port.id}`),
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
