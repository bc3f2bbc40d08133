import { expect, test } from 'vitest';
import { Counter, createMetrics, Histogram } from './metrics.ts';
import { Counts, Durations } from './tallies.ts';

test('are scraped like those of prom-client', async () => {
  const [ours, theirs] = [createMetrics(), createMetrics()];
  const about = { name: 'asked_total', help: 'Questions' };
  const times = { name: 'asked_seconds', help: 'Time to an answer' };
  const bounds = [0.001, 0.01, 1];
  const counts = new Counts({ ...about, type: 'counter', registry: ours });
  const durations = new Durations({ ...times, bounds, registry: ours });
  const counter = new Counter({ ...about, labelNames: ['of'], registers: [theirs] });
  const histogram = new Histogram({
    ...times,
    labelNames: ['of'],
    buckets: bounds,
    registers: [theirs],
  });
  for (const label of ['a', 'b "quoted"']) {
    const line = counts.line({ of: label });
    const taken = durations.line({ of: label });
    for (const seconds of [0.0005, 0.001, 0.002, 0.9, 1, 7]) {
      line.value += 1;
      taken.observe(seconds);
      counter.labels(label).inc();
      histogram.labels(label).observe(seconds);
    }
  }
  expect(counts.line({ of: 'a' }).value).toBe(6);
  expect(await ours.metrics()).toBe(await theirs.metrics());
  expect(await ours.getMetricsAsJSON()).toMatchObject([about, times]);
});
