/** Two concurrent requests for one resource give a result that one of their orders would give. */
// @slow
import { afterAll, expect, test } from 'vitest';
import { seededRandom } from '#common';
import { casesOf, seedsOf } from '#common/testing/cases';
import { engines } from '../../../cloud/state/testing/engines.ts';
import { startPairCloud } from './cloud.ts';
import { type PairRequest, requests } from './requests.ts';
import { type Pair, runPair } from './run-pair.ts';
import { Scene } from './scene.ts';

/** Every pair within a group, including each request with itself, by `GROUP: ONE, OTHER`. */
const pairs = new Map<string, Pair>(
  Object.entries(requests).flatMap(([group, members]) => {
    const named = Object.entries<PairRequest>(members);
    return named.flatMap(([name, one], at) =>
      named.slice(at).map(([second, other]) => [`${group}: ${name}, ${second}`, { one, other }]),
    );
  }),
);

/** These have failed, and always run. `--thorough` runs all pairs. */
const regressions = [
  'server: attach, attach another',
  'server: detach, detach',
  'server: detach, swap',
  'server: stop, rebuild',
  'server: tag, tag another',
  'server: metadata, other metadata',
  'server: force delete, force delete',
  'volume: attach, attach to rival',
  'volume: attach, delete',
  'volume: boot, boot',
  'volume: reserve, delete',
  'volume: reserve, upload',
  'volume: property, other property',
  'port: attach, set device',
  'attached port: add group, add other group',
  'queued image: upload, upload other data',
];
const all = [...pairs.keys()];
const fixed = casesOf({ usual: 0, all: 1 }) === 1 ? all : regressions;

function pairOf(name: string): Pair {
  const pair = pairs.get(name);
  if (pair === undefined) throw new Error(`There is no pair ${name}`);
  return pair;
}

const cloud = await startPairCloud(engines[0] ?? 'sqlite');
afterAll(() => cloud.close());
const shared = await Scene.share(cloud);

test.each(fixed)('%s', async (name) => {
  expect((await runPair({ cloud, shared }, pairOf(name))).join('\n\n')).toBe('');
});

for (const seed of seedsOf({ usual: 8, all: 500 })) {
  const random = seededRandom(seed);
  const name = all[random.below(all.length)] ?? '';
  test(`seed ${seed}: ${name}`, async () => {
    expect((await runPair({ cloud, shared, random }, pairOf(name))).join('\n\n')).toBe('');
  });
}
