/** Implicit dependencies: ports need their subnets, and floating IPs a path through a router. */

import type { ResourceDefinition } from '../template/definition.ts';
import { spend } from '../template/meter.ts';
import { at, isList, isMap } from '../template/value.ts';
import { ValueSet } from '../template/value-set.ts';
import type { Value } from '../template/value-types.ts';
import { dependentsOf } from './order.ts';

type Definitions = ReadonlyMap<string, ResourceDefinition>;

export function withImplicitDependencies(resources: Definitions): Definitions {
  const subnets = [...resources.values()].filter((one) => one.standsFor === 'OS::Neutron::Subnet');
  const interfaces = [...resources.values()].filter(
    (one) => one.standsFor === 'OS::Neutron::RouterInterface',
  );
  if (subnets.length === 0 && interfaces.length === 0) return resources;
  const all = new Map(resources);
  const users = dependentsOf(resources);
  for (const one of resources.values()) {
    const implied = [
      ...subnetsFor(one, subnets),
      ...(needsRouter.has(one.standsFor) ? interfaces : []),
    ];
    if (implied.length === 0) continue;
    // A dependency on one of these would create a cycle.
    const later = dependents(users, one.name);
    const more = implied.map(({ name }) => name).filter((name) => !later.has(name));
    spend(implied.length);
    for (const name of more) users.get(name)?.push(one.name);
    if (more.length > 0)
      all.set(one.name, { ...one, requires: new Set([...one.requires, ...more]) });
  }
  return all;
}

const needsRouter = new Set([
  ...['OS::Neutron::FloatingIP', 'OS::Neutron::FloatingIPAssociation'],
  ...['OS::Neutron::ExtraRoute', 'OS::Neutron::ExtraRouteSet'],
  'OS::Neutron::FloatingIPPortForward',
  'OS::Neutron::Firewall',
  'OS::Neutron::VPNService',
]);

/** An address may come from any subnet of the network, so all of them are required. */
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

const networksOf = (networks: Value | undefined): (Value | undefined)[] =>
  isList(networks) ? networks.map(networkOf) : [];

function dependents(users: ReadonlyMap<string, readonly string[]>, name: string): Set<string> {
  const reached = new Set([name]);
  for (const one of reached) {
    const next = users.get(one) ?? [];
    spend(1 + next.length / 4);
    for (const user of next) reached.add(user);
  }
  return reached;
}
