/** Tempest's identity v3 tests. PILEUS_TEST_TEMPEST=all adds those that wait, for 138 in all. */
// @covers core/identity
// @needs root servers networks tempest

import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestCloud } from '../../support/cloud.ts';
import { runTempest, tempestSettings } from './tempest.ts';

const all = process.env.PILEUS_TEST_TEMPEST === 'all';
const regex = String.raw`tempest\.api\.identity\.(admin\.)?v3\.${all ? '' : String.raw`(?!test_users\.)`}`;

let cloud: TestCloud;
beforeAll(async () => {
  cloud = await TestCloud.start('tempest', tempestSettings);
});
afterAll(() => cloud.remove());

it(`passes tempest’s identity v3 tests (${all ? 'all' : 'those that do not wait'})`, async () => {
  const { passed, skipped, failed } = await runTempest(cloud.info, regex);
  expect(failed).toEqual([]);
  expect(skipped).toBe(0);
  expect(passed).toBeGreaterThanOrEqual(all ? 138 : 120);
});
