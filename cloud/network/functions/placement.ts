/** Decides the hosts of a function's instances. */

import type { Model } from '../ovn/model.ts';
import type { Chassis } from '../ovn/render-options.ts';
import type { FunctionInstance, NetworkFunction } from './interface.ts';

export type Candidate = Omit<Chassis, 'name'> & { readonly instances: number };

export interface Hosts {
  readonly candidates: readonly Candidate[];
  isLost(hostname: string): boolean;
  /** Whether the host has the memory for one more of these instances. */
  hasRoom(hostname: string): boolean;
  newId(): string;
}

export function planInstances(
  model: Pick<Model, 'port' | 'network'>,
  { placement, instances }: Pick<NetworkFunction, 'placement' | 'instances'>,
  { candidates, isLost, hasRoom, newId }: Hosts,
): readonly FunctionInstance[] {
  if ('besidePorts' in placement) {
    const ports = placement.besidePorts.flatMap((id) => model.port.get(id) ?? []);
    const hosts = new Set(ports.flatMap((port) => port['binding:host_id'] || []));
    return [...hosts]
      .sort()
      .map(
        (host) => instances.find((one) => one.host === host) ?? { id: newId(), host, ports: [] },
      );
  }
  const stays = ({ host }: FunctionInstance): boolean => host !== '' && !isLost(host);
  const needed = (instances[0]?.ports ?? []).flatMap(
    ({ id }) =>
      model.network.get(model.port.get(id)?.network_id ?? '')?.['provider:physical_network'] ?? [],
  );
  const free = candidates
    .filter(({ physical }) => needed.every((name) => physical.includes(name)))
    .filter(({ hostname }) => !instances.some(({ host }) => host === hostname))
    .sort((one, other) => one.instances - other.instances)
    .sort((one, other) => Number(hasRoom(other.hostname)) - Number(hasRoom(one.hostname)));
  // An unreachable host may still be forwarding, which is better than having no host.
  if (free.length === 0 && !instances.some(stays)) return instances;
  return instances.map((one) => {
    if (stays(one)) return one;
    const host = free[0]?.hostname;
    // Rather than lose a function with its host, another is overcommitted.
    if (host === undefined || (one.host === '' && !hasRoom(host))) return { ...one, host: '' };
    free.shift();
    return { ...one, host };
  });
}
