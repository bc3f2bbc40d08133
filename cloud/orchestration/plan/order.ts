/**
 * Dependency order. A resource is created or updated when its dependencies match the newest
 * revision. Obsolete resources are deleted last, dependents before their dependencies.
 */

export interface ResourceNode {
  readonly id: string;
  readonly name: string;
  /** False once another resource of the same name has replaced it. */
  readonly isCurrent: boolean;
  /** The revision that it has converged to, or is converging to. */
  readonly revision: number;
  readonly status: 'IN_PROGRESS' | 'COMPLETE' | 'FAILED';
  readonly action: string;
  readonly requires: readonly string[];
}

interface Dependencies {
  readonly requires: ReadonlySet<string>;
}

export type Definitions = ReadonlyMap<string, Dependencies>;

const isReady = (node: ResourceNode | undefined, revision: number): boolean =>
  node !== undefined && node.revision === revision && node.status === 'COMPLETE';

/** Cached, because it is needed once for each resource of a stack. */
const currents = new WeakMap<readonly ResourceNode[], ReadonlyMap<string, ResourceNode>>();

export function currentOf<T extends ResourceNode>(nodes: readonly T[]): ReadonlyMap<string, T> {
  const known = currents.getOrInsertComputed(
    nodes,
    () => new Map(nodes.filter((one) => one.isCurrent).map((one) => [one.name, one])),
  );
  return known as ReadonlyMap<string, T>;
}

export function dependentsOf(definitions: Definitions): Map<string, string[]> {
  const users = new Map([...definitions.keys()].map((name) => [name, [] as string[]]));
  for (const [name, { requires }] of definitions)
    for (const other of requires) users.get(other)?.push(name);
  return users;
}

/** Reverses the dependencies, so that dependents are suspended first. */
export const reversed = (definitions: Definitions): Definitions =>
  new Map(
    [...dependentsOf(definitions)].map(([name, users]) => [name, { requires: new Set(users) }]),
  );

/** Drops all dependencies, so that one failed check does not prevent the others. */
export const withoutDependencies = (definitions: Definitions): Definitions =>
  new Map([...definitions.keys()].map((name) => [name, { requires: new Set<string>() }]));

export function startable(
  definitions: Definitions,
  nodes: readonly ResourceNode[],
  revision: number,
): string[] {
  const current = currentOf(nodes);
  return [...definitions]
    .filter(([name, { requires }]) => {
      const own = current.get(name);
      if (own?.status === 'IN_PROGRESS' || own?.revision === revision) return false;
      return [...requires].every((other) => isReady(current.get(other), revision));
    })
    .map(([name]) => name);
}

export const isAllReady = (
  definitions: Definitions,
  nodes: readonly ResourceNode[],
  revision: number,
): boolean => {
  const current = currentOf(nodes);
  return definitions.keys().every((name) => isReady(current.get(name), revision));
};

export const obsoleteResources = <T extends ResourceNode>(
  definitions: Definitions,
  nodes: readonly T[],
): T[] => nodes.filter((one) => !one.isCurrent || !definitions.has(one.name));

/** The obsolete resources that can be deleted now. Dependents go first. */
export function removable<T extends ResourceNode>(obsolete: readonly T[], revision: number): T[] {
  // Includes resources in creation, but not those whose deletion began in this revision.
  const waits = ({ action, revision: own }: T) => !(action === 'DELETE' && own === revision);
  const free = unused(obsolete);
  // Two revisions may have reversed a dependency, leaving a cycle. Then all are tried.
  return (free.length > 0 ? free : obsolete).filter(waits);
}

export function unused<T extends ResourceNode>(all: readonly T[]): T[] {
  const used = new Set(all.flatMap((one) => one.requires.filter((name) => name !== one.name)));
  return all.filter((one) => !used.has(one.name));
}

export function startedDefinitions(
  definitions: Definitions,
  nodes: readonly ResourceNode[],
): Definitions {
  const current = currentOf(nodes);
  const exists = (name: string) => current.has(name);
  return new Map(
    [...definitions]
      .filter(([name]) => exists(name))
      .map(([name, { requires }]) => [name, { requires: new Set([...requires].filter(exists)) }]),
  );
}
