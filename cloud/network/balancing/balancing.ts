/** Stores balancers' VIPs and frontends in the network model. */
import { isDeepStrictEqual } from 'node:util';
import type { NetworkTables } from '#core/schemas/network/migrations';
import { type AnyTransaction, tablesOf } from '#core/state';
import type { NetworkCore, Tx } from '../core.ts';
import type { Subnet } from '../model/document.ts';
import { readStandings } from '../tenancy/standing.ts';
import type { BalancedVip, Balancing, Forwarding, VipStatus } from './interface.ts';
import { containsIp, interfaceOwner, Topology } from './topology.ts';
import { claimVip, releaseVip, syncProbePort, usableNetwork } from './vip-ports.ts';
import type { VipWatch } from './vip-watch.ts';

const disabled: VipStatus = {
  phase: 'error',
  reason: 'Networking is disabled in this cloud: set network.backend to auto',
  appliedUs: 0,
  health: new Map(),
  connections: new Map(),
};

export function balancingOf(core: NetworkCore, watch: () => VipWatch | undefined): Balancing {
  const changing = (any: AnyTransaction): Tx => {
    const tx = tablesOf<NetworkTables>(any);
    core.notifyAfter(tx);
    return tx;
  };
  return {
    claim: async (any, request) => {
      const tx = changing(any);
      const vip = await claimVip(core, tx, request);
      const { balancerId: id, projectId: project_id } = request;
      await core.insert(tx, 'balancer', {
        ...vip,
        id,
        project_id,
        frontends: [],
        proxyVersion: null,
        probeSubnetIds: [],
      });
      return vip;
    },
    forward: (any, id, forwarding) => forward(core, tablesOf<NetworkTables>(any), id, forwarding),
    release: async (any, id) => {
      const tx = changing(any);
      const vip = await core.get(tx, 'balancer', id);
      await core.remove(tx, vip);
      await releaseVip(core, tx, vip);
      for (const subnetId of vip.probeSubnetIds) await syncProbePort(core, tx, subnetId);
    },
    findSubnet: async (any, id, tenant) => {
      const tx = tablesOf<NetworkTables>(any);
      const subnet = await core.find(tx, 'subnet', id);
      return subnet && (await usableNetwork(core, tx, subnet.network_id, tenant)) && subnet;
    },
    routedSubnets: async (any, id) => {
      const tx = tablesOf<NetworkTables>(any);
      return routedSubnets(core, tx, await core.get(tx, 'balancer', id));
    },
    status: async (ids) => {
      const vips = await core.list(core.db, 'balancer', { ids });
      return new Map(vips.map((vip) => [vip.id, watch()?.status(vip) ?? disabled]));
    },
    refresh: () => watch()?.refresh(),
  };
}

async function forward(
  core: NetworkCore,
  tx: Tx,
  id: string,
  forwarding: Forwarding,
): Promise<void> {
  const before = await core.get(tx, 'balancer', id);
  const probed = forwarding.frontends.flatMap(({ probe, targets }) => (probe ? targets : []));
  const subnets = probed.length === 0 ? [] : await routedSubnets(core, tx, before);
  const probeSubnetIds = subnets
    .filter((subnet) => probed.some(({ address }) => containsIp(subnet, address)))
    .map((subnet) => subnet.id);
  const changes = { ...forwarding, probeSubnetIds };
  if (isDeepStrictEqual(before, { ...before, ...changes })) return;
  core.notifyAfter(tx);
  await core.update(tx, 'balancer', before, changes);
  for (const subnetId of new Set([...probeSubnetIds, ...before.probeSubnetIds]))
    await syncProbePort(core, tx, subnetId);
}

async function routedSubnets(
  core: NetworkCore,
  tx: Tx,
  { subnetId: id, project_id }: BalancedVip,
): Promise<readonly Subnet[]> {
  const subnet = await core.find(tx, 'subnet', id);
  if (subnet === undefined) return [];
  const near = await core.list(tx, 'port', { by: { subnet_id: id, device_owner: interfaceOwner } });
  const device_id = near.map((port) => port.device_id);
  const ports = await core.list(tx, 'port', { by: { device_id, device_owner: interfaceOwner } });
  const ids = ports.flatMap(({ fixed_ips }) => fixed_ips.map((fixed) => fixed.subnet_id));
  const subnets = await core.list(tx, 'subnet', { ids });
  const standings = await readStandings(core, tx, subnets);
  return new Topology(subnets, ports).balancedFrom(subnet, project_id, standings);
}
