/** What resources need of each other though no template says so: a port needs its network's subnets, a floating address a way in. */

import type { ResourceDefinition } from '../template/definition.ts';
import { spend } from '../template/meter.ts';
import { at, isList, isMap, type Value } from '../template/value.ts';
import { ValueSet } from '../template/value-set.ts';
import { usersOf } from './order.ts';

type Definitions = ReadonlyMap<string, ResourceDefinition>;

export function withImplicit(resources: Definitions): Definitions {
  const subnets = [...resources.values()].filter((one) => one.standsFor === 'OS::Neutron::Subnet');
  const ways = [...resources.values()].filter(
    (one) => one.standsFor === 'OS::Neutron::RouterInterface',
  );
  if (subnets.length === 0 && ways.length === 0) return resources;
  const all = new Map(resources);
  const users = usersOf(resources);
  for (const one of resources.values()) {
    const wanted = [...subnetsFor(one, subnets), ...(needsWay.has(one.standsFor) ? ways : [])];
    if (wanted.length === 0) continue;
    // Waiting for one of these would close a circle.
    const later = dependents(users, one.name);
    const more = wanted.map(({ name }) => name).filter((name) => !later.has(name));
    spend(wanted.length);
    for (const name of more) users.get(name)?.push(one.name);
    if (more.length > 0)
      all.set(one.name, { ...one, requires: new Set([...one.requires, ...more]) });
  }
  return all;
}

const needsWay = new Set([
  ...['OS::Neutron::FloatingIP', 'OS::Neutron::FloatingIPAssociation'],
  ...['OS::Neutron::ExtraRoute', 'OS::Neutron::ExtraRouteSet'],
  'OS::Neutron::FloatingIPPortForward',
  'OS::Neutron::Firewall',
  'OS::Neutron::VPNService',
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
  if (networks.length === 0) return [];
  const named = new ValueSet(networks.filter((one) => one !== undefined));
  return subnets.filter((subnet) => {
    const own = networkOf(subnet.properties);
    return own !== undefined && named.has(own);
  });
}

const networkOf = (properties: Value): Value | undefined =>
  isMap(properties)
    ? (at(properties, 'network') ?? at(properties, 'network_id') ?? at(properties, 'uuid'))
    : undefined;

const networksOf = (given: Value | undefined): (Value | undefined)[] =>
  isList(given) ? given.map(networkOf) : [];

/** The resource and all that need it, directly or through others. */
function dependents(users: ReadonlyMap<string, readonly string[]>, name: string): Set<string> {
  const found = new Set([name]);
  for (const one of found) {
    const next = users.get(one) ?? [];
    spend(1 + next.length / 4);
    for (const user of next) found.add(user);
  }
  return found;
}
