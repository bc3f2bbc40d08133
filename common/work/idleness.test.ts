import { expect, test } from 'vitest';
import { VirtualClock } from '../clock.ts';
import { silentLogger } from '../log.ts';
import { Idleness } from './idleness.ts';
import { startJob } from './jobs.ts';
import { noteActivity, pollAfter } from './observers.ts';

test('polls slow down in an idle process, and run at once at its next activity', async () => {
  const clock = new VirtualClock();
  const idleness = new Idleness(clock);
  const observers = { idleness };
  const counts = { poll: 0, timer: 0, other: 0 };
  const start = (name: 'poll' | 'other') => {
    const step = async () => {
      counts[name] += 1;
      return 'idle' as const;
    };
    const pace = { restRatio: 0, idleMs: 10_000, isPoll: name === 'poll' };
    return startJob({ name, step }, { clock, log: silentLogger, observers, ...pace });
  };
  const jobs = [start('poll'), start('other')];
  const tick = () => {
    counts.timer += 1;
    timer = pollAfter({ clock, observers }, 10_000, tick);
  };
  let timer = pollAfter({ clock, observers }, 0, tick);
  const during = async (ms: number) => {
    Object.assign(counts, { poll: 0, timer: 0, other: 0 });
    await clock.advance(ms);
    return { ...counts };
  };
  await during(65_000);
  expect(await during(120_000)).toEqual({ poll: 4, timer: 4, other: 12 });
  noteActivity(observers);
  expect(await during(1)).toEqual({ poll: 1, timer: 1, other: 0 });
  expect(await during(50_000)).toEqual({ poll: 5, timer: 5, other: 5 });
  await during(60_000);
  idleness.noteElsewhere();
  expect(await during(30_001)).toEqual({ poll: 4, timer: 4, other: 3 });
  expect(idleness.quietMs).toBeGreaterThan(120_000);
  timer.cancel();
  await Promise.all(jobs.map((job) => job.stop()));
});
