/** After random changes and crashes, the copy matches the database and gives the same results. */
// @slow
// @also postgresql
import { describe, expect, it, onTestFinished } from 'vitest';
import { Failure, type Random, seededRandom } from '#common';
import { casesOf, seedsOf } from '#common/testing/cases';
import { engines } from '../../state/testing/engines.ts';
import { factKinds } from '../facts/facts.ts';
import { allFacts } from '../facts/stored-facts.ts';
import type { ObjectIdentity } from '../follower.ts';
import type { IdentityTables } from '../tables.ts';
import { copyPath, Planes } from '../testing/planes.ts';
import { RandomChanges } from '../testing/random-changes.ts';
import { contentOf, headerBytes, readEntries, readHeader } from './copy-file.ts';

const request = { service: 'object-store', method: 'GET', path: '/v1/AUTH_p/c' };

async function contentOnDisk({ disk, sealingKey }: Planes) {
  const file = await disk.open(copyPath, 'read');
  return contentOf(
    await readEntries(file, await readHeader(file), { sealingKey, from: headerBytes }),
  );
}

const contentInDatabase = async ({ cloud }: Planes) =>
  contentOf(await allFacts(cloud.state.db.$extendTables<IdentityTables>()));

/** The results for the newest `count` tokens, keys and projects. */
async function answersOf(identity: ObjectIdentity, made: RandomChanges, count: number) {
  const about = <T>(all: readonly string[], ask: (one: string) => Promise<T>) =>
    Promise.all(all.slice(-count).map(ask));
  return {
    tokens: await about(made.tokens, (token) => identity.validateToken(token, request)),
    keys: await about(made.accessKeys, (key) => identity.s3Secret(key)),
    owners: await about(made.pools.projects, (id) => identity.findOwner({ id })),
    open: await about(made.pools.projects, (id) => identity.isProjectOpen(id)),
  };
}

/** Kills the control plane at one of the next disk operations, sometimes with a power loss. */
async function crash(planes: Planes, changes: RandomChanges, random: Random): Promise<void> {
  let left = random.below(7);
  planes.link = 'cut';
  planes.disk.faults.before = () => {
    if (left-- <= 0) throw new Failure('unreachable', 'disk-error', 'The process is dead');
  };
  await planes.cloud.identity.endLogIn(changes.pick(changes.tokens)).catch((error: unknown) => {
    expect(error).toMatchObject({ code: 'disk-error' });
  });
  await planes.stopControl();
  delete planes.disk.faults.before;
  if (random.below(2) === 0) {
    planes.disk = planes.disk.crash(random);
    await planes.restartFollower();
  }
  // No crash leaves a damaged file.
  await contentOnDisk(planes);
  planes.link = 'up';
  await planes.startControl();
}

describe.each(engines)('the copy of identity on %s', (engine) => {
  it.each(seedsOf({ usual: 1, all: 10 }))('follows the changes of seed %i', async (seed) => {
    const random = seededRandom(2 * seed + (engine === 'sqlite' ? 0 : 1));
    const planes = await Planes.start(engine);
    onTestFinished(() => planes.close());
    const changes = new RandomChanges(planes, random);
    await changes.begin();
    const kinds = new Set<string>();
    const compare = async (count: number) => {
      const stored = await contentInDatabase(planes);
      expect(await contentOnDisk(planes)).toEqual(stored);
      for (const key of stored.keys()) kinds.add(key.slice(0, key.indexOf(' ')));
      const expected = await answersOf(planes.cloud.identity, changes, count);
      const { link } = planes;
      planes.link = 'cut';
      expect(await answersOf(planes.follower, changes, count)).toEqual(expected);
      planes.link = link;
      return expected;
    };
    const first = await compare(Number.POSITIVE_INFINITY);
    expect(first.tokens.filter(Boolean).length).toBeGreaterThan(5);
    expect(first.keys.filter(Boolean).length).toBeGreaterThan(1);
    for (let step = 1; step <= casesOf({ usual: 80, all: 400 }); step++) {
      planes.link = random.below(20) === 0 ? 'frozen' : 'up';
      await changes.step();
      if (random.below(20) === 0) await planes.restartFollower();
      if (random.below(20) === 0) await crash(planes, changes, random);
      await compare(step % 40 === 0 ? Number.POSITIVE_INFINITY : 2);
    }
    // Only a join writes former names: see regions/replication.test.ts.
    expect(factKinds.filter((kind) => !kinds.has(kind))).toEqual(['former_name']);
  });
});
