import { expect, onTestFinished, test } from 'vitest';
import type { AttemptOutcome, RowAttempt } from './row-owner.ts';
import { nodePair } from './testing/node-pair.ts';
import { at, patterned, writeOf } from './testing/requests.ts';

const previous = { sort: 'a', version: at(2), deleted: false, bytes: 1, bodyLength: 0 };

test.each<AttemptOutcome>([
  {
    outcome: 'written',
    previous: { ...previous, meta: Buffer.from('m') },
    isPreviousUnknown: false,
  },
  { outcome: 'written', previous: undefined, isPreviousUnknown: true },
  { outcome: 'replaced' },
  { outcome: 'refused', by: { ...at(7), epoch: 2 } },
  { outcome: 'open', lacksSpace: true },
  { outcome: 'open', acceptedBy: [0, 300] },
])('an attempt reaches the owner, and its outcome the writer: %j', async (outcome) => {
  const attempt = { ...writeOf('a', at(5)), source: at(5), expected: at(0, 0), hasLost: true };
  const received: RowAttempt[] = [];
  const writeRow = async (one: RowAttempt) => {
    received.push({ ...one, body: Buffer.from(one.body) });
    return outcome;
  };
  const pair = await nodePair({ rowOwner: { writeRow } });
  onTestFinished(() => pair.close());
  await pair.device.status();
  const owner = pair.device.rowOwner ?? expect.unreachable();
  const attempts = [attempt, { ...attempt, body: patterned(20_000, 1) }];
  for (const one of attempts) expect(await owner.writeRow(one)).toEqual(outcome);
  expect(received).toEqual(attempts);
});

test('a node without a cluster client owns no rows', async () => {
  const pair = await nodePair();
  onTestFinished(() => pair.close());
  await pair.device.status();
  expect(pair.device.rowOwner).toBeUndefined();
});
