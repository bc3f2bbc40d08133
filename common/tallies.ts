/** Cheap counters and histograms for hot paths, converted to metrics at each scrape. */
import type { Counter, Histogram } from 'prom-client';
import type { Metrics } from './metrics.ts';

type Labels = Readonly<Record<string, string>>;

interface Value {
  readonly metricName?: string;
  readonly labels: Labels;
  readonly value: number;
}

export interface TallyOptions {
  readonly name: string;
  readonly help: string;
  readonly registry: Metrics;
}

/** One series of a counter or gauge. */
export interface CounterSeries {
  value: number;
}

export class Counts {
  private readonly lines = new Map<string, CounterSeries & { readonly labels: Labels }>();

  constructor({ registry, ...described }: TallyOptions & { readonly type: 'counter' | 'gauge' }) {
    register(registry, { ...described, values: () => [...this.lines.values()] });
  }

  /** Returns the same series for the same labels. */
  line(labels: Labels): CounterSeries {
    return lineOf(this.lines, labels, () => ({ labels, value: 0 }));
  }
}

/** One series of a histogram. */
export class HistogramSeries {
  readonly labels: Labels;
  private readonly bounds: readonly number[];
  private readonly counts: Float64Array;
  private sum = 0;

  constructor(labels: Labels, bounds: readonly number[]) {
    this.labels = labels;
    this.bounds = bounds;
    this.counts = new Float64Array(bounds.length + 1);
  }

  observe(seconds: number): void {
    const { bounds, counts } = this;
    let at = 0;
    // A linear search is fastest: most durations are short, and there are few buckets.
    while (at < bounds.length && seconds > (bounds[at] as number)) at++;
    counts[at] = (counts[at] as number) + 1;
    this.sum += seconds;
  }

  values(name: string): Value[] {
    let below = 0;
    const buckets = Array.from(this.counts, (count, at) => {
      below += count;
      const le = at < this.bounds.length ? String(this.bounds[at]) : '+Inf';
      return { metricName: `${name}_bucket`, labels: { le, ...this.labels }, value: below };
    });
    return [
      ...buckets,
      { metricName: `${name}_sum`, labels: this.labels, value: this.sum },
      { metricName: `${name}_count`, labels: this.labels, value: below },
    ];
  }
}

export class Durations {
  private readonly lines = new Map<string, HistogramSeries>();
  private readonly bounds: readonly number[];

  constructor({ registry, bounds, ...described }: TallyOptions & { bounds: readonly number[] }) {
    this.bounds = bounds;
    const values = () => [...this.lines.values()].flatMap((line) => line.values(described.name));
    register(registry, { ...described, type: 'histogram', values });
  }

  line(labels: Labels): HistogramSeries {
    return lineOf(this.lines, labels, () => new HistogramSeries(labels, this.bounds));
  }
}

function lineOf<T>(lines: Map<string, T>, labels: Labels, make: () => T): T {
  const name = JSON.stringify(labels);
  return lines.getOrInsertComputed(name, () => make());
}

interface Described {
  readonly name: string;
  readonly help: string;
  readonly type: string;
  readonly values: () => readonly Value[];
}

function register(registry: Metrics, { values, ...described }: Described): void {
  // The registry calls only `get`, although its types require more.
  const metric = { ...described, get: async () => ({ ...described, values: values() }) };
  registry.registerMetric(metric as unknown as Counter | Histogram);
}
