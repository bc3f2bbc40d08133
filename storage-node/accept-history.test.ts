import { expect, test } from 'vitest';
import { at, writeOf } from '../wire/testing/requests.ts';
import { AcceptHistory } from './accept-history.ts';
import { createMemoryDevice } from './memory/memory-device.ts';

const written = (sort: string, timeUs: number) => writeOf(sort, at(timeUs), { source: at(timeUs) });

test('the oldest accepts are forgotten, and the history then says so', () => {
  const history = new AcceptHistory();
  for (let timeUs = 1; timeUs <= 9000; timeUs++) history.note(written('a', timeUs), at(timeUs - 1));
  const row = { ...written('a', 9000), sort: 'a', bodyLength: 0 };
  const since = (timeUs: number) => history.addTo(row.key, row, at(timeUs))?.history;
  expect([since(809)?.isComplete, since(809)?.accepted.length]).toEqual([true, 8192]);
  expect(since(808)?.isComplete).toBe(false);
});

test('an accept during a refill breaks the chain, since the replaced row may be lost', async () => {
  const device = createMemoryDevice();
  device.beginRefill();
  await device.acceptRow(written('a', 5));
  await device.survey({ what: 'refilled' });
  const write = written('a', 7);
  await device.acceptRow(write);
  expect((await device.readRow(write.key, { body: false, historySince: at(3) }))?.history).toEqual({
    accepted: [{ version: at(7), source: at(7) }],
    isComplete: false,
  });
});
