import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { createMetrics } from './metrics.ts';

test('the event loop lag shows a stall, and does not count the time between samples', async () => {
  const metrics = createMetrics({ process: true });
  await sleep(800);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
  await sleep(150);
  const text = await metrics.metrics();
  const lag = (name: string) =>
    Number(text.match(`\nnodejs_eventloop_lag_${name}_seconds (.*)`)?.[1]);
  expect(lag('min')).toBeLessThan(0.09);
  expect(lag('max')).toBeGreaterThan(0.3);
});
