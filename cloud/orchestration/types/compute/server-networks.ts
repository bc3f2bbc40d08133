/** Networks of a server: which port stands for which of them, at first and when they change. */
import { Failure } from '#common';
import { at, isList, isMap, textOf, type Value, type ValueMap } from '../../template/value.ts';
import type { Resource } from '../type.ts';

const compute = { service: 'compute' } as const;
const network = { service: 'network' } as const;
const uuid = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i;

const listIn = (answer: ValueMap | undefined, name: string): ValueMap[] => {
  const all = answer && at(answer, name);
  return isList(all) ? all.filter(isMap) : [];
};

/** Whether it has more to say than a network, and needs a port of its own for it. */
const isOwn = ({ port, subnet, port_extra_properties: extra }: ValueMap): boolean =>
  port === undefined && (subnet !== undefined || extra !== undefined);

/** As the compute service wants it. */
export async function networkOf(
  thing: Resource,
  wanted: ValueMap,
  index: number,
): Promise<ValueMap> {
  const { port, fixed_ip: address, network: id, tag } = wanted;
  const tagged = tag === undefined ? {} : { tag };
  if (port !== undefined) return { port, ...tagged };
  if (isOwn(wanted)) return { port: await ownPort(thing, wanted, index), ...tagged };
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

/** Whether the stack created this port for this server. */
export const isOwnPort = (server: Named, { name = '' }: ValueMap): boolean =>
  textOf(name).startsWith(portName(server, ''));

async function ownPort(thing: Resource, wanted: ValueMap, index: number): Promise<string> {
  const { fixed_ip: address, subnet, port_extra_properties: extra } = wanted;
  const networkId = wanted.network ?? (await networkOfSubnet(thing, subnet ?? null));
  const ip = {
    ...(subnet === undefined ? {} : { subnet_id: subnet }),
    ...(address === undefined ? {} : { ip_address: address }),
  };
  const groups = await groupsOf(thing);
  const answer = await thing.ask({
    ...network,
    method: 'POST',
    path: '/v2.0/ports',
    step: `port-${index}`,
    body: {
      port: {
        name: portName(thing, index),
        network_id: networkId,
        ...(Object.keys(ip).length === 0 ? {} : { fixed_ips: [ip] }),
        ...(groups.length === 0 ? {} : { security_groups: groups }),
        ...(isMap(extra) ? extra : {}),
      },
    },
  });
  const made = answer && at(answer, 'port');
  return isMap(made) ? textOf(at(made, 'id') ?? '') : '';
}

/** The service gives a server's groups to ports that it makes itself, and to no others. */
async function groupsOf(thing: Resource): Promise<string[]> {
  const given = at(thing.properties, 'security_groups');
  const found: string[] = [];
  for (const name of (isList(given) ? given : []).map(textOf)) {
    if (uuid.test(name)) found.push(name);
    else {
      const path = `/v2.0/security-groups?name=${encodeURIComponent(name)}`;
      const [group] = listIn(
        await thing.ask({ ...network, method: 'GET', path }),
        'security_groups',
      );
      found.push(textOf(group?.id ?? name));
    }
  }
  return found;
}

async function networkOfSubnet(thing: Resource, id: Value): Promise<Value> {
  const answer = await thing.ask({ ...network, method: 'GET', path: `/v2.0/subnets/${id}` });
  const shown = answer && at(answer, 'subnet');
  return (isMap(shown) ? at(shown, 'network_id') : undefined) ?? null;
}

export const networksOf = (properties: ValueMap): ValueMap[] => listIn(properties, 'networks');

/** Whether this port is what is wanted, whatever words had asked for it. */
function fits(port: ValueMap, wanted: ValueMap): boolean {
  if (wanted.port !== undefined) return port.port_id === wanted.port;
  const ips = listIn(port, 'fixed_ips');
  const { network: id, subnet, fixed_ip: address } = wanted;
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

/** In the progress of a change: places of the networks that have been put in. */
const pluggedKey = 'plugged';

/**
 * What fits stays, what nobody wants is taken out, then what is new is put in: one at a time, since the service does nothing else with a server
 * meanwhile. Returns progress as long as there is more to do.
 */
export async function changeNetworks(thing: Resource): Promise<ValueMap | undefined> {
  const path = `/servers/${thing.physicalId}/os-interface`;
  const answer = await thing.ask({ ...compute, method: 'GET', path });
  const left = listIn(answer, 'interfaceAttachments');
  const wanted = networksOf(thing.properties);
  // Those that say most choose first.
  const inOrder = [...wanted.entries()].sort(
    ([, one], [, other]) => Object.keys(other).length - Object.keys(one).length,
  );
  const lacking = new Map<number, ValueMap>();
  for (const [index, one] of inOrder) {
    const found = left.findIndex((port) => fits(port, one));
    if (found >= 0) left.splice(found, 1);
    else if (one.allocate_network === undefined) lacking.set(index, one);
  }
  // What others have plugged in is theirs.
  const former = networksOf(thing.before);
  const odd = left.find((one) => former.some((was) => fits(one, was)));
  if (odd !== undefined) {
    const port = textOf(odd.port_id ?? '');
    await thing.ask({ ...compute, method: 'DELETE', path: `${path}/${port}` });
    await removeOwnPort(thing, port);
    return {};
  }
  const known = at(thing.progress, pluggedKey);
  const plugged = isList(known) ? known : [];
  const [next] = [...lacking]
    .filter(([index]) => !plugged.includes(index))
    .sort(([first], [second]) => first - second);
  if (next === undefined) return undefined;
  const [index, one] = next;
  const { port, uuid: id, fixed_ip: address } = await networkOf(thing, one, index);
  const interfaceAttachment = {
    ...(port === undefined ? { net_id: id ?? null } : { port_id: port }),
    ...(address === undefined ? {} : { fixed_ips: [{ ip_address: address }] }),
  };
  await thing.ask({
    ...compute,
    method: 'POST',
    path,
    body: { interfaceAttachment },
    step: `plug-${index}`,
  });
  return { [pluggedKey]: [...plugged, index] };
}

/** Whoever took it out of the server leaves it behind, where it was not the service that made it. */
async function removeOwnPort(thing: Resource, id: string): Promise<void> {
  const path = `/v2.0/ports/${id}`;
  const answer = await thing.ask({ ...network, method: 'GET', path });
  const port = answer && at(answer, 'port');
  if (isMap(port) && isOwnPort(thing, port))
    await thing.ask({ ...network, method: 'DELETE', path });
}

/** In the data of a server whose networks have changed: how many it has had at most. */
const countKey = 'networks';

export const networkCount = ({ before, properties, data }: Resource): ValueMap => ({
  [countKey]: Math.max(
    ...[networksOf(before).length, networksOf(properties).length, Number(at(data, countKey) ?? 0)],
  ),
});

/** Ports that were made for it alone, by their names; one may stand for something else by now. */
export async function removeOwnPorts(thing: Resource): Promise<void> {
  const now = networksOf(thing.properties);
  const count = Number(at(thing.data, countKey) ?? 0);
  const places = count > 0 ? Array.from({ length: count }, (_, index) => index) : [...now.keys()];
  for (const index of places) {
    if (count === 0 && !isOwn(now[index] ?? {})) continue;
    const name = encodeURIComponent(portName(thing, index));
    const answer = await thing.ask({ ...network, method: 'GET', path: `/v2.0/ports?name=${name}` });
    for (const { id } of listIn(answer, 'ports'))
      await thing.ask({ ...network, method: 'DELETE', path: `/v2.0/ports/${textOf(id ?? '')}` });
  }
}
