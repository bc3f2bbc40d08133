import { expect, test } from 'vitest';
import { createMetrics, VirtualClock } from '#common';
import { BackgroundPacer, backgroundPacerOf } from './background-pacer.ts';

test('devices of a process work one at a time, and wait only seconds for one that hangs', async () => {
  const clock = new VirtualClock();
  const metrics = createMetrics();
  const { signal } = new AbortController();
  const seen: string[] = [];
  const work = async (name: string, ms: number) => {
    const run = async () => {
      seen.push(`${name} from ${clock.monotonicMs()}`);
      await clock.sleep(ms);
    };
    await backgroundPacerOf(metrics).take(run, { clock, signal, restRatio: () => 3 });
    seen.push(`${name} until ${clock.monotonicMs()}`);
  };
  const all = [work('a', 10), work('b', 20), work('hung', 60_000), work('c', 10), work('d', 5)];
  await clock.advance(6_000);
  expect(seen).toEqual([
    // No other work runs during its pause, but its caller already has the result.
    ...['a from 0', 'a until 10', 'b from 40', 'b until 60', 'hung from 120'],
    // After the maximum wait, each starts regardless of the others.
    ...['c from 5000', 'd from 5000', 'd until 5005', 'c until 5010'],
  ]);
  await clock.advance(60_000);
  await Promise.all(all);
  expect(backgroundPacerOf(createMetrics())).not.toBe(backgroundPacerOf(metrics));
});

test('an aborted step neither waits nor pauses', async () => {
  const clock = new VirtualClock();
  const pacer = backgroundPacerOf(createMetrics());
  const stop = new AbortController();
  const step = { clock, signal: stop.signal, restRatio: () => 1000 };
  const first = pacer.take(() => clock.sleep(50), step);
  const second = pacer.take(async () => clock.monotonicMs(), step);
  await clock.advance(60);
  await first;
  stop.abort();
  expect(await second).toBe(60);
});

test('client load since the last step is detected', async () => {
  const clock = new VirtualClock();
  const pacer = backgroundPacerOf(createMetrics());
  const { signal } = new AbortController();
  const isServing = async (requests: number) => {
    await clock.advance(1000);
    for (let i = 0; i < requests; i++) pacer.served();
    return pacer.take(async () => pacer.isServing, { clock, signal, restRatio: () => 0 });
  };
  expect(await isServing(20)).toBe(false);
  expect(await isServing(2000)).toBe(true);
  expect(await isServing(0)).toBe(false);
});

test.each([
  ['wait for their disks work side by side', 0, 12 * 25],
  ['keep the thread busy share a quarter of it', 10, 10_000 / 30],
])('disks whose steps %s', async (_, busyMs, steps) => {
  const clock = new VirtualClock();
  let busy = 0;
  const thread = { busyMs: () => busy, notBeforeMs: 0 };
  const stop = new AbortController();
  let done = 0;
  const work = async () => {
    busy += busyMs;
    done += 1;
    if (busyMs === 0) await clock.sleep(100);
  };
  const run = async (pacer: BackgroundPacer) => {
    while (!stop.signal.aborted)
      await pacer.take(work, { clock, signal: stop.signal, restRatio: () => 3 });
  };
  const disks = Array.from({ length: 12 }, () => run(new BackgroundPacer(thread)));
  await clock.advance(9_999);
  expect(Math.abs(done - steps)).toBeLessThanOrEqual(24);
  stop.abort();
  await clock.advance(100);
  await Promise.all(disks);
});
