/** Prometheus metrics. Each module declares its own on the registry that it is given. */
import {
  AggregatorRegistry,
  Counter,
  collectDefaultMetrics,
  Gauge,
  Histogram,
  Registry,
} from 'prom-client';

export { Counter, Gauge, Histogram };
export type Metrics = Registry;

/** With `process`, the registry includes the process's CPU, memory and event loop metrics. */
export function createMetrics(
  options: { readonly process: boolean; readonly processPrefix?: string } = { process: false },
): Metrics {
  const registry = new Registry();
  if (options.process) addProcessMetrics(registry, options.processPrefix ?? '');
  return registry;
}

/** At the usual interval, sampling the event loop causes most wake-ups of an idle process. */
const lagSampleMs = 100;
const usualLagSampleMs = 10;

/** A sample includes its interval. The gauges keep the usual baseline, which alerts rely on. */
function addProcessMetrics(register: Registry, prefix: string): void {
  collectDefaultMetrics({ register, prefix, eventLoopMonitoringPrecision: lagSampleMs });
  const addedS = (lagSampleMs - usualLagSampleMs) / 1000;
  for (const statistic of ['min', 'max', 'mean', 'p50', 'p90', 'p99']) {
    const gauge = register.getSingleMetric(`${prefix}nodejs_eventloop_lag_${statistic}_seconds`);
    if (!(gauge instanceof Gauge)) continue;
    const set = gauge.set.bind(gauge);
    gauge.set = (_labels: unknown, seconds: number = 0) => set(Math.max(0, seconds - addedS));
  }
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
