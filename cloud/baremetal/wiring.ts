/** Connects a node's NICs to the provisioning network or to tenant ports, but never to both. */
import { updateRows } from '#core/state';
import { type BareMetalCore, getNode, type NodeLink, portsOf } from './core.ts';
import type { NodeRow, PortRow } from './tables.ts';

export const isCabled = (port: PortRow): boolean => port.link_host !== null;
export const canBoot = (port: PortRow): boolean => isCabled(port) && port.pxe_enabled === 1;

const bootLink = (port: PortRow): NodeLink => ({
  portId: port.uuid,
  deviceId: port.node_uuid,
  macAddress: port.address,
  host: port.link_host ?? '',
  device: port.link_device ?? '',
});

const tenantLinks = (node: NodeRow, ports: readonly PortRow[]): NodeLink[] =>
  ports.flatMap((port) =>
    port.vif_id === null
      ? []
      : { ...bootLink(port), portId: port.vif_id, deviceId: serverOf(node) ?? node.uuid },
  );

/** The compute server that occupies the node. */
export const serverOf = (node: NodeRow): string | undefined =>
  node.root_disk === null ? undefined : (node.instance_uuid ?? undefined);

function withPorts(
  core: BareMetalCore,
  nodeId: string,
  work: (node: NodeRow, ports: PortRow[]) => Promise<void>,
): Promise<void> {
  return core.wiring.within(nodeId, async () =>
    work(await getNode(core.db, nodeId), await portsOf(core.db, nodeId)),
  );
}

export function connectNics(
  core: BareMetalCore,
  nodeId: string,
  to: 'provisioning' | 'tenant' | 'nothing',
): Promise<void> {
  const { networks } = core.parts;
  return withPorts(core, nodeId, async (node, ports) => {
    if (to !== 'tenant')
      for (const link of tenantLinks(node, ports)) await networks.disconnect(link);
    for (const link of ports.filter(canBoot).map(bootLink)) {
      if (to === 'provisioning') await networks.connectForBoot(link);
      else {
        await networks.disconnect(link);
        await networks.release(link.portId, nodeId);
      }
    }
    if (to === 'tenant') for (const link of tenantLinks(node, ports)) await networks.connect(link);
  });
}

/** Reconnects an active node after its ports have changed or their host has restarted. */
export function reconnect(core: BareMetalCore, nodeId: string): Promise<void> {
  return withPorts(core, nodeId, async (node, ports) => {
    if (node.provision_state !== 'active') return;
    for (const link of tenantLinks(node, ports)) await core.parts.networks.connect(link);
  });
}

/** Detaches one of the tenant's ports, or all. */
export function detachVifs(core: BareMetalCore, nodeId: string, only?: string): Promise<void> {
  return withPorts(core, nodeId, async (node, ports) => {
    for (const link of tenantLinks(node, ports)) {
      if (only !== undefined && link.portId !== only) continue;
      await core.parts.networks.disconnect(link);
      await core.parts.networks.release(link.portId, nodeId);
      await updateRows(
        core.db,
        'baremetal_port',
        { node_uuid: nodeId, vif_id: link.portId },
        { vif_id: null },
      );
    }
  });
}
