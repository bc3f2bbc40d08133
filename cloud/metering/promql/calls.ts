/** Calls of PromQL functions that take no range vector. */
import { invalid } from '../failures.ts';
import { costs } from '../work/costs.ts';
import { dateFunctions, elementwiseFunctions, histogramQuantile, unique } from './functions.ts';
import type { LabelSets } from './label-sets.ts';
import { labelJoin, labelReplace } from './relabel.ts';
import { type Labels, nameLabel, type Sample } from './series.ts';
import type { Call, Node } from './tree.ts';

export type Result = number | string | readonly Sample[];

export interface FunctionCallContext {
  readonly node: Call;
  readonly atMs: number;
  readonly sets: LabelSets;
}

export function evaluateCall(args: readonly Result[], calling: FunctionCallContext): Result {
  const { node, atMs, sets } = calling;
  const { name } = node;
  const [first] = args;
  const perValue = Object.hasOwn(elementwiseFunctions, name)
    ? elementwiseFunctions[name]
    : undefined;
  if (perValue !== undefined) {
    const parameters = args.slice(1).map((one) => scalar(name, one));
    const [min = 0, max = 0] = parameters;
    if (name === 'clamp' && min > max) return [];
    return vector(first).map(({ labels, value }) => ({
      labels: sets.nameless(labels),
      value: perValue(value, ...parameters),
    }));
  }
  const read = Object.hasOwn(dateFunctions, name) ? dateFunctions[name] : undefined;
  if (read !== undefined) {
    const samples =
      first === undefined ? [{ labels: sets.none, value: atMs / 1_000 }] : vector(first);
    sets.budget.charge(samples.length * costs.groupedSample);
    return samples.map(({ labels, value }) => ({
      labels: sets.nameless(labels),
      value: read(value),
    }));
  }
  const whole = Object.hasOwn(wholes, name) ? wholes[name] : undefined;
  if (whole === undefined)
    throw invalid(`The PromQL function ${name} is not implemented. Rewrite the query without it`);
  return whole(args, calling);
}

export function vector(value: Result | undefined): readonly Sample[] {
  if (typeof value === 'object') return value;
  throw invalid(
    `expected type instant vector, got ${typeof value === 'number' ? 'scalar' : 'string'}`,
  );
}

export function scalar(name: string, value: Result | undefined): number {
  if (typeof value === 'number') return value;
  throw invalid(`expected type scalar in call to function "${name}"`);
}

export function absence(call: Call, sets: LabelSets): readonly Sample[] {
  const relabel = sets.relabel(call, 0, () => () => namedBy(call.of[0]));
  return [{ labels: relabel(sets.none), value: 1 }];
}

function namedBy(node: Node | undefined): Labels {
  const selector = node?.kind === 'window' ? node.of : node;
  if (selector?.kind !== 'selector') return {};
  const byName = Map.groupBy(selector.matchers, ({ name }) => name);
  return Object.fromEntries(
    [...byName].flatMap(([name, [only, other]]) =>
      name !== nameLabel && only?.op === '=' && other === undefined ? [[name, only.value]] : [],
    ),
  );
}

type Whole = (args: readonly Result[], calling: FunctionCallContext) => Result;

const sorting =
  (sign: number): Whole =>
  ([value], { sets }) => {
    const samples = vector(value);
    sets.budget.charge(samples.length * costs.groupedSample);
    return samples.toSorted((a, b) => {
      if (Number.isNaN(a.value)) return 1;
      return Number.isNaN(b.value) ? -1 : sign * (a.value - b.value);
    });
  };

const relabelling =
  (make: typeof labelJoin): Whole =>
  ([value, ...rest], { node, sets }) => {
    // Strings are literals, and so the same at every step.
    const relabel = sets.relabel(node, 0, () => make(rest.map(String), sets.budget));
    const samples = vector(value);
    sets.budget.charge(samples.length * costs.sample);
    return unique(
      samples.map((sample) => ({ ...sample, labels: relabel(sample.labels) })),
      node.name,
    );
  };

const wholes: Readonly<Record<string, Whole>> = {
  time: (_, { atMs }) => atMs / 1_000,
  pi: () => Math.PI,
  vector: ([value], { sets }) => [{ labels: sets.none, value: scalar('vector', value) }],
  scalar: ([value]) => {
    const [only, other] = vector(value);
    return only === undefined || other !== undefined ? Number.NaN : only.value;
  },
  timestamp: ([value], { atMs, sets }) =>
    vector(value).map(({ labels, timeMs }) => ({
      labels: sets.nameless(labels),
      value: (timeMs ?? atMs) / 1_000,
    })),
  absent: ([value], { node, sets }) => (vector(value).length > 0 ? [] : absence(node, sets)),
  sort: sorting(1),
  sort_desc: sorting(-1),
  label_replace: relabelling(labelReplace),
  label_join: relabelling(labelJoin),
  histogram_quantile: ([share, value], { sets }) =>
    histogramQuantile(scalar('histogram_quantile', share), vector(value), sets),
};
