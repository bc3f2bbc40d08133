import { expect, test } from 'vitest';
import { systemNet } from '#common';
import { claimRange } from './range-claims.ts';

test('only one cloud at a time can claim a range', async () => {
  const range = `192.0.2.0/24 of ${process.pid}`;
  const [one, other] = [new AsyncDisposableStack(), new AsyncDisposableStack()];
  expect(await claimRange(systemNet, { range, kind: 'chosen' }, one)).toBe(true);
  expect(await claimRange(systemNet, { range, kind: 'chosen' }, other)).toBe(false);
  expect(await claimRange(systemNet, { range, kind: 'carried' }, other)).toBe(true);
  await one.disposeAsync();
  expect(await claimRange(systemNet, { range, kind: 'chosen' }, other)).toBe(true);
  await other.disposeAsync();
});
