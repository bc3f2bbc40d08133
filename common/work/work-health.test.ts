import { afterEach, expect, test } from 'vitest';
import { VirtualClock } from '../clock.ts';
import { Failure } from '../failure.ts';
import { silentLogger } from '../log.ts';
import { type BackgroundWork, type RunningJob, startJob } from './jobs.ts';
import { reportFailure } from './observers.ts';
import { WorkHealth } from './work-health.ts';

const hourMs = 3_600_000;
let job: RunningJob | undefined;
afterEach(() => job?.stop());

function process() {
  const clock = new VirtualClock();
  const health = new WorkHealth(clock);
  const observers = { work: health };
  const start = (work: BackgroundWork, idleMs = hourMs) => {
    job = startJob(work, { clock, log: silentLogger, observers, restRatio: 1, idleMs });
  };
  return { clock, observers, health, start };
}

test('work that keeps failing is listed with its last error and a remedy, until it succeeds', async () => {
  const { clock, health, start } = process();
  const since = new Date(clock.nowUs() / 1000).toISOString();
  let tries = 0;
  start({
    name: 'lifecycle',
    step: async () => {
      if (++tries > 3) return 'idle';
      throw new Failure('busy', 'device-full', `No room, try ${tries}`);
    },
  });
  await clock.advance(29_000);
  expect(health.failing()).toEqual([]);
  await clock.advance(2000);
  const remedy = expect.stringContaining('add a disk');
  expect(health.failing()).toEqual([
    { name: 'lifecycle', since, failures: 3, lastError: 'No room, try 3', remedy },
  ]);
  await clock.advance(15_000);
  expect(health.failing()).toEqual([]);
});

test('failures with finished rounds between them are not listed', async () => {
  const { clock, health, start } = process();
  let tries = 0;
  const step = async (): Promise<'idle'> =>
    tries++ % 3 === 2 ? 'idle' : Promise.reject(new Error('now and then'));
  start({ name: 'repair', step }, 10_000);
  for (let look = 0; look < 30; look++) {
    await clock.advance(10_000);
    expect(health.failing()).toEqual([]);
  }
});

test('a round that starts over after each failure is listed, and steady progress ends that', async () => {
  const { clock, health, start } = process();
  let [steps, isBroken] = [0, true];
  const step = async () => {
    if (isBroken && steps++ % 2 === 1) throw new Error('second page');
    await clock.sleep(1000);
    return 'busy' as const;
  };
  start({ name: 'scan', step });
  await clock.advance(60_000);
  expect(health.failing()).toMatchObject([{ lastError: 'second page' }]);
  isBroken = false;
  await clock.advance(70_000);
  expect(health.failing()).toEqual([]);
  const stopped = job?.stop();
  await clock.advance(1000);
  await stopped;
});

test('waiting for the next round is neither a success nor another failure', async () => {
  const { clock, health, start } = process();
  const work = {
    name: 'reclaim',
    lastError: undefined as unknown,
    step: async () => 'idle' as const,
  };
  start(work, 1000);
  const listed: number[] = [];
  for (const error of [new Error('1'), new Error('2'), new Error('3'), undefined]) {
    work.lastError = error;
    await clock.advance(60_000);
    listed.push(health.failing().length);
  }
  expect(listed).toEqual([0, 0, 1, 0]);
});

test('a job that is stopped, and a resource that is gone, are no longer listed', async () => {
  const { clock, observers, health, start } = process();
  start({ name: 'upkeep', step: () => Promise.reject(new Error('always')) });
  for (let tries = 0; tries < 3; tries++) {
    reportFailure(observers, { name: 'segment upload', subject: 'volume 1' }, new Error('refused'));
    await clock.advance(20_000);
  }
  expect(health.failing()).toHaveLength(2);
  await job?.stop();
  await clock.advance(180_000);
  expect(health.failing()).toEqual([]);
});
