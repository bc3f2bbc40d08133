/** Finds the providers that can satisfy one request group, tree by tree. */
import { hasCapacity } from '../../hosts/inventories.ts';
import type { Provider, ProviderSnapshot } from '../snapshot.ts';
import { matches, type RequestGroup } from './request.ts';

export interface ProviderShare {
  readonly provider: Provider;
  /** Absent for a request group without resources. */
  readonly resource?: { readonly name: string; readonly amount: number };
}

export type Choice = readonly ProviderShare[];

const sharing = 'MISC_SHARES_VIA_AGGREGATE';

/** Root provider → the choices in its tree and its sharing providers, computed lazily. */
export type Choices = (rootId: string) => Iterable<Choice>;

export function choicesOf(snapshot: ProviderSnapshot, group: RequestGroup): Choices {
  const tree =
    group.inTree === undefined ? undefined : snapshot.providers.get(group.inTree)?.rootId;
  if (group.inTree !== undefined && tree === undefined) return () => [];
  const all = [...snapshot.providers.values()].filter(
    ({ rootId }) => tree === undefined || rootId === tree,
  );
  const sharedWith = sharingByRoot(snapshot, all);
  if (group.name === '')
    return (rootId) => fromTree(group, all, rootId, tree === undefined ? sharedWith(rootId) : []);
  const fitting = new Set(all.filter((provider) => fitsWhole(provider, group)));
  return (rootId) =>
    [...all.filter((one) => one.rootId === rootId), ...sharedWith(rootId)]
      .filter((provider) => fitting.has(provider))
      .map((provider) => wholeOf(provider, group));
}

/** Sharing providers serve every tree with which they have an aggregate in common. */
function sharingByRoot({ providers }: ProviderSnapshot, all: readonly Provider[]) {
  const sharers = all.filter(({ traits }) => traits.has(sharing));
  const served = sharers.map((sharer) => {
    const together = [...providers.values()].filter(({ aggregates }) =>
      [...aggregates].some((id) => sharer.aggregates.has(id)),
    );
    return [sharer, new Set(together.map(({ rootId }) => rootId))] as const;
  });
  return (rootId: string): Provider[] =>
    served
      .filter(([sharer, roots]) => sharer.rootId !== rootId && roots.has(rootId))
      .map(([sharer]) => sharer);
}

const gives = ({ inventories, used }: Provider, name: string, amount: number) =>
  hasCapacity(inventories[name], used[name] ?? 0, amount);

const fitsWhole = (provider: Provider, group: RequestGroup): boolean =>
  matches(provider.traits, group.traits) &&
  matches(provider.aggregates, group.aggregates) &&
  Object.entries(group.resources).every(([name, amount]) => gives(provider, name, amount));

function wholeOf(provider: Provider, { resources }: RequestGroup): Choice {
  const parts = Object.entries(resources).map(([name, amount]) => ({
    provider,
    resource: { name, amount },
  }));
  return parts.length === 0 ? [{ provider }] : parts;
}

/** Each class may come from any provider; their traits together must satisfy the group. */
function* fromTree(
  group: RequestGroup,
  all: readonly Provider[],
  rootId: string,
  sharers: readonly Provider[],
): Iterable<Choice> {
  const root = all.find(({ id }) => id === rootId);
  const inTree = [
    ...all.filter((one) => one.rootId === rootId && isMember(group, one, root)),
    ...sharers.filter((one) => isMember(group, one)),
  ];
  const lists = Object.entries(group.resources).map(([name, amount]) =>
    inTree
      .filter((provider) => gives(provider, name, amount))
      .map((provider) => ({ provider, resource: { name, amount } })),
  );
  for (const parts of combinations(lists)) {
    const traits = new Set(parts.flatMap(({ provider }) => [...provider.traits]));
    if (matches(traits, group.traits)) yield parts;
  }
}

/** A provider inherits its root's aggregates, unless it is a sharing provider. */
function isMember({ aggregates }: RequestGroup, provider: Provider, root = provider): boolean {
  const { all, none } = aggregates;
  const memberships = [provider.aggregates, root.aggregates];
  return (
    memberships.some((one) => matches(one, { all, none: [] })) &&
    memberships.every((one) => matches(one, { all: [], none }))
  );
}

export function* combinations<T>(lists: readonly (readonly T[])[]): Iterable<readonly T[]> {
  const [first, ...rest] = lists;
  if (first === undefined) {
    yield [];
    return;
  }
  if (lists.some((list) => list.length === 0)) return;
  for (const one of first) for (const others of combinations(rest)) yield [one, ...others];
}
