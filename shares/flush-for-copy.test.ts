/** No copy of a share is made without the changes that its server has cached. */
import { expect, test } from 'vitest';
import { Failure } from '#common';
import { VirtualClock } from '#common/clock';
import { flushForCopy } from './flush-for-copy.ts';

const idle = { flush: async () => {} };
const retried = { kind: 'busy', code: 'share-not-flushed' };

test('a copy waits for a slow flush, and is refused if the flush does not end', async () => {
  const clock = new VirtualClock();
  const taking = (ms: number) => [idle, { flush: () => clock.sleep(ms) }];
  const outcomes = Promise.allSettled([
    flushForCopy('slow', taking(30_000), clock),
    flushForCopy('stuck', taking(3_600_000), clock),
  ]);
  await clock.advance(60_000);
  expect(await outcomes).toMatchObject([{ status: 'fulfilled' }, { reason: retried }]);
});

test('a copy is refused if the flush fails', async () => {
  const flush = () => Promise.reject(new Failure('closed', 'tool-failed', 'fsfreeze failed'));
  const copying = flushForCopy('failed', [idle, { flush }], new VirtualClock());
  await expect(copying).rejects.toMatchObject(retried);
});
