import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { until } from '#common/testing/until';
import { largestBuckets } from './largest-buckets.ts';

test('a request returns after the first buckets, and the scan continues to the end', async () => {
  const clock = new VirtualClock();
  const total = 30_000;
  const late = Promise.withResolvers<void>();
  let pages = 0;
  const largest = largestBuckets({
    clock,
    identity: { projectIds: async () => ['p'] },
    objects: {
      accounts: {
        listContainers: async (_, { marker = '-1', limit }) => {
          const first = Number(marker) + 1;
          pages += 1;
          if (first >= 20_000) await late.promise;
          const entries = Array.from({ length: limit }, (_, at) => ({
            name: String(first + at),
            bytes: first + at,
            objects: 1,
            createdUs: 0,
            modifiedUs: 0,
            policy: 'default',
          }));
          return { entries, more: first + limit < total };
        },
      },
    },
  });
  const ask = () => largest({ limit: 1 });
  expect(await ask()).toMatchObject({ buckets: [{ name: '19999' }], complete: false });
  await clock.advance(1_000);
  late.resolve();
  await until(async () => (await ask()).complete);
  expect(await ask()).toMatchObject({ buckets: [{ name: '29999' }] });
  expect(pages).toBe(30);
});
