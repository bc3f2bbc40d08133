/**
 * Moves the stack's ports off a replaced subnet. Each port first gets an address in the new subnet,
 * then its floating IPs follow, and only then it releases the old address. A process that resumes
 * after a crash can therefore continue at any point.
 */
import { at, mapAt, mapsIn, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import type { Resource } from '../type.ts';

export async function leaveSubnet(resource: Resource): Promise<void> {
  const { physicalId: old, successor } = resource;
  if (old === undefined || successor === undefined) return;
  const ports = await listed(resource, 'ports', `fixed_ips=subnet_id=${old}`);
  for (const port of ports) {
    // Ports outside the stack are not moved. The network service reports them as in use.
    const isOurs = [port.id, port.device_id].some((id) => resource.isOfStack(textOf(id ?? '')));
    const isServed = textOf(port.device_owner ?? '').startsWith('network:');
    if (isOurs && !isServed) await movePort(resource, port, old, successor);
  }
}

async function movePort(
  resource: Resource,
  port: ValueMap,
  old: string,
  next: string,
): Promise<void> {
  const path = `/v2.0/ports/${textOf(port.id ?? '')}`;
  const put = async (ips: readonly Value[]) => {
    await resource.put('network', path, { port: { fixed_ips: ips } });
  };
  const before = mapsIn(port.fixed_ips);
  if (!before.some((ip) => ip.subnet_id === next)) await put([...before, { subnet_id: next }]);
  const answer = await resource.get('network', path);
  const now = mapsIn(mapAt(answer, 'port')?.fixed_ips);
  const fresh = now.find((ip) => ip.subnet_id === next)?.ip_address;
  const former = now.filter((ip) => ip.subnet_id === old).map((ip) => ip.ip_address ?? null);
  for (const one of await listed(resource, 'floatingips', `port_id=${textOf(port.id ?? '')}`))
    if (fresh !== undefined && former.includes(one.fixed_ip_address ?? null))
      await resource.put('network', `/v2.0/floatingips/${textOf(one.id ?? '')}`, {
        floatingip: { port_id: port.id ?? null, fixed_ip_address: fresh },
      });
  await put(now.filter((ip) => ip.subnet_id !== old));
}

async function listed(resource: Resource, what: string, query: string): Promise<ValueMap[]> {
  const answer = await resource.get('network', `/v2.0/${what}?${query}`);
  return mapsIn(answer && at(answer, what));
}
