/** Two concurrent requests for one resource give a result that one of their orders would give. */
// @slow
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '#common';
import { casesOf, seedsOf } from '#common/testing/cases';
import { startPairCloud } from './cloud.ts';
import { type PairRequest, requests } from './requests.ts';
import { type Pair, randomStop, runPair, type Stop, stops } from './run-pair.ts';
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

const all = [...pairs.keys()];

/** Pairs that have failed, with the point that showed it. */
const regressions: readonly (readonly [name: string, stop: keyof typeof stops])[] = [
  ['server: attach, attach another', 'firstWrite'],
  ['server: detach, detach', 'firstWrite'],
  ['server: detach, swap', 'firstWrite'],
  ['server: stop, rebuild', 'firstWrite'],
  ['server: tag, tag another', 'firstWrite'],
  ['server: metadata, other metadata', 'firstWrite'],
  ['volume: attach, attach to rival', 'firstWrite'],
  ['volume: attach, delete', 'firstWrite'],
  ['volume: boot, boot', 'firstWrite'],
  ['volume: reserve, delete', 'firstWrite'],
  ['volume: property, other property', 'firstWrite'],
  ['volume: extend, snapshot', 'gateway'],
  ['volume: revert, delete snapshot', 'gateway'],
  ['attached port: add group, add other group', 'lastWrite'],
  ['queued image: upload, upload other data', 'firstWrite'],
];
const isThorough = casesOf({ usual: 0, all: 1 }) === 1;
const others = isThorough ? all.map((name) => [name, 'firstWrite'] as const) : [];

const cloud = await startPairCloud();
afterAll(() => cloud.close());
const shared = await Scene.share(cloud);

async function check(name: string, stop: Stop): Promise<void> {
  const pair = pairs.get(name);
  if (pair === undefined) throw new Error(`There is no pair ${name}`);
  expect((await runPair({ cloud, shared, stop }, pair)).join('\n\n')).toBe('');
}

test('a volume that a client uses without an attachment cannot be attached', async () => {
  const scene = new Scene(cloud, shared);
  const specs = [
    requests.volume.attach.spec,
    requests.volume.boot.spec,
    ['POST', '/volume/v3/attachments', { attachment: { volume_uuid: '$volume' } }],
  ] as const;
  await scene.prepare(specs);
  const { connected } = cloud.engine;
  onTestFinished(() => void Object.assign(cloud.engine, { connected }));
  Object.assign(cloud.engine, { connected: async (ids: string[]) => ids });
  for (const spec of specs)
    expect(await scene.send(spec)).toMatchObject({
      status: 400,
      text: expect.stringContaining('in use by an NBD or iSCSI client'),
    });
});

for (const [name, stop] of [...regressions, ...others])
  test(`${name} (${stop})`, () => check(name, stops[stop]));

for (const seed of seedsOf({ usual: 8, all: 500 })) {
  const random = seededRandom(seed);
  const name = all[random.below(all.length)] ?? '';
  test(`seed ${seed}: ${name}`, () => check(name, randomStop(random)));
}
