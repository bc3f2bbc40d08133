/**
 * A port or a fixed IP belongs to one server at a time. A replacement takes those that it names
 * from its predecessor, which keeps its other ports. A rollback takes them back.
 */
import { at, isList, isMap, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { done, type Progress, type Resource, waiting } from '../type.ts';
import { serverOf } from './find-server.ts';
import { preserveVolumes } from './remove-server.ts';
import { changeNetworks, isOwnPort, networkCount, networksOf } from './server-networks.ts';

/** A server that is retired before its replacement exists must outlast the update. */
const retiredSecondsMin = 3_600;

/** Returns whether the ports and addresses are free, and requests the release of the others. */
export async function takeOverPorts(resource: Resource): Promise<boolean> {
  const { predecessors } = resource;
  if (predecessors.length === 0) return true;
  let isFree = true;
  for (const spec of networksOf(resource.properties))
    for (const port of await portsInTheWay(resource, spec)) {
      const id = textOf(port.id ?? '');
      const holder = predecessors.find(
        ({ physicalId }) => physicalId !== undefined && physicalId === port.device_id,
      );
      if (holder !== undefined) await detach(resource, holder, id);
      else if (spec.port === undefined && predecessors.some((one) => isOwnPort(one, port)))
        await resource.delete('network', `/v2.0/ports/${id}`);
      else continue;
      isFree = false;
    }
  return isFree;
}

export async function reclaimPorts(resource: Resource): Promise<Progress> {
  if (!(await takeOverPorts(resource))) return waiting();
  const progress = await changeNetworks(resource);
  return progress === undefined ? done() : waiting({ progress, data: networkCount(resource) });
}

async function portsInTheWay(resource: Resource, spec: ValueMap): Promise<ValueMap[]> {
  const get = (path: string) => resource.get('network', `/v2.0/${path}`);
  if (spec.port !== undefined) {
    const port = (await get(`ports/${textOf(spec.port)}`))?.port;
    return isMap(port) ? [port] : [];
  }
  const { fixed_ip: address, port_extra_properties: extra, subnet, network: networkId } = spec;
  const mac = isMap(extra) ? at(extra, 'mac_address') : undefined;
  const filters = [
    ...(address === undefined
      ? []
      : [`fixed_ips=ip_address=${encodeURIComponent(textOf(address))}`]),
    ...(mac === undefined ? [] : [`mac_address=${encodeURIComponent(textOf(mac))}`]),
  ];
  const answers = await Promise.all(filters.map((filter) => get(`ports?${filter}`)));
  const isThere = ({ network_id: id, fixed_ips: ips }: ValueMap) =>
    id === networkId || (isList(ips) && ips.some((ip) => isMap(ip) && ip.subnet_id === subnet));
  const ports = answers.flatMap((one) => (isList(one?.ports) ? one.ports.filter(isMap) : []));
  return [...new Map(ports.filter(isThere).map((port) => [port.id, port])).values()];
}

async function detach(
  resource: Resource,
  holder: Resource['predecessors'][number],
  portId: string,
): Promise<void> {
  const { physicalId: serverId = '', properties } = holder;
  const server = await serverOf(resource, serverId);
  if (server === undefined || server['OS-EXT-STS:task_state'] !== null) return;
  const path = `/servers/${serverId}`;
  if (server.status !== 'ERROR' && server.status !== 'SOFT_DELETED') {
    await resource.delete('compute', `${path}/os-interface/${portId}`);
    return;
  }
  // Compute cannot detach from such a server. Retiring it frees its ports and keeps its disks.
  await preserveVolumes(resource, serverId, properties);
  const seconds = Math.max(resource.restorableSeconds, retiredSecondsMin);
  await resource.delete('compute', `${path}?retire_for=${seconds}`);
}
