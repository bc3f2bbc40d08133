/** Computes a query: what its selectors name is read once, then each step is computed from that. */
import { invalid } from '../failures.ts';
import { aggregated } from './aggregate.ts';
import { each, histogramQuantile, labelJoin, labelReplace, ofTime, unique } from './functions.ts';
import { operated } from './match.ts';
import type { Pace } from './pace.ts';
import { keyOf, type Labels, nameless, type Sample, type Series } from './series.ts';
import type { Call, Matcher, Node, Selector, Shift, Subquery, Window } from './tree.ts';
import { keepsName, overTime, type Stretch } from './windows.ts';

/** What there is of these series, behind `fromMs` and up to `toMs`. */
export type Find = (
  matchers: readonly Matcher[],
  span: { readonly fromMs: number; readonly toMs: number },
) => Promise<readonly Series[]>;

export interface Steps {
  readonly startMs: number;
  readonly endMs: number;
  readonly stepMs: number;
}

export interface EvaluateOptions extends Steps {
  readonly find: Find;
  /** How long a value lasts when no newer one comes. */
  readonly lookbackMs: number;
  /** Values that are looked at, over all steps. */
  readonly workMax: number;
  readonly pace: Pace;
}

export type Result = number | string | readonly Sample[];

const stepsMax = 11_000;
const usualStepMs = 60_000;

export function stepsOf({ startMs, endMs, stepMs }: Steps): readonly number[] {
  const count = stepMs <= 0 ? 1 : Math.floor((endMs - startMs) / stepMs) + 1;
  if (count > stepsMax)
    throw invalid(
      'exceeded maximum resolution of 11,000 points per timeseries. Try decreasing the query resolution (?step=XX)',
    );
  return Array.from({ length: count }, (_, at) => startMs + at * stepMs);
}

/** One result for each step. */
export async function evaluate(node: Node, options: EvaluateOptions): Promise<readonly Result[]> {
  const steps = stepsOf(options);
  const evaluation = new Evaluation(options);
  await evaluation.load(node, { fromMs: options.startMs, toMs: options.endMs });
  const results: Result[] = [];
  for (const atMs of steps) {
    const result = await evaluation.step(node, atMs);
    results.push(typeof result === 'object' ? unique(result, 'the operation') : result);
  }
  return results;
}

/** The values themselves, where a query asks for a range and nothing else. */
export async function stretchesOf(
  node: Window | Subquery,
  options: EvaluateOptions,
): Promise<readonly Series[]> {
  const evaluation = new Evaluation(options);
  await evaluation.load(node, { fromMs: options.startMs, toMs: options.endMs });
  return await evaluation.stretches(node, options.endMs);
}

interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

class Evaluation {
  private readonly options: EvaluateOptions;
  private readonly loaded = new Map<Selector, readonly Series[]>();
  /** The calls over ranges within an expression, innermost first. */
  private readonly ranged = new Map<Node, readonly Call[]>();
  /** What they came to at the step that is being computed. */
  private readonly ready = new Map<Node, Result>();
  private work = 0;

  constructor(options: EvaluateOptions) {
    this.options = options;
  }

  /** For all that is asked of the expression within the span. */
  async load(node: Node, span: Span): Promise<void> {
    switch (node.kind) {
      case 'selector':
        return await this.read(node, span, this.options.lookbackMs);
      case 'window':
        return await this.read(node.of, span, node.rangeMs);
      case 'subquery': {
        const { fromMs, toMs } = this.moved(node, span);
        return await this.load(node.of, { fromMs: fromMs - node.rangeMs, toMs });
      }
      case 'call':
        for (const one of node.of) await this.load(one, span);
        return;
      case 'aggregate':
        if (node.parameter !== undefined) await this.load(node.parameter, span);
        return await this.load(node.of, span);
      case 'binary':
        await this.load(node.left, span);
        return await this.load(node.right, span);
      case 'minus':
        return await this.load(node.of, span);
      default:
        return;
    }
  }

  private async read(selector: Selector, span: Span, backMs: number): Promise<void> {
    const { fromMs, toMs } = this.moved(selector, span);
    const found = await this.options.find(selector.matchers, { fromMs: fromMs - backMs, toMs });
    this.loaded.set(selector, found);
  }

  private moved(shift: Shift, { fromMs, toMs }: Span): Span {
    const [from, to] = [this.shifted(shift, fromMs), this.shifted(shift, toMs)];
    return { fromMs: Math.min(from, to), toMs: Math.max(from, to) };
  }

  private shifted({ offsetMs, atMs }: Shift, timeMs: number): number {
    const { startMs, endMs } = this.options;
    const base = atMs === 'start' ? startMs : atMs === 'end' ? endMs : (atMs ?? timeMs);
    return base - offsetMs;
  }

  /** Ranges first, with pauses, since they may be long; all the rest of a step is short. */
  async step(node: Node, atMs: number): Promise<Result> {
    const calls = this.ranged.get(node) ?? rangedIn(node);
    this.ranged.set(node, calls);
    for (const call of calls) this.ready.set(call, await this.over(call, atMs));
    const result = this.at(node, atMs);
    const { pace } = this.options;
    if (pace.isDue(typeof result === 'object' ? result.length + 1 : 1)) await pace.rest();
    return result;
  }

  private at(node: Node, atMs: number): Result {
    switch (node.kind) {
      case 'number':
      case 'text':
        return node.value;
      case 'selector':
        return this.present(node, atMs);
      case 'window':
      case 'subquery':
        throw invalid(
          'invalid expression type "range vector" for range query, must be Scalar or instant Vector',
        );
      case 'minus': {
        const value = this.at(node.of, atMs);
        if (typeof value === 'number') return -value;
        return vector(value).map((one) => ({ labels: nameless(one.labels), value: -one.value }));
      }
      case 'binary':
        return operated(node, this.side(node.left, atMs), this.side(node.right, atMs));
      case 'aggregate': {
        const { parameter: given, op, grouping } = node;
        const parameter = given === undefined ? undefined : this.at(given, atMs);
        if (typeof parameter === 'object') throw invalid(`expected type scalar in ${op}`);
        return aggregated(op, vector(this.at(node.of, atMs)), grouping, parameter);
      }
      case 'call':
        return this.ready.get(node) ?? this.call(node, atMs);
    }
  }

  private side(node: Node, atMs: number): number | readonly Sample[] {
    const value = this.at(node, atMs);
    return typeof value === 'number' ? value : vector(value);
  }

  private present(selector: Selector, atMs: number): readonly Sample[] {
    const toMs = this.shifted(selector, atMs);
    const fromMs = toMs - this.options.lookbackMs;
    return (this.loaded.get(selector) ?? []).flatMap(
      ({ labels, times, values, staleTimes = [] }) => {
        const at = lastAt(times, toMs);
        const timeMs = times[at];
        this.count(1);
        if (timeMs === undefined || timeMs <= fromMs) return [];
        if ((staleTimes[lastAt(staleTimes, toMs)] ?? fromMs) > timeMs) return [];
        return [{ labels, value: values[at] ?? Number.NaN, timeMs }];
      },
    );
  }

  async stretches(node: Window | Subquery, atMs: number): Promise<readonly Stretch[]> {
    const toMs = this.shifted(node.kind === 'window' ? node.of : node, atMs);
    const fromMs = toMs - node.rangeMs;
    const all =
      node.kind === 'window' ? this.loaded.get(node.of) : await this.steps(node, fromMs, toMs);
    const found: Stretch[] = [];
    for (const { labels, times, values } of all ?? []) {
      const [from, to] = [lastAt(times, fromMs) + 1, lastAt(times, toMs) + 1];
      this.count(to - from + 1);
      if (this.options.pace.isDue(to - from + 1)) await this.options.pace.rest();
      if (from >= to) continue;
      const within = { times: times.slice(from, to), values: values.slice(from, to) };
      found.push({ labels, ...within, fromMs, toMs, nowMs: atMs });
    }
    return found;
  }

  /** A subquery's steps stand at multiples of their length. */
  private async steps(node: Subquery, fromMs: number, toMs: number): Promise<readonly Series[]> {
    const stepMs = node.stepMs ?? (this.options.stepMs > 0 ? this.options.stepMs : usualStepMs);
    const found = new Map<string, { labels: Labels; times: number[]; values: number[] }>();
    for (let at = (Math.floor(fromMs / stepMs) + 1) * stepMs; at <= toMs; at += stepMs) {
      const value = await this.step(node.of, at);
      const samples = typeof value === 'number' ? [{ labels: {}, value }] : vector(value);
      this.count(samples.length + 1);
      for (const sample of samples) {
        const key = keyOf(sample.labels);
        const series = found.get(key) ?? { labels: sample.labels, times: [], values: [] };
        found.set(key, series);
        series.times.push(at);
        series.values.push(sample.value);
      }
    }
    return [...found.values()];
  }

  private count(values: number): void {
    this.work += values;
    if (this.work > this.options.workMax)
      throw invalid(
        'query processing would load too many samples: ask for a shorter time or fewer series',
      );
  }

  private call({ name, of }: Call, atMs: number): Result {
    const given = of.map((one) => this.at(one, atMs));
    const [first] = given;
    const perValue = Object.hasOwn(each, name) ? each[name] : undefined;
    if (perValue !== undefined) {
      const parameters = given.slice(1).map((one) => scalar(name, one));
      const [min = 0, max = 0] = parameters;
      if (name === 'clamp' && min > max) return [];
      return vector(first).map(({ labels, value }) => ({
        ...{ labels: nameless(labels), value: perValue(value, ...parameters) },
      }));
    }
    const read = Object.hasOwn(ofTime, name) ? ofTime[name] : undefined;
    if (read !== undefined) {
      const samples = first === undefined ? [{ labels: {}, value: atMs / 1_000 }] : vector(first);
      return samples.map(({ labels, value }) => ({ labels: nameless(labels), value: read(value) }));
    }
    const whole = Object.hasOwn(wholes, name) ? wholes[name] : undefined;
    if (whole === undefined) throw invalid(`The function ${name} is not there yet`);
    return whole(given, atMs, of);
  }

  private async over({ name, of }: Call, atMs: number): Promise<Result> {
    const range = rangeOf(of);
    if (range === undefined) return [];
    const stretches = await this.stretches(range, atMs);
    if (name === 'absent_over_time')
      return stretches.length > 0 ? [] : [{ labels: namedBy(range), value: 1 }];
    const compute = Object.hasOwn(overTime, name) ? overTime[name] : undefined;
    if (compute === undefined) throw invalid(`The function ${name} takes no range`);
    const other = of.find((one) => one !== range);
    const parameter = other === undefined ? Number.NaN : scalar(name, this.at(other, atMs));
    const samples: Sample[] = [];
    for (const stretch of stretches) {
      const value = compute(stretch, parameter);
      const labels = keepsName.has(name) ? stretch.labels : nameless(stretch.labels);
      if (value !== undefined) samples.push({ labels, value });
      if (this.options.pace.isDue(stretch.values.length)) await this.options.pace.rest();
    }
    return samples;
  }
}

const rangeOf = (of: readonly Node[]) =>
  of.find((one) => one.kind === 'window' || one.kind === 'subquery');

/** Those within a subquery belong to its own steps. */
function rangedIn(node: Node): readonly Call[] {
  switch (node.kind) {
    case 'call': {
      const inner = node.of.flatMap(rangedIn);
      return rangeOf(node.of) === undefined ? inner : [...inner, node];
    }
    case 'minus':
      return rangedIn(node.of);
    case 'binary':
      return [...rangedIn(node.left), ...rangedIn(node.right)];
    case 'aggregate':
      return [...rangedIn(node.of), ...(node.parameter ? rangedIn(node.parameter) : [])];
    default:
      return [];
  }
}

/** The newest not behind `atMs`; -1 when all are. */
function lastAt(times: readonly number[], atMs: number): number {
  let [low, high] = [0, times.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((times[middle] ?? 0) <= atMs) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

function vector(value: Result | undefined): readonly Sample[] {
  if (typeof value === 'object') return value;
  throw invalid(
    `expected type instant vector, got ${typeof value === 'number' ? 'scalar' : 'string'}`,
  );
}

function scalar(name: string, value: Result | undefined): number {
  if (typeof value === 'number') return value;
  throw invalid(`expected type scalar in call to function "${name}"`);
}

/** The labels that a selector wants to be just so. */
function namedBy(node: Node | undefined): Labels {
  const selector = node?.kind === 'window' ? node.of : node;
  if (selector?.kind !== 'selector') return {};
  const plain = selector.matchers.filter(({ name }) => name !== '__name__');
  const sure = plain.filter(
    ({ name, op }) => op === '=' && plain.filter((other) => other.name === name).length === 1,
  );
  return Object.fromEntries(sure.map(({ name, value }) => [name, value]));
}

type Whole = (given: readonly Result[], atMs: number, of: readonly Node[]) => Result;

const texts = (given: readonly Result[]): readonly string[] => given.map(String);
const sorted = (samples: readonly Sample[], sign: number) =>
  samples.toSorted((a, b) => {
    if (Number.isNaN(a.value)) return 1;
    return Number.isNaN(b.value) ? -1 : sign * (a.value - b.value);
  });

const wholes: Readonly<Record<string, Whole>> = {
  time: (_, atMs) => atMs / 1_000,
  pi: () => Math.PI,
  vector: ([value]) => [{ labels: {}, value: scalar('vector', value) }],
  scalar: ([value]) => {
    const [only, ...more] = vector(value);
    return only === undefined || more.length > 0 ? Number.NaN : only.value;
  },
  timestamp: ([value], atMs) =>
    vector(value).map(({ labels, timeMs }) => ({
      ...{ labels: nameless(labels), value: (timeMs ?? atMs) / 1_000 },
    })),
  absent: ([value], _, [node]) =>
    vector(value).length > 0 ? [] : [{ labels: namedBy(node), value: 1 }],
  sort: ([value]) => sorted(vector(value), 1),
  sort_desc: ([value]) => sorted(vector(value), -1),
  label_replace: ([value, ...rest]) => labelReplace(vector(value), texts(rest)),
  label_join: ([value, ...rest]) => labelJoin(vector(value), texts(rest)),
  histogram_quantile: ([share, value]) =>
    histogramQuantile(scalar('histogram_quantile', share), vector(value)),
};
