/** Evaluates PromQL. Each selector is read once, and every step is computed from that data. */
import type { Budget } from '#common';
import { invalid } from '../failures.ts';
import { costs } from '../work/costs.ts';
import { evaluateAggregation } from './aggregate.ts';
import { absence, evaluateCall, type Result, scalar, vector } from './calls.ts';
import { unique } from './functions.ts';
import { LabelSets } from './label-sets.ts';
import { evaluateBinary } from './match.ts';
import { mergeEqualSeries } from './merge.ts';
import type { Labels, Sample, Series } from './series.ts';
import type { Call, Matcher, Node, Selector, Subquery, TimeModifiers, Window } from './tree.ts';
import { keepsName, overTime, pointCostOf, type RangeSeries } from './windows.ts';

/** Returns the samples in (`fromMs`, `toMs`]. */
export type SelectSeries = (matchers: readonly Matcher[], span: Span) => Promise<readonly Series[]>;

export interface Steps {
  readonly startMs: number;
  readonly endMs: number;
  readonly stepMs: number;
}

export interface EvaluateOptions extends Steps {
  readonly find: SelectSeries;
  readonly lookbackMs: number;
  readonly budget: Budget;
}

const stepsMax = 11_000;
const usualStepMs = 60_000;
const pointBytes = 16;

export async function evaluateInstant(node: Node, options: EvaluateOptions): Promise<Result> {
  return (await loaded(node, options)).result(node, options.endMs);
}

export async function evaluateRange(
  node: Node,
  options: EvaluateOptions,
): Promise<readonly Series[]> {
  const { startMs, endMs, stepMs } = options;
  const count = Math.floor((endMs - startMs) / stepMs) + 1;
  if (!(count <= stepsMax))
    throw invalid(
      'exceeded maximum resolution of 11,000 points per timeseries. Try decreasing the query resolution (?step=XX)',
    );
  const evaluation = await loaded(node, options);
  const collected: Collected = new Map();
  for (let step = 0; step < count; step++) {
    const atMs = startMs + step * stepMs;
    const result = evaluation.result(node, atMs);
    if (typeof result === 'string')
      throw invalid(
        'invalid expression type "string" for range query, must be Scalar or instant Vector',
      );
    evaluation.collect(collected, result, atMs);
  }
  return [...collected.values()];
}

/** The raw samples, for a query that is only a range selector or subquery. */
export async function evaluateRangeVector(
  node: Window | Subquery,
  options: EvaluateOptions,
): Promise<readonly Series[]> {
  return (await loaded(node, options)).stretches(node, options.endMs);
}

async function loaded(node: Node, options: EvaluateOptions): Promise<Evaluation> {
  const evaluation = new Evaluation(options);
  await evaluation.load(node, { fromMs: options.startMs, toMs: options.endMs });
  return evaluation;
}

type Collected = Map<Labels, { labels: Labels; times: number[]; values: number[] }>;

interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

class Evaluation {
  private readonly options: EvaluateOptions;
  private readonly loaded = new Map<Selector, readonly Series[]>();
  private readonly budget: Budget;
  private readonly sets: LabelSets;

  constructor(options: EvaluateOptions) {
    this.options = options;
    this.budget = options.budget;
    this.sets = new LabelSets(options.budget);
  }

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
    const selected = await this.options.find(selector.matchers, { fromMs: fromMs - backMs, toMs });
    const equals = Map.groupBy(selected, ({ labels }) => this.sets.intern(labels));
    this.loaded.set(
      selector,
      [...equals].map(([labels, all]) => ({ ...mergeEqualSeries(all, this.budget), labels })),
    );
  }

  private moved(shift: TimeModifiers, { fromMs, toMs }: Span): Span {
    const [from, to] = [this.shifted(shift, fromMs), this.shifted(shift, toMs)];
    return { fromMs: Math.min(from, to), toMs: Math.max(from, to) };
  }

  private shifted({ offsetMs, atMs }: TimeModifiers, timeMs: number): number {
    const { startMs, endMs } = this.options;
    const base = atMs === 'start' ? startMs : atMs === 'end' ? endMs : (atMs ?? timeMs);
    return base - offsetMs;
  }

  result(node: Node, atMs: number): Result {
    const result = this.at(node, atMs);
    if (typeof result !== 'object') return result;
    this.budget.charge(result.length);
    return unique(result, 'the operation');
  }

  /** Returns the bytes that it has charged. */
  collect(collected: Collected, result: Result, atMs: number): number {
    const samples =
      typeof result === 'number' ? [{ labels: this.sets.none, value: result }] : vector(result);
    this.budget.charge(samples.length * costs.sample, samples.length * pointBytes);
    for (const { labels, value } of samples) {
      let series = collected.get(labels);
      if (series === undefined) {
        this.budget.charge(costs.groupedSample);
        series = { labels, times: [], values: [] };
        collected.set(labels, series);
      }
      series.times.push(atMs);
      series.values.push(value);
    }
    return samples.length * pointBytes;
  }

  /** Charges for each node's output, which is never larger than its operands. */
  private at(node: Node, atMs: number): Result {
    const result = this.computed(node, atMs);
    this.budget.charge((1 + (typeof result === 'object' ? result.length : 0)) * costs.sample);
    return result;
  }

  private computed(node: Node, atMs: number): Result {
    const { sets } = this;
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
        return vector(value).map((one) => ({
          labels: sets.nameless(one.labels),
          value: -one.value,
        }));
      }
      case 'binary':
        return evaluateBinary(node, this.side(node.left, atMs), this.side(node.right, atMs), sets);
      case 'aggregate': {
        const { parameter: args, op } = node;
        const parameter = args === undefined ? undefined : this.at(args, atMs);
        if (typeof parameter === 'object') throw invalid(`expected type scalar in ${op}`);
        return evaluateAggregation(node, vector(this.at(node.of, atMs)), parameter, sets);
      }
      case 'call': {
        const range = node.of.find((one) => one.kind === 'window' || one.kind === 'subquery');
        if (range !== undefined) return this.over(node, range, atMs);
        return evaluateCall(
          node.of.map((one) => this.at(one, atMs)),
          { node, atMs, sets },
        );
      }
    }
  }

  private side(node: Node, atMs: number): number | readonly Sample[] {
    const value = this.at(node, atMs);
    return typeof value === 'number' ? value : vector(value);
  }

  private present(selector: Selector, atMs: number): readonly Sample[] {
    const toMs = this.shifted(selector, atMs);
    const fromMs = toMs - this.options.lookbackMs;
    const all = this.loaded.get(selector) ?? [];
    this.budget.charge(all.length * costs.sample);
    const samples: Sample[] = [];
    for (const { labels, times, values, staleTimes = [] } of all) {
      const at = lastAt(times, toMs);
      const timeMs = at < 0 ? undefined : times[at];
      if (timeMs === undefined || timeMs <= fromMs) continue;
      const stale = lastAt(staleTimes, toMs);
      if (stale >= 0 && (staleTimes[stale] ?? fromMs) > timeMs) continue;
      samples.push({ labels, value: values[at] ?? Number.NaN, timeMs });
    }
    return samples;
  }

  stretches(node: Window | Subquery, atMs: number): readonly RangeSeries[] {
    const ranges: RangeSeries[] = [];
    this.eachStretch(node, atMs, (stretch) => {
      this.budget.charge(0, stretch.times.length * pointBytes);
      ranges.push(stretch);
    });
    return ranges;
  }

  private eachStretch(
    node: Window | Subquery,
    nowMs: number,
    take: (one: RangeSeries) => void,
  ): void {
    const toMs = this.shifted(node.kind === 'window' ? node.of : node, nowMs);
    const fromMs = toMs - node.rangeMs;
    const { all = [], bytes = 0 } =
      node.kind === 'window' ? { all: this.loaded.get(node.of) } : this.steps(node, fromMs, toMs);
    for (const { labels, times, values } of all) {
      const from = lastAt(times, fromMs) + 1;
      const to = lastAt(times, toMs) + 1;
      this.budget.charge(costs.groupedSample + Math.max(0, to - from) / 8);
      if (from < to)
        take({
          labels,
          times: times.slice(from, to),
          values: values.slice(from, to),
          fromMs,
          toMs,
          nowMs,
        });
    }
    this.budget.release(bytes);
  }

  /** Subquery steps are aligned to multiples of the step. */
  private steps(node: Subquery, fromMs: number, toMs: number) {
    const stepMs = node.stepMs ?? (this.options.stepMs > 0 ? this.options.stepMs : usualStepMs);
    const collected: Collected = new Map();
    const firstMs = (Math.floor(fromMs / stepMs) + 1) * stepMs;
    // Charged in advance, so that an excessive number of steps fails at once.
    if (firstMs <= toMs) this.budget.charge(((toMs - firstMs) / stepMs) * costs.sample);
    let bytes = 0;
    for (let at = firstMs; at <= toMs; at += stepMs)
      bytes += this.collect(collected, this.at(node.of, at), at);
    return { all: [...collected.values()], bytes };
  }

  private over(call: Call, range: Window | Subquery, atMs: number): Result {
    const { name, of } = call;
    if (name === 'absent_over_time') {
      let isAbsent = true;
      this.eachStretch(range, atMs, () => {
        isAbsent = false;
      });
      return isAbsent ? absence(call, this.sets) : [];
    }
    const compute = Object.hasOwn(overTime, name) ? overTime[name] : undefined;
    if (compute === undefined)
      throw invalid(
        `The PromQL function ${name} does not accept a range vector. Pass an instant vector`,
      );
    const other = of.find((one) => one !== range);
    const parameter = other === undefined ? Number.NaN : scalar(name, this.at(other, atMs));
    const [pointCost, isNamed] = [pointCostOf(name), keepsName.has(name)];
    const samples: Sample[] = [];
    this.eachStretch(range, atMs, (stretch) => {
      this.budget.charge(stretch.values.length * pointCost);
      const value = compute(stretch, parameter);
      const labels = isNamed ? stretch.labels : this.sets.nameless(stretch.labels);
      if (value !== undefined) samples.push({ labels, value });
    });
    return samples;
  }
}

/** The index of the last time at or before `atMs`; -1 if there is none. */
function lastAt(times: readonly number[], atMs: number): number {
  let low = 0;
  let high = times.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((times[middle] ?? 0) <= atMs) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
