/** Prometheus metrics. Each module declares its own on the registry that it is given. */
import { AggregatorRegistry, Counter, Gauge, Histogram, Registry } from 'prom-client';
import { addProcessMetrics } from './system/process-metrics.ts';
import type { Idleness } from './work/idleness.ts';

export { Counter, Gauge, Histogram };
export type Metrics = Registry;

interface MetricsOptions {
  /** Includes the process's CPU, memory and event loop metrics. */
  readonly process: boolean;
  readonly processPrefix?: string;
  /** The event loop is not sampled while the process is idle. */
  readonly idleness?: Idleness | undefined;
}

export function createMetrics(options: MetricsOptions = { process: false }): Metrics {
  const registry = new Registry();
  if (options.process) addProcessMetrics(registry, options.processPrefix ?? '', options.idleness);
  return registry;
}

/** From 100 µs to 30 s. All request durations use these buckets, so they can be added. */
export const durationBuckets = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
  30,
];

/** For `mergeMetrics` in another thread. */
export async function metricsAsText(metrics: Metrics): Promise<string> {
  return JSON.stringify(await metrics.getMetricsAsJSON());
}

/** Sums series with the same name and labels, unless the metric has another aggregator. */
export async function mergeMetrics(own: Metrics, others: readonly string[]): Promise<Metrics> {
  const all = [await own.getMetricsAsJSON(), ...others.map((text): object[] => JSON.parse(text))];
  return AggregatorRegistry.aggregate(
    all.map((metrics) => metrics.map((metric) => ({ aggregator: 'sum', ...metric }))),
  );
}
