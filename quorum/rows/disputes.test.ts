import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { Disputes } from './disputes.ts';

test('a disputed range omits no tombstones for ten times as long as its page took', async () => {
  const clock = new VirtualClock();
  const disputes = new Disputes(clock);
  const omittedIn = async (prefix: string, isDisputed = false) => {
    const sparse = { prefix, delimiter: '', tombstonesMax: 9 };
    const request = { table: 't', partition: 'p', hash: 1, limit: 1, sparse };
    const page = await disputes.page(request, async (sent) => {
      await clock.advance(10);
      return { rows: [], more: false, isDisputed, omitted: sent.sparse?.tombstonesMax };
    });
    return page.omitted;
  };
  expect([await omittedIn('a'), await omittedIn('a', true)]).toEqual([9, 9]);
  await clock.advance(80);
  expect([await omittedIn('b'), await omittedIn('a'), await omittedIn('a')]).toEqual([9, 0, 9]);
});
