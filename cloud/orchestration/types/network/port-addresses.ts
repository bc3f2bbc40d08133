/** Moves a port's fixed IPs to the replacement that names them, and back in a rollback. */
import { mapAt, mapsIn } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { done, type Progress, type Resource } from '../type.ts';

export async function portOf(resource: Resource, id: string | undefined): Promise<ValueMap> {
  if (id === undefined) return {};
  const answer = await resource.get('network', `/v2.0/ports/${id}`);
  return mapAt(answer, 'port') ?? {};
}

async function setAddresses(resource: Resource, id: string | undefined, all: readonly ValueMap[]) {
  const path = `/v2.0/ports/${id}`;
  await resource.put('network', path, { port: { fixed_ips: all } });
}

const namedBy = ({ properties }: Resource): Value[] =>
  mapsIn(properties.fixed_ips).flatMap(({ ip_address: address }) => address ?? []);

export async function takeOverAddresses(
  resource: Resource,
  addresses = namedBy(resource),
): Promise<void> {
  if (addresses.length === 0) return;
  for (const { physicalId: id } of resource.predecessors) {
    const port = await portOf(resource, id);
    const all = mapsIn(port.fixed_ips);
    const left = all.filter(({ ip_address: address = null }) => !addresses.includes(address));
    if (port.network_id === resource.properties.network && left.length < all.length)
      await setAddresses(resource, id, left);
  }
}

export async function reclaimAddresses(resource: Resource): Promise<Progress> {
  const { physicalId: id, properties } = resource;
  const own = mapsIn((await portOf(resource, id)).fixed_ips);
  const lost = namedBy(resource).filter((one) => !own.some((ip) => ip.ip_address === one));
  if (properties.no_fixed_ips === true || (own.length > 0 && lost.length === 0)) return done();
  // A port that names no address and has none has lost it to a replacement that named it.
  const others = await Promise.all(
    resource.predecessors.map((one) => portOf(resource, one.physicalId)),
  );
  const taken = others
    .filter((port) => port.network_id === properties.network)
    .flatMap((port) => mapsIn(port.fixed_ips).flatMap((ip) => ip.ip_address ?? []));
  const addresses = lost.length > 0 ? lost : taken;
  await takeOverAddresses(resource, addresses);
  if (addresses.length > 0)
    await setAddresses(resource, id, [...own, ...addresses.map((one) => ({ ip_address: one }))]);
  return done();
}
