import { expect, test } from 'vitest';
import { createMetrics, VirtualClock } from '#common';
import { Turns, turnsOf } from './turns.ts';

test('devices of a process take turns, and wait only seconds for one that hangs', async () => {
  const clock = new VirtualClock();
  const metrics = createMetrics();
  const { signal } = new AbortController();
  const seen: string[] = [];
  const work = async (name: string, ms: number) => {
    const run = async () => {
      seen.push(`${name} from ${clock.monotonicMs()}`);
      await clock.sleep(ms);
    };
    await turnsOf(metrics).take(run, { clock, signal, restRatio: () => 3 });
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
  expect(turnsOf(createMetrics())).not.toBe(turnsOf(metrics));
});

test('an aborted turn neither waits nor pauses', async () => {
  const clock = new VirtualClock();
  const turns = turnsOf(createMetrics());
  const stop = new AbortController();
  const turn = { clock, signal: stop.signal, restRatio: () => 1000 };
  const first = turns.take(() => clock.sleep(50), turn);
  const second = turns.take(async () => clock.monotonicMs(), turn);
  await clock.advance(60);
  await first;
  stop.abort();
  expect(await second).toBe(60);
});

test('client load since the last turn is detected', async () => {
  const clock = new VirtualClock();
  const turns = turnsOf(createMetrics());
  const { signal } = new AbortController();
  const isServing = async (requests: number) => {
    await clock.advance(1000);
    for (let i = 0; i < requests; i++) turns.served();
    return turns.take(async () => turns.isServing, { clock, signal, restRatio: () => 0 });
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
  const run = async (turns: Turns) => {
    while (!stop.signal.aborted)
      await turns.take(work, { clock, signal: stop.signal, restRatio: () => 3 });
  };
  const disks = Array.from({ length: 12 }, () => run(new Turns(thread)));
  await clock.advance(9_999);
  expect(Math.abs(done - steps)).toBeLessThanOrEqual(24);
  stop.abort();
  await clock.advance(100);
  await Promise.all(disks);
});
