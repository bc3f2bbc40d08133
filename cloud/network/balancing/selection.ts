/** Decides which targets of a frontend get new connections. */

import type { Subnet } from '../model/document.ts';
import type { Port } from '../model/documents.ts';
import type { BalancedVip, Frontend, Target } from './interface.ts';
import { containsIp, type Topology } from './topology.ts';

export interface Endpoint extends Target {
  /** The logical port that OVN probes, and the probe's source address. */
  readonly probeAt?: string;
}

export interface Selection {
  readonly active: readonly Endpoint[];
  /** These may still have open connections. */
  readonly draining: readonly Endpoint[];
}

export type Selections = Readonly<Record<string, Selection>>;

export type Health = Map<string, 'up' | 'down' | 'unrouted'>;

export interface ProxyInstance {
  readonly id: string;
  readonly address: string;
  readonly isReporting: boolean;
  /** As last reported. Undefined for an instance that was serving when this process started. */
  readonly frontendIds: readonly string[] | undefined;
}

export interface SelectionInput {
  readonly vip: BalancedVip;
  readonly topology: Topology;
  readonly routed: readonly Subnet[];
  readonly proxies: readonly ProxyInstance[];
  /** Initially the proxies' health check results; OVN's are added. */
  readonly health: Health;
  /** The status of OVN's probes by `LOGICAL_PORT PROTOCOL PORT`. */
  readonly probes: ReadonlyMap<string, string>;
  isUp(portId: string): boolean;
  isConnected(hostname: string): boolean;
}

export function select(frontend: Frontend, around: SelectionInput): Selection {
  const direct = selectTargets(frontend, around);
  if (frontend.proxies === 'none') return direct;
  const ready = around.proxies.filter((one) => one.frontendIds?.includes(frontend.id) ?? true);
  if (ready.length === 0) return direct;
  const live = preferring(ready, (one) => one.isReporting);
  const chosen = frontend.proxies === 'one' ? live.slice(0, 1) : live;
  const endpoint = ({ id, address }: ProxyInstance): Endpoint => ({
    id,
    address,
    port: frontend.port,
    weight: 1,
    isBackup: false,
  });
  const standby = ready.filter((one) => !chosen.includes(one)).map(endpoint);
  return {
    active: chosen.map(endpoint),
    draining: [...standby, ...direct.active, ...direct.draining],
  };
}

function preferring<T>(all: readonly T[], isBetter: (one: T) => boolean): readonly T[] {
  return all.some(isBetter) ? all.filter(isBetter) : all;
}

function selectTargets(frontend: Frontend, around: SelectionInput): Selection {
  const { health, routed, topology } = around;
  const stranded = new Set<string>();
  const endpoints = frontend.targets.flatMap((target): Endpoint[] => {
    const subnet = routed.find((one) => containsIp(one, target.address));
    if (subnet === undefined) {
      if (frontend.proxies === 'none') health.set(target.id, 'unrouted');
      return [];
    }
    if (frontend.probe === null) return [target];
    const port = probedPort(subnet, target, around);
    const source = topology.probeSourceOf(subnet);
    if (port === undefined || source === undefined) {
      health.set(target.id, 'down');
      return [target];
    }
    const status = around.probes.get(`${port.id} ${frontend.protocol} ${target.port}`);
    // Only a member's own host probes it, so the last result from a dead host never changes.
    if (!around.isConnected(port['binding:host_id'])) stranded.add(target.id);
    if (stranded.has(target.id)) health.set(target.id, 'down');
    else if (status) health.set(target.id, status === 'online' ? 'up' : 'down');
    return [{ ...target, probeAt: `${port.id}:${source}` }];
  });
  const isAlive = ({ id, weight }: Endpoint): boolean => weight > 0 && health.get(id) !== 'down';
  const needsBackups = !endpoints.some((one) => !one.isBackup && isAlive(one));
  // OVN skips a failed endpoint by itself, and must keep probing it.
  const eligible = endpoints
    .filter((one) => isAlive(one) || (one.weight > 0 && one.probeAt !== undefined))
    .filter((one) => needsBackups || !one.isBackup);
  const active = new Set(preferring(eligible, ({ id }) => !stranded.has(id)));
  return { active: [...active], draining: endpoints.filter((one) => !active.has(one)) };
}

/** OVN's probes bypass security groups, so they must not reach another project's port. */
function probedPort(subnet: Subnet, target: Target, around: SelectionInput): Port | undefined {
  const port = around.topology.portAt(subnet, target.address);
  const isOwn = [port?.project_id, subnet.project_id].includes(around.vip.project_id);
  return port !== undefined && isOwn && around.isUp(port.id) ? port : undefined;
}
