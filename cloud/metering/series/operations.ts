/** Parses Gnocchi's operations, such as `(* 2 (aggregate mean (metric ID mean)))`, into a tree. */
import { invalidInput, structuredFailure } from '../failures.ts';
import { methods } from './aggregate.ts';
import { timespanOf } from './times.ts';

export type MetricRef = readonly [name: string, method: string];

export type Node =
  | { readonly kind: 'number'; readonly value: number }
  | { readonly kind: 'metric'; readonly refs: readonly MetricRef[] }
  | { readonly kind: 'call'; readonly name: string; readonly of: readonly Node[] }
  | { readonly kind: 'aggregate'; readonly method: string; readonly of: Node }
  | {
      readonly kind: 'rolling';
      readonly method: string;
      readonly window: number;
      readonly of: Node;
    }
  | {
      readonly kind: 'resample';
      readonly method: string;
      readonly spanUs: number;
      readonly of: Node;
    };

const calls: ReadonlyMap<string, readonly number[]> = new Map<string, readonly number[]>([
  ...'= == eq < lt > gt <= ≤ le >= ≥ ge != ≠ ne % mod + add - sub * × mul / ÷ div ** ^ pow clip_min clip_max max'
    .split(' ')
    .map((name): [string, readonly number[]] => [name, [2]]),
  ['clip', [2, 3]],
  ...'abs absolute neg negative cos sin tan floor ceil rateofchange rateofchangesec'
    .split(' ')
    .map((name): [string, readonly number[]] => [name, [1]]),
]);

const acrossSeries = 'mean median std min max sum var count'.split(' ');
export const reaggregationMethods: ReadonlySet<string> = new Set([
  ...acrossSeries,
  ...acrossSeries.map((name) => `rate:${name}`),
]);

const nodesMax = 1_000;
const windowMax = 100_000;

export function parseOperations(input: unknown): Node {
  const tree = typeof input === 'string' ? listsOf(input) : input;
  let count = 0;
  const one = (value: unknown): Node => {
    if (++count > nodesMax) throw refused(`more than ${nodesMax} operations`);
    if (!Array.isArray(value)) return number(value);
    return operation(value, one);
  };
  const root = one(tree);
  if (root.kind === 'number') throw refused('operations must be a list');
  return root;
}

const refused = (why: string) => invalidInput(why, 'operations');

const unreadable = (why: string) =>
  structuredFailure('invalid', {
    cause: 'Invalid operations',
    reason: 'Fail to parse the operations string',
    detail: why,
  });

function number(value: unknown): Node {
  const parsed =
    typeof value === 'number' || typeof value === 'string' ? Number(value) : Number.NaN;
  if (value === '' || Number.isNaN(parsed))
    throw refused(`'${String(value).slice(0, 64)}' is not a number`);
  return { kind: 'number', value: parsed };
}

function operation(list: readonly unknown[], one: (value: unknown) => Node): Node {
  if (list.length === 0) throw refused('Operation must not be empty');
  const [head, ...operands] = list;
  const name = String(head);
  if (operands.length === 0) throw refused('Operation need at least one argument');
  if (name === 'metric') return { kind: 'metric', refs: refsOf(operands) };
  const sizes = calls.get(name);
  // `max` and the like are also methods of `aggregate`, which parses them itself.
  if (sizes !== undefined) {
    if (!sizes.includes(operands.length)) throw refused(`'${name}' operation invalid`);
    return { kind: 'call', name, of: operands.map(one) };
  }
  const method = String(operands[0]);
  const of = operands.at(-1);
  if (name === 'aggregate' && operands.length === 2 && reaggregationMethods.has(method))
    return { kind: 'aggregate', method, of: one(of) };
  if (name === 'rolling' && operands.length === 3 && reaggregationMethods.has(method)) {
    const window = Number(operands[1]);
    if (!Number.isInteger(window) || window < 1 || window > windowMax)
      throw refused('a rolling window must be a positive integer');
    return { kind: 'rolling', method, window, of: one(of) };
  }
  if (name === 'resample' && operands.length === 3 && methods.has(method)) {
    const spanUs = timespanOf(operands[1]);
    if (spanUs !== undefined && spanUs > 0)
      return { kind: 'resample', method, spanUs, of: one(of) };
  }
  throw refused(`'${name.slice(0, 64)}' operation invalid`);
}

/** `metric ID METHOD` or `metric [ID, METHOD] [ID, METHOD] …` */
function refsOf(operands: readonly unknown[]): MetricRef[] {
  const pairs = Array.isArray(operands[0]) ? operands : [operands];
  if (pairs.length > nodesMax) throw refused(`more than ${nodesMax} metrics`);
  return pairs.map((pair): MetricRef => {
    const [name, method, ...more] = Array.isArray(pair) ? (pair as unknown[]) : [];
    if (typeof name !== 'string' || typeof method !== 'string' || more.length > 0)
      throw refused('a metric reference needs a name and an aggregation method');
    return [name, method];
  });
}

const depthMax = 32;

function listsOf(text: string): unknown {
  const open: unknown[][] = [];
  let whole: unknown;
  for (const token of text.match(/[()]|[^\s()]+/g) ?? []) {
    if (whole !== undefined) throw unreadable('unexpected text after the closing parenthesis');
    if (token === '(') {
      if (open.length >= depthMax) throw unreadable('the expression is nested too deeply');
      open.push([]);
    } else if (token === ')') {
      const done = open.pop();
      if (done === undefined) throw unreadable('unmatched closing parenthesis');
      if (open.length === 0) whole = done;
      else open.at(-1)?.push(done);
    } else if (open.length === 0) throw unreadable('the expression must begin with a parenthesis');
    else open.at(-1)?.push(token.replace(/^(["'])(.*)\1$/, '$2'));
  }
  if (whole === undefined) throw unreadable('missing closing parenthesis');
  return whole;
}

export function refsIn(node: Node): MetricRef[] {
  const refs = new Map<string, MetricRef>();
  const visit = (one: Node): void => {
    if (one.kind === 'metric') for (const ref of one.refs) refs.set(ref.join('\0'), ref);
    else if (one.kind === 'call') one.of.forEach(visit);
    else if (one.kind !== 'number') visit(one.of);
  };
  visit(node);
  return [...refs.values()];
}
