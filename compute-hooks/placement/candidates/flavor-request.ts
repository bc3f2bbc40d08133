/** Builds a candidate request from `resources:`, `trait:` and `group_policy` extra specs. */
import type { Amounts } from '../../allocations.ts';
import { type FlavorSpec, resourcesOf } from '../../guests/flavor-spec.ts';
import { type CandidateRequest, emptyFilter, type RequestGroup } from './request.ts';

const pattern = /^(resources|trait)([a-zA-Z0-9_-]{0,64}):([A-Z0-9_]{1,255})$/;

interface Requirement {
  readonly kind: string;
  readonly group: string;
  readonly name: string;
  readonly value: string;
}

function requirementsIn(specs: Readonly<Record<string, unknown>>): Requirement[] {
  return Object.entries(specs).flatMap(([key, value]) => {
    const [, kind = '', group = '', name = ''] = pattern.exec(key) ?? [];
    return kind === '' ? [] : [{ kind, group, name, value: String(value) }];
  });
}

/** Undefined if only the flavor's vCPUs, memory and disk are needed, which takes no search. */
export function flavorRequest(
  flavor: FlavorSpec,
  imageProperties: Readonly<Record<string, unknown>>,
): CandidateRequest | undefined {
  const ofImage = requirementsIn(imageProperties).filter(({ kind }) => kind === 'trait');
  const all = [...requirementsIn(flavor.specs), ...ofImage];
  if (all.length === 0) return undefined;
  const names = new Set(['', ...all.map(({ group }) => group)]);
  const groups = [...names].map((name) => groupOf(name, all, flavor));
  return {
    groups: groups.filter(({ resources }) => Object.keys(resources).length > 0),
    isolate: flavor.specs.group_policy === 'isolate',
    rootTraits: emptyFilter,
    sameSubtrees: [],
    nested: true,
    limit: 1000,
  };
}

function groupOf(name: string, all: readonly Requirement[], flavor: FlavorSpec): RequestGroup {
  const mine = all.filter(({ group }) => group === name);
  const traits = (value: string) =>
    mine
      .filter((entry) => entry.kind === 'trait' && entry.value === value)
      .map((entry) => entry.name);
  return {
    name,
    resources: {
      ...(name === '' ? withoutNamed(resourcesOf(flavor), all) : {}),
      ...amountsIn(mine),
    },
    traits: { all: traits('required').map((trait) => [trait]), none: traits('forbidden') },
    aggregates: emptyFilter,
    inTree: undefined,
  };
}

const ofResources = (all: readonly Requirement[]) => all.filter(({ kind }) => kind === 'resources');

/** An explicit amount of a class, even 0, overrides the flavor's size. */
function withoutNamed(sizes: Amounts, all: readonly Requirement[]): Amounts {
  const named = new Set(ofResources(all).map(({ name }) => name));
  return Object.fromEntries(Object.entries(sizes).filter(([name]) => !named.has(name)));
}

const amountsIn = (mine: readonly Requirement[]): Amounts =>
  Object.fromEntries(
    ofResources(mine)
      .map(({ name, value }) => [name, Number(value)] as const)
      .filter(([, amount]) => Number.isSafeInteger(amount) && amount > 0),
  );
