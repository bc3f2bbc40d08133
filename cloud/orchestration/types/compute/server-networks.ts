/** Maps a server's `networks` to ports, at creation and in updates. */
import { Failure } from '#common';
import { nearestTo } from '../../resource-runtime/lookups.ts';
import { at, isList, isMap, mapAt, mapsIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import type { Resource } from '../type.ts';

const uuid = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i;

const listIn = (answer: ValueMap | undefined, name: string): ValueMap[] => {
  return mapsIn(answer && at(answer, name));
};

/** An entry with a subnet or extra port properties needs a port that the stack creates. */
const isOwn = ({ port, subnet, port_extra_properties: extra }: ValueMap): boolean =>
  port === undefined && (subnet !== undefined || extra !== undefined);

export async function networkOf(
  resource: Resource,
  spec: ValueMap,
  index: number,
): Promise<ValueMap> {
  const { port, fixed_ip: address, network: id, tag } = spec;
  const tagged = tag === undefined ? {} : { tag };
  if (port !== undefined) return { port, ...tagged };
  if (isOwn(spec)) return { port: await ownPort(resource, spec, index), ...tagged };
  if (id === undefined)
    throw new Failure(
      'invalid',
      'stack-validation',
      'One of the properties "network", "port", "subnet" should be set for the specified network of the server.',
    );
  return { uuid: id, ...(address === undefined ? {} : { fixed_ip: address }), ...tagged };
}

type Named = Pick<Resource, 'physicalName'>;

const portName = (server: Named, index: number | string) => `${server.physicalName}-port-${index}`;

export const isOwnPort = (server: Named, { name = '' }: ValueMap): boolean =>
  textOf(name).startsWith(portName(server, ''));

async function ownPort(resource: Resource, spec: ValueMap, index: number): Promise<string> {
  const { fixed_ip: address, subnet, port_extra_properties: extra } = spec;
  const networkId = spec.network ?? (await networkOfSubnet(resource, subnet ?? null));
  const ip = {
    ...(subnet === undefined ? {} : { subnet_id: subnet }),
    ...(address === undefined ? {} : { ip_address: address }),
  };
  const groups = await groupsOf(resource);
  const port = {
    name: portName(resource, index),
    network_id: networkId,
    ...(Object.keys(ip).length === 0 ? {} : { fixed_ips: [ip] }),
    ...(groups.length === 0 ? {} : { security_groups: groups }),
    ...(isMap(extra) ? extra : {}),
  };
  const answer = await resource.post('network', '/v2.0/ports', { port }, `port-${index}`);
  return textOf(mapAt(answer, 'port')?.id ?? '');
}

/** Compute applies a server's security groups only to the ports that it creates itself. */
async function groupsOf(resource: Resource): Promise<string[]> {
  const groups = at(resource.properties, 'security_groups');
  const ids: string[] = [];
  for (const name of (isList(groups) ? groups : []).map(textOf)) {
    if (uuid.test(name)) ids.push(name);
    else {
      const path = `/v2.0/security-groups?name=${encodeURIComponent(name)}`;
      const named = listIn(await resource.get('network', path), 'security_groups');
      const [group, another] = nearestTo(resource.stack.projectId, named);
      if (another !== undefined) {
        const message = `Multiple security groups are named ${name}. Use an ID.`;
        throw new Failure('invalid', 'stack-validation', message);
      }
      ids.push(textOf(group?.id ?? name));
    }
  }
  return ids;
}

async function networkOfSubnet(resource: Resource, id: Value): Promise<Value> {
  const answer = await resource.get('network', `/v2.0/subnets/${id}`);
  return mapAt(answer, 'subnet')?.network_id ?? null;
}

export const networksOf = (properties: ValueMap): ValueMap[] => listIn(properties, 'networks');

/** Whether an attached port satisfies the entry, however it was requested. */
function fits(port: ValueMap, spec: ValueMap): boolean {
  if (spec.port !== undefined) return port.port_id === spec.port;
  const ips = listIn(port, 'fixed_ips');
  const { network: id, subnet, fixed_ip: address } = spec;
  return (
    (id === undefined || port.net_id === id) &&
    ((subnet === undefined && address === undefined) ||
      ips.some(
        (ip) =>
          (subnet === undefined || ip.subnet_id === subnet) &&
          (address === undefined || ip.ip_address === address),
      ))
  );
}

/** In the progress of an update: the indexes of the networks that have been attached. */
const pluggedKey = 'plugged';

/** Detaches, then attaches one port per call: a server runs one task. Undefined when done. */
export async function changeNetworks(resource: Resource): Promise<ValueMap | undefined> {
  const path = `/servers/${resource.physicalId}/os-interface`;
  const answer = await resource.get('compute', path);
  const left = listIn(answer, 'interfaceAttachments');
  const specs = networksOf(resource.properties);
  // The most specific entries are matched first.
  const inOrder = [...specs.entries()].sort(
    ([, one], [, other]) => Object.keys(other).length - Object.keys(one).length,
  );
  const lacking = new Map<number, ValueMap>();
  for (const [index, one] of inOrder) {
    const position = left.findIndex((port) => fits(port, one));
    if (position >= 0) left.splice(position, 1);
    else if (one.allocate_network === undefined) lacking.set(index, one);
  }
  // Ports that were attached outside the stack are left alone.
  const former = networksOf(resource.before);
  const odd = left.find((one) => former.some((was) => fits(one, was)));
  if (odd !== undefined) {
    const port = textOf(odd.port_id ?? '');
    await resource.delete('compute', `${path}/${port}`);
    await removeOwnPort(resource, port);
    return {};
  }
  const known = at(resource.progress, pluggedKey);
  const plugged = isList(known) ? known : [];
  const [next] = [...lacking]
    .filter(([index]) => !plugged.includes(index))
    .sort(([first], [second]) => first - second);
  if (next === undefined) return undefined;
  const [index, one] = next;
  const { port, uuid: id, fixed_ip: address } = await networkOf(resource, one, index);
  const interfaceAttachment = {
    ...(port === undefined ? { net_id: id ?? null } : { port_id: port }),
    ...(address === undefined ? {} : { fixed_ips: [{ ip_address: address }] }),
  };
  await resource.post('compute', path, { interfaceAttachment }, `plug-${index}`);
  return { [pluggedKey]: [...plugged, index] };
}

/** Detaching does not delete a port that the compute service did not create. */
async function removeOwnPort(resource: Resource, id: string): Promise<void> {
  const path = `/v2.0/ports/${id}`;
  const answer = await resource.get('network', path);
  const port = answer && at(answer, 'port');
  if (isMap(port) && isOwnPort(resource, port)) await resource.delete('network', path);
}

/** In the data of a server whose networks have changed: the largest number it has had. */
const countKey = 'networks';

export const networkCount = ({ before, properties, data }: Resource): ValueMap => ({
  [countKey]: Math.max(
    ...[networksOf(before).length, networksOf(properties).length, Number(at(data, countKey) ?? 0)],
  ),
});

/** Finds the server's own ports by name, since an index may now belong to another entry. */
export async function removeOwnPorts(resource: Resource): Promise<void> {
  const now = networksOf(resource.properties);
  const count = Number(at(resource.data, countKey) ?? 0);
  const indexes = count > 0 ? Array.from({ length: count }, (_, index) => index) : [...now.keys()];
  for (const index of indexes) {
    if (count === 0 && !isOwn(now[index] ?? {})) continue;
    const name = encodeURIComponent(portName(resource, index));
    const answer = await resource.get('network', `/v2.0/ports?name=${name}`);
    for (const { id } of listIn(answer, 'ports'))
      await resource.delete('network', `/v2.0/ports/${textOf(id ?? '')}`);
  }
}
