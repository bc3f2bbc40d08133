import { expect, test } from 'vitest';
import { VirtualClock } from '../clock.ts';
import { silentLogger } from '../log.ts';
import { JobProgress } from './job-progress.ts';
import { startJob } from './jobs.ts';
import { WorkHealth } from './work-health.ts';

function scrub() {
  const clock = new VirtualClock();
  const jobs = new JobProgress(clock);
  const track = () => jobs.track({ name: 'scrub', subject: 'device 1' });
  const secondsLeft = () => {
    const end = jobs.list()[0]?.expectedEndAt;
    return end && Math.round((Date.parse(end) - clock.nowUs() / 1000) / 1000);
  };
  return { clock, jobs, track, job: track(), secondsLeft };
}

test('the estimated end ignores progress before a restart, and recedes while the job is stuck', async () => {
  const { clock, job, secondsLeft } = scrub();
  job.report({ done: 500, total: 1000 });
  expect(secondsLeft()).toBeUndefined();
  await clock.advance(10_000);
  job.report({ done: 600, total: 1000 });
  expect(secondsLeft()).toBe(40);
  await clock.advance(10_000);
  expect(secondsLeft()).toBe(80);
});

test('a paused job has no expected end, and the pause does not lower the rate', async () => {
  const { clock, jobs, job, secondsLeft } = scrub();
  job.report({ done: 10, total: 100, pausedBecause: 'the devices are full' });
  await clock.advance(600_000);
  expect(jobs.list()).toMatchObject([{ state: 'paused', expectedEndAt: undefined }]);
  job.report({ done: 10, total: 100 });
  await clock.advance(10_000);
  job.report({ done: 20, total: 100 });
  expect(secondsLeft()).toBe(80);
});

test('the parts of a job are added up, and it ends with the slowest', async () => {
  const { clock, jobs, track, job, secondsLeft } = scrub();
  const other = track();
  for (const part of [job, other]) part.report({ done: 0, total: 100 });
  await clock.advance(10_000);
  job.report({ done: 50, total: 100 });
  other.report({ done: 10, total: 100 });
  expect(jobs.list()).toMatchObject([{ done: 60, total: 200 }]);
  expect(secondsLeft()).toBe(90);
});

test('a job is listed through its round, as idle after it, and no longer once it has stopped', async () => {
  const clock = new VirtualClock();
  const health = new WorkHealth(clock);
  const { jobs } = health;
  const observers = { work: health };
  let done = 0;
  const running = startJob(
    {
      name: 'reclaim',
      job: 'garbage collection',
      step: async () => (++done < 3 ? 'throttled' : 'idle'),
      progress: () => (done < 3 ? { done, total: 3 } : undefined),
    },
    { clock, log: silentLogger, observers, restRatio: 1, idleMs: 1000 },
  );
  await clock.advance(1500);
  expect(jobs.list()).toMatchObject([{ name: 'garbage collection', state: 'running', done: 2 }]);
  await clock.advance(1000);
  expect(jobs.list()).toMatchObject([{ state: 'idle', lastEndedAt: expect.any(String) }]);
  await running.stop();
  expect(jobs.list()).toEqual([]);
});
