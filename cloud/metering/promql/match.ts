/** Binary operators and vector matching. */
import { invalid } from '../failures.ts';
import { costs } from '../work/costs.ts';
import type { LabelSets } from './label-sets.ts';
import {
  keyOf,
  type Labels,
  nameLabel,
  only,
  type Sample,
  without,
  withoutMetricName,
} from './series.ts';
import type { Binary, VectorMatching } from './tree.ts';

type Compute = (a: number, b: number) => number;

const arithmetic: Readonly<Record<string, Compute>> = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => a / b,
  '%': (a, b) => a % b,
  '^': (a, b) => (a === 1 ? 1 : a ** b),
  atan2: Math.atan2,
};

const comparisons: Readonly<Record<string, (a: number, b: number) => boolean>> = {
  '==': (a, b) => a === b,
  '!=': (a, b) => a !== b,
  '<': (a, b) => a < b,
  '<=': (a, b) => a <= b,
  '>': (a, b) => a > b,
  '>=': (a, b) => a >= b,
};

const setOperators = new Set(['and', 'or', 'unless']);

type Side = number | readonly Sample[];

export function evaluateBinary(node: Binary, left: Side, right: Side, sets: LabelSets): Side {
  if (setOperators.has(node.op)) {
    if (typeof left === 'number' || typeof right === 'number')
      throw invalid(`set operator "${node.op}" not allowed in binary scalar expression`);
    return joined(node, left, right, sets);
  }
  if (typeof left === 'number' && typeof right === 'number') {
    const compare = comparisons[node.op];
    if (compare === undefined) return computed(node.op)(left, right);
    if (!node.bool) throw invalid('comparisons between scalars must use BOOL modifier');
    return Number(compare(left, right));
  }
  if (typeof left !== 'number' && typeof right !== 'number')
    return matched(node, left, right, sets);
  const operate = operatorOf(node);
  const isFilter = keepsName(node);
  const results: Sample[] = [];
  for (const sample of (typeof left === 'number' ? right : left) as readonly Sample[]) {
    const value = operate(
      typeof left === 'number' ? left : sample.value,
      typeof right === 'number' ? right : sample.value,
    );
    if (value !== undefined)
      results.push(isFilter ? sample : { labels: sets.nameless(sample.labels), value });
  }
  return results;
}

function computed(op: string): Compute {
  const compute = arithmetic[op];
  if (compute === undefined)
    throw invalid(`The PromQL operator ${op} is not implemented. Rewrite the query without it`);
  return compute;
}

/** A comparison without `bool` only filters samples. */
const keepsName = (node: Binary): boolean => comparisons[node.op] !== undefined && !node.bool;

/** Undefined for a sample that a comparison drops. */
function operatorOf(node: Binary): (a: number, b: number) => number | undefined {
  const compare = comparisons[node.op];
  if (compare === undefined) return computed(node.op);
  return node.bool ? (a, b) => Number(compare(a, b)) : (a, b) => (compare(a, b) ? a : undefined);
}

function signatureOf(matching: VectorMatching, sets: LabelSets) {
  const { on, labels: names } = matching;
  return sets.relabel(
    matching,
    names.length,
    () => (labels) => (on ? only(labels, names) : without(labels, [...names, nameLabel])),
  );
}

function joined(node: Binary, left: readonly Sample[], right: readonly Sample[], sets: LabelSets) {
  sets.budget.charge((left.length + right.length) * costs.sample);
  const signature = signatureOf(node.matching, sets);
  const there = new Set((node.op === 'or' ? left : right).map(({ labels }) => signature(labels)));
  const isThere = ({ labels }: Sample) => there.has(signature(labels));
  if (node.op === 'or') return left.concat(right.filter((sample) => !isThere(sample)));
  return left.filter((sample) => isThere(sample) === (node.op === 'and'));
}

function matched(
  node: Binary,
  left: readonly Sample[],
  right: readonly Sample[],
  sets: LabelSets,
): readonly Sample[] {
  sets.budget.charge((left.length + right.length) * costs.sample + costs.groupedSample);
  const { matching } = node;
  const signature = signatureOf(matching, sets);
  const isSwapped = matching.many === 'right';
  const [many, one] = isSwapped ? [right, left] : [left, right];
  const byKey = new Map<Labels, Sample>();
  for (const sample of one) {
    const key = signature(sample.labels);
    if (byKey.has(key))
      throw invalid(
        `found duplicate series for the match group ${keyOf(key).slice(0, 1_000)} on the ${isSwapped ? 'left' : 'right'} hand-side of the operation: many-to-many matching not allowed: matching labels must be unique on one side`,
      );
    byKey.set(key, sample);
  }
  const seen = new Set<Labels>();
  const refuseTwice = (key: Labels) => {
    if (seen.has(key))
      throw invalid(
        'multiple matches for labels: many-to-one matching must be explicit (group_left/group_right)',
      );
    seen.add(key);
  };
  const operate = operatorOf(node);
  const labelsOf = resultLabels(node, sets);
  const results: Sample[] = [];
  for (const sample of many) {
    const key = signature(sample.labels);
    const other = byKey.get(key);
    if (other === undefined) continue;
    if (matching.many === undefined) refuseTwice(key);
    const value = isSwapped
      ? operate(other.value, sample.value)
      : operate(sample.value, other.value);
    if (value === undefined) continue;
    const labels = labelsOf(sample.labels, other.labels);
    if (matching.many !== undefined) refuseTwice(labels);
    results.push({ labels, value });
  }
  return results;
}

function resultLabels(node: Binary, sets: LabelSets): (own: Labels, other: Labels) => Labels {
  const { on, labels: names, many, included } = node.matching;
  const named = (labels: Labels) => (keepsName(node) ? labels : withoutMetricName(labels));
  if (many === undefined)
    return sets.relabel(
      node,
      names.length,
      () => (own) => (on ? only(named(own), names) : without(named(own), names)),
    );
  const retained = sets.relabel(
    node,
    included.length,
    () => (own) => without(named(own), included),
  );
  const taken = sets.relabel(
    included,
    included.length,
    () => (other) => named(only(other, included)),
  );
  return (own, other) => {
    const more = taken(other);
    return sets.relabel(more, 0, () => (labels) => ({ ...labels, ...more }))(retained(own));
  };
}
