import { expect, test } from 'vitest';
import { VirtualClock } from '../clock.ts';
import { pollUntil, unlessLate } from './poll.ts';

test('polling returns the first result, including 0', async () => {
  const clock = new VirtualClock();
  const results = [false, undefined, 0, 1];
  const polled = pollUntil({ clock, everyMs: 10, limitMs: 100 }, () => results.shift());
  await clock.advance(100);
  expect(await polled).toBe(0);
});

test('polling probes once more at the limit', async () => {
  const clock = new VirtualClock();
  const times: number[] = [];
  const polled = pollUntil({ clock, everyMs: 40, limitMs: 100 }, () => {
    times.push(clock.monotonicMs());
    return false;
  });
  await clock.advance(1_000);
  expect([await polled, times]).toEqual([undefined, [0, 40, 80, 100]]);
});

test('an abort ends the polling', async () => {
  const polling = { clock: new VirtualClock(), everyMs: 10, limitMs: Infinity };
  const polled = pollUntil({ ...polling, signal: AbortSignal.abort() }, () => false);
  await expect(polled).rejects.toMatchObject({ kind: 'closed' });
});

test('late work gives undefined, and prompt work leaves no timer', async () => {
  const clock = new VirtualClock();
  expect(await unlessLate(clock, 10, Promise.resolve('prompt'))).toBe('prompt');
  expect(clock.step()).toBe(false);
  const late = unlessLate(clock, 10, clock.sleep(20).then(String));
  await clock.advance(20);
  expect(await late).toBeUndefined();
});
