/** What resources need of each other though no template says so: a port needs its network's subnets, a floating address a way in. */
import type { ResourceDefinition } from '../template/definition.ts';
import { at, isEqual, isList, isMap, type Value } from '../template/value.ts';

type Definitions = ReadonlyMap<string, ResourceDefinition>;

export function withImplicit(resources: Definitions): Definitions {
  const subnets = [...resources.values()].filter((one) => one.standsFor === 'OS::Neutron::Subnet');
  const ways = [...resources.values()].filter(
    (one) => one.standsFor === 'OS::Neutron::RouterInterface',
  );
  if (subnets.length === 0 && ways.length === 0) return resources;
  const all = new Map(resources);
  for (const one of resources.values()) {
    const more = [...subnetsFor(one, subnets), ...(needsWay.has(one.standsFor) ? ways : [])]
      .map(({ name }) => name)
      .filter((name) => name !== one.name && !requires(all, name, one.name));
    if (more.length > 0)
      all.set(one.name, { ...one, requires: new Set([...one.requires, ...more]) });
  }
  return all;
}

const needsWay = new Set([
  ...['OS::Neutron::FloatingIP', 'OS::Neutron::FloatingIPAssociation'],
  ...['OS::Neutron::ExtraRoute', 'OS::Neutron::ExtraRouteSet'],
  'OS::Neutron::FloatingIPPortForward',
]);

/** It is not known which subnet an address will be of, so all of the network are made before. */
function subnetsFor(
  { standsFor, properties }: ResourceDefinition,
  subnets: readonly ResourceDefinition[],
): readonly ResourceDefinition[] {
  const networks =
    standsFor === 'OS::Neutron::Port'
      ? [networkOf(properties)]
      : standsFor === 'OS::Nova::Server'
        ? networksOf(at(properties, 'networks'))
        : [];
  return subnets.filter((subnet) => {
    const own = networkOf(subnet.properties);
    return own !== undefined && networks.some((one) => one !== undefined && isEqual(one, own));
  });
}

const networkOf = (properties: Value): Value | undefined =>
  isMap(properties)
    ? (at(properties, 'network') ?? at(properties, 'network_id') ?? at(properties, 'uuid'))
    : undefined;

const networksOf = (given: Value | undefined): (Value | undefined)[] =>
  isList(given) ? given.map(networkOf) : [];

/** Whether the first needs the second, over any others. */
function requires(
  all: Definitions,
  first: string,
  second: string,
  seen = new Set<string>(),
): boolean {
  if (first === second) return true;
  if (seen.has(first)) return false;
  seen.add(first);
  return [...(all.get(first)?.requires ?? [])].some((name) => requires(all, name, second, seen));
}
