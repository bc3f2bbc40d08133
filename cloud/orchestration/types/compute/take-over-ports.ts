/**
 * A port or a fixed address belongs to one server at a time. A server takes those that it names from the server that it replaces, which keeps its
 * other ports; a rollback takes them back the same way.
 */
import { at, isList, isMap, textOf, type ValueMap } from '../../template/value.ts';
import { done, type Progress, type Resource, waiting } from '../type.ts';
import { compute, serverOf } from './find-server.ts';
import { spareVolumes } from './remove-server.ts';
import { changeNetworks, isOwnPort, networkCount, networksOf } from './server-networks.ts';

const network = { service: 'network' } as const;

/** A server that is retired before its replacement exists must outlast the update. */
const retiredSecondsMin = 3_600;

/** Whether the ports and addresses are free; those that are not have been asked for. */
export async function takeOverPorts(thing: Resource): Promise<boolean> {
  const { predecessors } = thing;
  if (predecessors.length === 0) return true;
  let isFree = true;
  for (const wanted of networksOf(thing.properties))
    for (const port of await portsInTheWay(thing, wanted)) {
      const id = textOf(port.id ?? '');
      const holder = predecessors.find(
        ({ physicalId }) => physicalId !== undefined && physicalId === port.device_id,
      );
      if (holder !== undefined) await detach(thing, holder, id);
      else if (wanted.port === undefined && predecessors.some((one) => isOwnPort(one, port)))
        await thing.ask({ ...network, method: 'DELETE', path: `/v2.0/ports/${id}` });
      else continue;
      isFree = false;
    }
  return isFree;
}

export async function reclaimPorts(thing: Resource): Promise<Progress> {
  if (!(await takeOverPorts(thing))) return waiting();
  const progress = await changeNetworks(thing);
  return progress === undefined ? done() : waiting({ progress, data: networkCount(thing) });
}

async function portsInTheWay(thing: Resource, wanted: ValueMap): Promise<ValueMap[]> {
  const get = (path: string) => thing.ask({ ...network, method: 'GET', path: `/v2.0/${path}` });
  if (wanted.port !== undefined) {
    const port = (await get(`ports/${textOf(wanted.port)}`))?.port;
    return isMap(port) ? [port] : [];
  }
  const { fixed_ip: address, port_extra_properties: extra, subnet, network: networkId } = wanted;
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
  thing: Resource,
  holder: Resource['predecessors'][number],
  portId: string,
): Promise<void> {
  const { physicalId: serverId = '', properties } = holder;
  const server = await serverOf(thing, serverId);
  if (server === undefined || server['OS-EXT-STS:task_state'] !== null) return;
  const path = `/servers/${serverId}`;
  if (server.status !== 'ERROR' && server.status !== 'SOFT_DELETED') {
    await thing.ask({ ...compute, method: 'DELETE', path: `${path}/os-interface/${portId}` });
    return;
  }
  // Compute detaches nothing from such a server. Retiring it frees its ports and keeps its disks.
  await spareVolumes(thing, serverId, properties);
  const seconds = Math.max(thing.restorableSeconds, retiredSecondsMin);
  await thing.ask({ ...compute, method: 'DELETE', path: `${path}?retire_for=${seconds}` });
}
