import { expect, test } from 'vitest';
import { VirtualClock } from '../clock.ts';
import { unlessHung } from './unless-hung.ts';

test('a hung disk is waited for once, and gets no more work until it answers', async () => {
  const clock = new VirtualClock();
  const hung = Promise.withResolvers<string>();
  const first = unlessHung('/hung', () => hung.promise, clock);
  await clock.advance(3000);
  expect(await first).toBeUndefined();
  expect(await unlessHung('/hung', () => expect.unreachable(), clock)).toBeUndefined();
  expect(await unlessHung('/other', async () => 'read', clock)).toBe('read');
  hung.reject(new Error('I/O error'));
  await clock.advance(0);
  expect(await unlessHung('/hung', async () => 'read', clock)).toBe('read');
});
