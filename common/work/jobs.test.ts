import { expect, test } from 'vitest';
import { VirtualClock } from '../clock.ts';
import { silentLogger } from '../log.ts';
import { type StepOutcome, startJob } from './jobs.ts';
import { noObservers } from './observers.ts';

test('a job pauses in proportion to its work, at most a minute, and continues after a failure', async () => {
  const clock = new VirtualClock();
  const steps: [workMs: number, outcome: StepOutcome | 'fails'][] = [
    [100, 'busy'],
    [30_000, 'busy'],
    [10, 'idle'],
    [10, 'fails'],
    [10, 'idle'],
  ];
  const begun: number[] = [];
  const startMs = clock.monotonicMs();
  const work = {
    name: 'test',
    step: async () => {
      const [workMs, outcome] = steps[begun.length] ?? [0, 'idle'];
      begun.push(clock.monotonicMs() - startMs);
      await clock.sleep(workMs);
      if (outcome === 'fails') throw new Error('once');
      return outcome;
    },
  };
  const job = startJob(work, {
    clock,
    log: silentLogger,
    observers: noObservers,
    restRatio: 3,
    idleMs: 500,
  });
  await clock.advance(92_000);
  expect(begun.slice(0, 5)).toEqual([0, 400, 90_400, 90_910, 91_420]);
  await job.stop();
});

test('idle jobs that started at different times poll together', async () => {
  const clock = new VirtualClock();
  const polls = new Set<number>();
  const step = async () => {
    polls.add(clock.monotonicMs());
    return 'idle' as const;
  };
  const options = { clock, log: silentLogger, observers: noObservers, restRatio: 1, idleMs: 1000 };
  const jobs = [];
  for (const name of ['a', 'b', 'c']) {
    jobs.push(startJob({ name, step }, options));
    await clock.advance(370);
  }
  polls.clear();
  await clock.advance(10_000);
  expect(polls.size).toBe(10);
  await Promise.all(jobs.map((job) => job.stop()));
});

test('a job that is woken during its pause or its step runs again at once', async () => {
  const clock = new VirtualClock();
  const begun: number[] = [];
  const step = async () => {
    begun.push(clock.monotonicMs());
    await clock.sleep(10);
    return 'idle' as const;
  };
  const options = {
    clock,
    log: silentLogger,
    observers: noObservers,
    restRatio: 1,
    idleMs: () => 99_999,
  };
  const job = startJob({ name: 'test', step }, options);
  await clock.advance(100);
  job.wake();
  await clock.advance(5);
  job.wake();
  await clock.advance(1000);
  expect(begun).toEqual([0, 100, 110]);
  await job.stop();
});

test('a job does not rest for the time in which it has waited for another site', async () => {
  const clock = new VirtualClock();
  const begun: number[] = [];
  let waitedMs = 0;
  const step = async () => {
    begun.push(clock.monotonicMs());
    await clock.sleep(1_000);
    waitedMs += 900;
    return begun.length < 2 ? 'busy' : 'idle';
  };
  const options = {
    clock,
    log: silentLogger,
    observers: noObservers,
    restRatio: 1,
    idleMs: 60_000,
  };
  const job = startJob({ name: 'test', step, waitedMs: () => waitedMs }, options);
  await clock.advance(5_000);
  expect(begun.map((atMs) => atMs - (begun[0] ?? 0))).toEqual([0, 1_100]);
  await job.stop();
});
