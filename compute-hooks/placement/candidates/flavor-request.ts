/**
 * What a flavor and an image ask of a host beyond processors, memory and disk: `resources:CUSTOM_GPU=1`, `trait:CUSTOM_SSD=required`,
 * and the same in named groups (`resources_A:`, `trait_A:`, `group_policy`).
 */
import type { Amounts } from '../../allocations.ts';
import { type FlavorFacts, resourcesOf } from '../../guests/flavor-facts.ts';
import { type CandidateRequest, type Group, noMarks } from './request.ts';

const pattern = /^(resources|trait)([a-zA-Z0-9_-]{0,64}):([A-Z0-9_]{1,255})$/;

interface Wish {
  readonly kind: string;
  readonly group: string;
  readonly name: string;
  readonly value: string;
}

function wishesIn(specs: Readonly<Record<string, unknown>>): Wish[] {
  return Object.entries(specs).flatMap(([key, value]) => {
    const [, kind = '', group = '', name = ''] = pattern.exec(key) ?? [];
    return kind === '' ? [] : [{ kind, group, name, value: String(value) }];
  });
}

/** Undefined when space for the flavor's own sizes is all that is asked for: that needs no search. */
export function flavorRequest(
  flavor: FlavorFacts,
  imageProperties: Readonly<Record<string, unknown>>,
): CandidateRequest | undefined {
  const ofImage = wishesIn(imageProperties).filter(({ kind }) => kind === 'trait');
  const all = [...wishesIn(flavor.specs), ...ofImage];
  if (all.length === 0) return undefined;
  const names = new Set(['', ...all.map(({ group }) => group)]);
  const groups = [...names].map((name) => groupOf(name, all, flavor));
  return {
    groups: groups.filter(({ resources }) => Object.keys(resources).length > 0),
    isolate: flavor.specs.group_policy === 'isolate',
    rootTraits: noMarks,
    sameSubtrees: [],
    nested: true,
    limit: 1000,
  };
}

function groupOf(name: string, all: readonly Wish[], flavor: FlavorFacts): Group {
  const mine = all.filter(({ group }) => group === name);
  const traits = (value: string) =>
    mine.filter((wish) => wish.kind === 'trait' && wish.value === value).map((wish) => wish.name);
  return {
    name,
    resources: {
      ...(name === '' ? withoutNamed(resourcesOf(flavor), all) : {}),
      ...amountsIn(mine),
    },
    traits: { all: traits('required').map((trait) => [trait]), none: traits('forbidden') },
    aggregates: noMarks,
    inTree: undefined,
  };
}

const ofResources = (all: readonly Wish[]) => all.filter(({ kind }) => kind === 'resources');

/** Whoever says how much of a class is wanted, be it nothing, says it instead of the flavor's size. */
function withoutNamed(sizes: Amounts, all: readonly Wish[]): Amounts {
  const said = new Set(ofResources(all).map(({ name }) => name));
  return Object.fromEntries(Object.entries(sizes).filter(([name]) => !said.has(name)));
}

const amountsIn = (mine: readonly Wish[]): Amounts =>
  Object.fromEntries(
    ofResources(mine)
      .map(({ name, value }) => [name, Number(value)] as const)
      .filter(([, amount]) => Number.isSafeInteger(amount) && amount > 0),
  );
