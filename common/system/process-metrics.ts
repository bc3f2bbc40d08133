/** prom-client's metrics of the process, with a sampler of the event loop that can rest. */
import { type ELDHistogram, monitorEventLoopDelay } from 'node:perf_hooks';
import { collectDefaultMetrics, Gauge, type Registry } from 'prom-client';
import { systemClock } from '../clock.ts';
import type { Idleness } from '../work/idleness.ts';
import { pollAfter } from '../work/observers.ts';

/** Even at this interval, the samples would be most wake-ups of an idle process. */
const sampleMs = 100;
const usualSampleMs = 10;
/** For prom-client's own sampler, which cannot be stopped. */
const dayMs = 86_400_000;
const idleCheckMs = 10_000;
/** Volumes and background work can load a process that counts as idle. */
const idleUtilizationMax = 0.05;

export function addProcessMetrics(register: Registry, prefix: string, idleness?: Idleness): void {
  collectDefaultMetrics({ register, prefix, eventLoopMonitoringPrecision: dayMs });
  const lag = monitorEventLoopDelay({ resolution: sampleMs });
  const named = (suffix: string) =>
    register.getSingleMetric(`${prefix}nodejs_eventloop_lag${suffix}_seconds`);
  // The `collect` of this metric also sets the metrics of the statistics.
  const first = named('') as unknown as { collect(): void };
  const collect = first.collect.bind(first);
  first.collect = () => {
    collect();
    for (const [statistic, ms] of Object.entries(statisticsOf(lag))) {
      const gauge = named(`_${statistic}`);
      if (gauge instanceof Gauge) gauge.set(ms / 1000);
    }
    lag.reset();
  };
  let before = performance.eventLoopUtilization();
  const follow = () => {
    const { utilization } = performance.eventLoopUtilization(before);
    before = performance.eventLoopUtilization();
    if (idleness?.isIdle === true && utilization < idleUtilizationMax) lag.disable();
    // Otherwise the first sample would span the pause.
    else if (lag.enable()) lag.reset();
    if (idleness !== undefined)
      pollAfter({ clock: systemClock, observers: { idleness } }, idleCheckMs, follow);
  };
  follow();
}

/** A sample includes its interval. The gauges keep the usual baseline, which alerts rely on. */
function statisticsOf(lag: ELDHistogram): Record<string, number> {
  const msOf = (ns: number) =>
    lag.count === 0 ? usualSampleMs : Math.max(0, ns / 1e6 - sampleMs + usualSampleMs);
  return {
    min: msOf(lag.min),
    max: msOf(lag.max),
    mean: msOf(lag.mean),
    p50: msOf(lag.percentile(50)),
    p90: msOf(lag.percentile(90)),
    p99: msOf(lag.percentile(99)),
    stddev: lag.count === 0 ? 0 : lag.stddev / 1e6,
  };
}
