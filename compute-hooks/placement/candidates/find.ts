/** Finds allocation candidates by combining one choice per request group, tree by tree. */
import type { Allocations, Amounts } from '../../allocations.ts';
import { capacityIn } from '../../hosts/inventories.ts';
import type { Provider, ProviderSnapshot } from '../snapshot.ts';
import { type Choice, choicesOf, combinations } from './choices.ts';
import { type CandidateRequest, matches } from './request.ts';

export interface Candidate {
  /** The anchor tree, even if some resources come from sharing providers. */
  readonly rootId: string;
  readonly takings: Allocations;
  /** Group suffix → the providers that satisfy it. */
  readonly mappings: Readonly<Record<string, readonly string[]>>;
}

/** Bounds a search, because trees with many equal providers grow combinatorially. */
const combinationsMax = 20_000;

export function findCandidates(snapshot: ProviderSnapshot, query: CandidateRequest): Candidate[] {
  const byKey = new Map<string, Candidate>();
  let left = combinationsMax;
  const choices = query.groups.map((group) => choicesOf(snapshot, group));
  for (const root of snapshot.providers.values()) {
    if (root.parentId !== null || !matches(root.traits, query.rootTraits)) continue;
    const lists = choices.map((of) => [...bounded(of(root.id), combinationsMax)]);
    for (const chosen of combinations(lists)) {
      if (left-- === 0) return [...byKey.values()];
      if (!isAllowed(snapshot, query, chosen)) continue;
      const candidate = joined(root.id, query, chosen);
      if (!fitsTogether(snapshot, candidate.takings)) continue;
      // A provider shared with several trees would otherwise yield duplicate candidates.
      const key = keyOf(candidate);
      if (!byKey.has(key)) byKey.set(key, candidate);
      if (byKey.size >= query.limit) return [...byKey.values()];
    }
  }
  return [...byKey.values()];
}

function* bounded<T>(all: Iterable<T>, max: number): Iterable<T> {
  let count = 0;
  for (const one of all) {
    if (count++ === max) return;
    yield one;
  }
}

function keyOf({ takings, mappings }: Candidate): string {
  const taken = Object.entries(takings).flatMap(([id, amounts]) =>
    Object.entries(amounts).map(([name, amount]) => `${id} ${name} ${amount}`),
  );
  const from = Object.entries(mappings).flatMap(([name, ids]) => ids.map((id) => `${name}:${id}`));
  return [...taken.sort(), ...from.sort()].join('\n');
}

function isAllowed(
  snapshot: ProviderSnapshot,
  query: CandidateRequest,
  chosen: readonly Choice[],
): boolean {
  const providers = chosen.map((choice) => new Set(choice.map(({ provider }) => provider)));
  const named = providers.filter((_, at) => query.groups[at]?.name !== '');
  if (query.isolate && new Set(named.flatMap((one) => [...one])).size < named.length) return false;
  if (!query.nested) {
    const all = new Set(providers.flatMap((one) => [...one]));
    if (new Set([...all].map(({ rootId }) => rootId)).size < all.size) return false;
  }
  return query.sameSubtrees.every((names) => {
    const inIt = providers.filter((_, at) => names.includes(query.groups[at]?.name ?? ''));
    return areBelowOne(snapshot, [...new Set(inIt.flatMap((one) => [...one]))]);
  });
}

function areBelowOne({ providers }: ProviderSnapshot, all: readonly Provider[]): boolean {
  const above = all.map((provider) => {
    const line = new Set<string>();
    for (let one: Provider | undefined = provider; one !== undefined;) {
      line.add(one.id);
      one = providers.get(one.parentId ?? '');
    }
    return line;
  });
  return all.some(({ id }) => above.every((line) => line.has(id)));
}

function joined(
  rootId: string,
  { groups }: CandidateRequest,
  chosen: readonly Choice[],
): Candidate {
  const takings: Record<string, Record<string, number>> = {};
  const mappings: Record<string, string[]> = {};
  for (const [at, choice] of chosen.entries()) {
    mappings[groups[at]?.name ?? ''] = [...new Set(choice.map(({ provider }) => provider.id))];
    for (const { provider, resource } of choice) {
      if (resource === undefined) continue;
      const amounts = takings[provider.id] ?? {};
      takings[provider.id] = {
        ...amounts,
        [resource.name]: (amounts[resource.name] ?? 0) + resource.amount,
      };
    }
  }
  return { rootId, takings, mappings };
}

/** Groups that fit separately may together exceed a provider's capacity. */
function fitsTogether({ providers }: ProviderSnapshot, takings: Allocations): boolean {
  const fits = (provider: Provider | undefined, amounts: Amounts) =>
    Object.entries(amounts).every(([name, amount]) => {
      const inventory = provider?.inventories[name];
      if (inventory === undefined || amount > inventory.max_unit) return false;
      return (provider?.used[name] ?? 0) + amount <= capacityIn(inventory);
    });
  return Object.entries(takings).every(([id, amounts]) => fits(providers.get(id), amounts));
}
