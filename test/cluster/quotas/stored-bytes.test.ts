/**
 * A project stores data in every way at random, many at once, while its quota rises step by step.
 * The devices' files are measured, and must stay within the bound of docs/operator/quotas.md.
 */
// @needs images
import fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ifThere, inParallel, seededRandom } from '#common';
import { casesOf } from '#common/testing/cases';
import { until } from '#common/testing/until';
import { mib, seed } from '../../end-to-end/test-data.ts';
import { TestCloud } from '../../support/cloud.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';
import { Tenant } from './tenant.ts';
import { createBuckets, imageWays, objectWays } from './ways.ts';

const replicas = 3;
const imageQuota = 6 * mib;
/** Less than half of what a round tries to store. */
const quotaStep = 5 * mib;
/** Rows, checksums, indexes and partly filled blocks. */
const overhead = { share: 1 / 16, bytes: 2 * mib };

// The logs are not zero-filled ahead, which would be a fixed part of the margin.
const settings = `
image: { guest: false, projectBytesMax: ${imageQuota} }
storage: { logAheadBytes: 0 }
network: { backend: none }
compute: { hypervisor: fake }
`;

let cloud: TestCloud;
beforeAll(async () => {
  cloud = await TestCloud.start('quotas', settings, ['--replicas', `${replicas}`]);
});
afterAll(() => cloud?.remove());

function deviceBytes(): number {
  const folder = join(cloud.data, 'devices');
  const names = fs.readdirSync(folder, { recursive: true, encoding: 'utf8' });
  const blocksOf = (name: string) => ifThere(() => fs.statSync(join(folder, name)).blocks) ?? 0;
  return 512 * names.reduce((sum, name) => sum + blocksOf(name), 0);
}

test(`the devices hold at most the quotas times the replicas, plus the margin (seed ${seed})`, async () => {
  const random = seededRandom(seed);
  const tenant = await Tenant.create(cloud, random);
  await createBuckets(tenant);
  const before = deviceBytes();
  const ways = [
    ...Object.entries(objectWays),
    ...Object.entries(objectWays),
    ...Object.entries(imageWays),
  ];
  const outcomes = { accepted: new Set<string>(), refused: new Set<string>() };
  let quota = 0;
  const check = (when: string) => {
    // Images and staged images have a quota each.
    const bytes = quota + 2 * imageQuota + tenant.discardedBytes;
    const bound = replicas * (bytes * (1 + overhead.share) + overhead.bytes);
    expect((deviceBytes() - before) / mib, `MiB ${when}`).toBeLessThanOrEqual(bound / mib);
  };
  for (let round = 0; round < casesOf({ usual: 5, all: 60 }); round++) {
    quota += quotaStep;
    await tenant.setQuota(quota);
    const turns = ways
      .map(([title, way], at) => {
        const data = random.bytes(100_000 + random.below(700_000));
        return { title, way, name: `r${round}-${at}`, data, order: random.unit() };
      })
      .sort((one, other) => one.order - other.order);
    await inParallel(turns, round % 2 === 0 ? turns.length : 1 + random.below(4), async (turn) => {
      const { isAccepted } = await turn.way({ ...turn, tenant, scratch: join(cloud.data, '..') });
      outcomes[isAccepted ? 'accepted' : 'refused'].add(turn.title);
      if (turn.order < 0.2) check(`in round ${round}, after: ${turn.title}`);
    });
    check(`after round ${round}`);
  }
  const member = new LoopbackMember(cloud);
  const conversions = () =>
    member.call('operation-list', { workflow: 'image.volume', limit: 1_000 });
  await until(conversions, (all) =>
    all.every(({ state }) => ['succeeded', 'failed'].includes(state)),
  );
  check('after the conversions');

  const { headers, text } = await tenant.swift('GET', '?format=json');
  const used = Number(headers['x-account-bytes-used']);
  const buckets: { bytes: number }[] = JSON.parse(text);
  expect(buckets.reduce((sum, { bytes }) => sum + bytes, 0)).toBe(used);
  expect(used).toBeLessThanOrEqual(quota);
  // The bound is not met by refusing too much.
  expect(used).toBeGreaterThan(quota - quotaStep / 2);
  expect(deviceBytes() - before).toBeGreaterThan(replicas * (used - mib));
  expect(outcomes.accepted.size).toBeGreaterThan(ways.length / 3);
  expect(outcomes.refused.size).toBeGreaterThan(ways.length / 4);
});
