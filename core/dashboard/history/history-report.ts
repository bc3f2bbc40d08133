/** Turns the history into rates, latency percentiles and the growth of stored data. Pure. */
import { durationBuckets } from '#common';
import { idlePollMs } from '#common/work/idleness';
import { counterNames } from './counters.ts';
import { type History, type Sample, type Span, spans } from './history.ts';

export interface HistoryReport {
  /** Seconds since 1970, like `times`. */
  readonly now: number;
  readonly step_seconds: number;
  readonly times: readonly number[];
  /** One value for each of `times`. Counters are per second; a latency is null without requests. */
  readonly series: Readonly<Record<string, readonly (number | null)[]>>;
  /** Null until a day has been observed. */
  readonly growth: { readonly bytes_per_second: number; readonly observed_seconds: number } | null;
}

/** A shorter time would extrapolate a nightly backup or a first import. */
const trendSecondsMin = spans.day.lengthS;

const idlePollS = idlePollMs / 1000;

export function reportOf(history: History, span: Span, nowS: number): HistoryReport {
  const { lengthS, stepS } = spans[span];
  const samples = history[span]
    .flatMap((sample) => spread(sample, stepS))
    .filter(({ endS }) => endS > nowS - lengthS);
  const rates = counterNames.map((name, at) => [
    name,
    samples.map(({ counts, seconds }) => rounded((counts[at] ?? 0) / seconds)),
  ]);
  return {
    now: nowS,
    step_seconds: spans[span].stepS,
    times: samples.map(({ endS }) => endS),
    series: {
      ...Object.fromEntries(rates),
      latency_p50_seconds: samples.map((sample) => percentile(sample, 0.5)),
      latency_p99_seconds: samples.map((sample) => percentile(sample, 0.99)),
      used_bytes: samples.map(({ usedBytes }) => usedBytes),
    },
    growth: growthOf(history),
  };
}

/**
 * An idle process takes fewer samples. Each sample is repeated, so that the graph shows no outage.
 */
function spread(sample: Sample, stepS: number): Sample[] {
  const steps =
    sample.seconds > 2 * idlePollS ? 1 : Math.max(1, Math.floor(sample.seconds / stepS));
  return Array.from({ length: steps }, (_, at) => ({
    ...sample,
    endS: sample.endS - (steps - 1 - at) * stepS,
  }));
}

const rounded = (value: number): number => Number(value.toPrecision(4));

/** Interpolates within a bucket, as Prometheus' `histogram_quantile` does. */
function percentile({ counts }: Sample, share: number): number | null {
  // The request counter is read at another moment; one request more would look like a timeout.
  const [timely = 0, all = counts[0] ?? 0] = counts.slice(
    counterNames.length + durationBuckets.length - 1,
  );
  const rank = share * Math.max(timely, all);
  if (rank === 0) return null;
  let [lowerS, below] = [0, 0];
  for (const [at, upperS] of durationBuckets.entries()) {
    const count = counts[counterNames.length + at] ?? 0;
    if (count >= rank)
      return rounded(lowerS + ((upperS - lowerS) * (rank - below)) / (count - below));
    [lowerS, below] = [upperS, count];
  }
  return lowerS;
}

/** A least-squares line through the samples of the last week. */
export function growthOf({ week: samples }: History): HistoryReport['growth'] {
  const observedS = samples.reduce((sum, { seconds }) => sum + seconds, 0);
  if (samples.length < 2 || observedS < trendSecondsMin) return null;
  const mean = (of: (sample: Sample) => number) =>
    samples.reduce((sum, sample) => sum + of(sample), 0) / samples.length;
  const [meanS, meanBytes] = [mean(({ endS }) => endS), mean(({ usedBytes }) => usedBytes)];
  const covariance = mean(({ endS, usedBytes }) => (endS - meanS) * (usedBytes - meanBytes));
  const times = samples.map(({ endS }) => endS);
  return {
    bytes_per_second: rounded(covariance / mean(({ endS }) => (endS - meanS) ** 2)),
    observed_seconds: Math.max(...times) - Math.min(...times),
  };
}
