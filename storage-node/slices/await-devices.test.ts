import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { awaitDevices, quorumWaitMs, stragglerMs } from './await-devices.ts';

const attempts = {
  open: () => Promise.resolve(),
  broken: () => Promise.reject(new Error('broken')),
  slow: () => new Promise<void>(() => {}),
};

test.each([
  [[], 0],
  [['open', 'open', 'broken'], 0],
  [['open', 'open', 'slow'], stragglerMs],
  [['open', 'broken', 'slow'], quorumWaitMs],
  [['slow', 'slow', 'slow'], quorumWaitMs],
] as const)('startup with the devices %j waits %i ms', async (kinds, waitMs) => {
  const clock = new VirtualClock();
  const startedMs = clock.monotonicMs();
  const begun = kinds.map((kind) => attempts[kind]());
  const ended = awaitDevices(begun, { clock, absentMax: 1 }).then(({ pending, failures }) => [
    clock.monotonicMs() - startedMs,
    pending,
    failures.length,
  ]);
  await new Promise(setImmediate);
  await clock.advance(quorumWaitMs);
  const count = (wanted: string) => kinds.filter((kind) => kind === wanted).length;
  expect(await ended).toEqual([waitMs, count('slow'), count('broken')]);
});
