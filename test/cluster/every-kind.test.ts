/** The sweep's fixture, with every kind of stored data, on a real cloud. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestCloud } from '../support/cloud.ts';
import { checkFixture, eraseKind, fillFixture } from '../sweep/fixture/fixture.ts';
import { connectFixture } from '../sweep/fixture/real-cloud.ts';

let cloud: TestCloud;

beforeAll(async () => {
  cloud = await TestCloud.start('every-kind');
});

afterAll(() => cloud?.remove());

test('every kind of data reads the same after kill -9, and can be deleted', async () => {
  const fixture = await fillFixture(await connectFixture(cloud.info));
  expect(fixture.filter(({ units }) => units.size < 2)).toEqual([]);
  cloud.killNine();
  const restarted = await connectFixture(await cloud.restart());
  await checkFixture(restarted, fixture);
  for (const stored of fixture)
    await eraseKind(restarted, stored, { isReversed: false, drain: async () => undefined });
});
