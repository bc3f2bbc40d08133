/** Ports of bare-metal nodes, whose NICs a host bridges into OVN. All calls are idempotent. */
import { Failure, isFailure } from '#common';
import type { NetworkCore, Tx } from './core.ts';
import type { HostNetwork } from './host/host-network.ts';
import type { Network, Port } from './model/documents.ts';
import { createAsSystem } from './model/resource.ts';
import { unclaim } from './model/store.ts';
import { addEgress } from './resources/default-group.ts';
import { networks } from './resources/networks.ts';
import { allocateMac, insertPort } from './resources/ports/insert-port.ts';
import { serviceOwner } from './resources/ports/service-port.ts';
import { subnets } from './resources/subnets.ts';
import type { ServerPorts } from './servers.ts';

interface NodeLink {
  readonly portId: string;
  /** A port with another `device_id` is no longer the node's, and is left alone. */
  readonly deviceId: string;
  readonly macAddress: string;
  readonly host: string;
  readonly device: string;
}

const provisioning = { name: 'baremetal-provisioning', project_id: '' };
/** It has no router, so its range can overlap with any other. */
const provisioningRange = '100.127.0.0/16';
const deviceOwner = 'baremetal:none';
const upMs = 60_000;

const unusable = (kind: 'invalid' | 'unreachable', why: string) =>
  new Failure(kind, 'link-unusable', why, { facts: { why }, worded: true });

export function machinePorts(
  core: NetworkCore,
  servers: ServerPorts,
  hostOf: (name: string) => HostNetwork | undefined,
) {
  async function unplug(name: string, portId: string): Promise<void> {
    // Otherwise the compute service unplugs it when the host is back.
    if (hostOf(name)?.status().state === 'ready') await hostOf(name)?.unplug(portId);
  }

  async function connect(link: NodeLink): Promise<void> {
    const host = hostOf(link.host);
    if (host === undefined)
      throw unusable(
        'unreachable',
        `The compute host ${link.host} is unknown, down, or has no networking. Check switch_info in the port's local_link_connection.`,
      );
    const port = await core.find(core.db, 'port', link.portId);
    if (port?.device_id !== link.deviceId) return;
    if (port['binding:host_id'] !== link.host) await unplug(port['binding:host_id'], port.id);
    if (port['binding:host_id'] !== link.host || port.mac_address !== link.macAddress)
      await bind(core, port.id, link);
    const { mtu } = await core.get(core.db, 'network', port.network_id);
    try {
      const { tap } = await host.plug({
        id: port.id,
        macAddress: link.macAddress,
        mtu,
        deviceId: `node-${link.deviceId}`,
        kind: 'bridge',
        nic: link.device,
      });
      if (tap.startsWith('tap'))
        throw unusable('invalid', 'Its release cannot connect bare-metal nodes. Upgrade it');
    } catch (error) {
      throw isFailure(error, 'invalid')
        ? unusable('invalid', `Host ${link.host}: ${error.sentence}.`)
        : error;
    }
  }

  return {
    connect,
    connectForBoot: async (link: NodeLink): Promise<void> => {
      if (!(await core.find(core.db, 'port', link.portId)))
        await core.change((tx) => createBootPort(core, tx, link), 'network subnets');
      await connect(link);
      await servers.waitUp([link.portId], AbortSignal.timeout(upMs));
    },
    disconnect: async (link: NodeLink): Promise<void> => {
      const port = await core.find(core.db, 'port', link.portId);
      if (port !== undefined && ![link.deviceId, ''].includes(port.device_id)) return;
      await unplug(link.host, link.portId);
      // The NIC's address must be free for the node's next port in this network.
      if (port?.mac_address === link.macAddress) await bind(core, port.id, undefined);
    },
    reserve: async (portId: string, deviceId: string): Promise<void> => {
      const port = await core.find(core.db, 'port', portId);
      if (port === undefined || ![deviceId, ''].includes(port.device_id))
        throw unusable(
          'invalid',
          `The network port ${portId} does not exist or is in use. Give the ID of an unused port.`,
        );
      await servers.adopt(portId, { projectId: port.project_id, deviceId, deviceOwner });
    },
    release: servers.release,
  };
}

function bind(core: NetworkCore, portId: string, link: NodeLink | undefined): Promise<Port> {
  return core.change(async (tx) => {
    const port = await core.get(tx, 'port', portId);
    await unclaim(tx, `mac ${port.network_id}`, port.mac_address, port.id);
    const mac_address = await allocateMac(
      core,
      tx,
      { id: port.network_id },
      link?.macAddress,
      port.id,
    );
    return core.update(tx, 'port', port, { mac_address, 'binding:host_id': link?.host ?? '' });
  });
}

/** The metadata service also listens at the service port's address, so iPXE needs no route. */
async function createBootPort(core: NetworkCore, tx: Tx, link: NodeLink): Promise<void> {
  const network = await ensureNetwork(core, tx);
  const [service] = await core.list(tx, 'port', {
    by: { network_id: network.id, device_owner: serviceOwner },
  });
  const address = service?.fixed_ips[0]?.ip_address;
  if (address === undefined)
    throw unusable(
      'invalid',
      `The network ${provisioning.name} has no subnet with DHCP. Delete the network, so that it is created again.`,
    );
  await insertPort(core, tx, network, {
    id: link.portId,
    project_id: '',
    device_id: link.deviceId,
    device_owner: deviceOwner,
    rest: {
      port_security_enabled: true,
      security_groups: [await ensureGroup(core, tx)],
      extra_dhcp_opts: [
        { ip_version: 4, opt_name: 'bootfile-name', opt_value: `http://${address}/boot.ipxe` },
      ],
      madeForServer: true,
    },
  });
}

const isProvisioning = ({ name, project_id }: typeof provisioning) =>
  name === provisioning.name && project_id === '';

async function ensureNetwork(core: NetworkCore, tx: Tx): Promise<Network> {
  const existing = (await core.list(tx, 'network', { projectId: '' })).find(isProvisioning);
  if (existing !== undefined) return existing;
  const { name } = provisioning;
  const { id } = await createAsSystem(tx, networks(core), '', { name });
  const range = { network_id: id, ip_version: 4, cidr: provisioningRange, gateway_ip: null };
  await createAsSystem(tx, subnets(core), '', { ...range, name });
  return core.get(tx, 'network', id);
}

/** It allows no ingress, so nodes cannot reach each other. */
async function ensureGroup(core: NetworkCore, tx: Tx): Promise<string> {
  const existing = (await core.list(tx, 'security_group', { projectId: '' })).find(isProvisioning);
  if (existing !== undefined) return existing.id;
  const group = await core.insert(tx, 'security_group', {
    ...provisioning,
    id: core.newId(),
    description: '',
    stateful: true,
  });
  await addEgress(core, tx, group);
  return group.id;
}
