import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { roundSyncsMax, SyncRounds } from './sync-rounds.ts';

test('syncs that arrive during a round share the next, and each keeps its own outcome', async () => {
  const [rounds, clock] = [new SyncRounds(), new VirtualClock()];
  const startedMs = clock.monotonicMs();
  const join = (fails: boolean) =>
    rounds
      .join(async () => {
        await clock.sleep(10);
        if (fails) throw new Error('failed');
      })
      .then(() => clock.monotonicMs() - startedMs, String);
  const first = join(false);
  await clock.advance(5);
  const later = Array.from({ length: roundSyncsMax + 1 }, (_, at) => join(at === 0));
  await clock.advance(100);
  const second = new Array(roundSyncsMax - 1).fill(20);
  expect(await Promise.all([first, ...later])).toEqual([10, 'Error: failed', ...second, 30]);
});
