/** A volume that release 0.7 left open has its flushed writes, whichever log they are in. */
import { expect, test } from 'vitest';
import { Failure, seededRandom } from '#common';
import { crashedRelease } from '../../testing/crashed-release.ts';
import { advanceUntilSettled, EngineFixture, volumeId } from '../../testing/engine-fixture.ts';
import { findHead } from '../head/head-row.ts';
import { deleteVolumeBlobs } from '../segments/deletion.ts';

const logsOf = async ({ disk }: EngineFixture) =>
  (await disk.list('/log')).filter(({ name }) => name.startsWith('log-'));

async function contentOf(world: EngineFixture): Promise<Buffer> {
  const volume = await advanceUntilSettled(world.clock, (await world.engine()).open(volumeId));
  const seen = Buffer.alloc(volume.sizeBytes);
  await volume.read(0, seen.length, seen, 0);
  return seen;
}

const durabilityIn = async ({ store }: Pick<EngineFixture, 'store'>) =>
  (await findHead(store.tables, volumeId))?.durability;

/** The numbers of the operations that change the storage, and of those that follow them. */
async function stepsOf(world: EngineFixture): Promise<Set<number>> {
  const steps = new Set<number>();
  const { hook } = world.store;
  world.store.hook = (...call) => {
    if (call[0] === 'put-blob' || call[0] === 'update')
      steps.add(world.events + 1).add(world.events + 2);
    return hook(...call);
  };
  await contentOf(world);
  return steps;
}

test.each(['local', 'replicated'] as const)(
  'a power loss at any change of the first open loses nothing (%s)',
  async (durability) => {
    const whole = new EngineFixture(await crashedRelease(durability));
    const steps = await stepsOf(whole);
    expect(steps.size).toBeGreaterThan(5);
    expect([await durabilityIn(whole), await logsOf(whole)]).toEqual(['replicated', []]);
    for (const step of steps) {
      const { content, ...left } = await crashedRelease(durability);
      const world = new EngineFixture(left);
      world.crashOn(step, seededRandom(step));
      void Promise.allSettled([world.engine().then((engine) => engine.open(volumeId))]);
      await world.clock.advance(100);
      const { store, disk } = world.after ?? world;
      // Once the head says so, another gateway may take the volume over, without the old log.
      const isTaken = (await durabilityIn({ store })) === 'replicated';
      const next = new EngineFixture(isTaken ? { store } : { store, disk });
      expect([step, (await contentOf(next)).equals(content)]).toEqual([step, true]);
    }
  },
);

test('on a full cluster, the old log stays until its segments are stored', async () => {
  const { content, ...left } = await crashedRelease('local');
  const world = new EngineFixture(left);
  world.store.hook = async (operation) => {
    if (operation === 'put-blob') throw new Failure('busy', 'device-full', 'The device is full');
  };
  expect((await contentOf(world)).equals(content)).toBe(true);
  await world.clock.advance(10_000);
  expect([await durabilityIn(world), (await logsOf(world)).length]).toEqual(['local', 3]);
  world.store.hook = async () => {};
  await world.clock.advance(60_000);
  expect([await durabilityIn(world), await logsOf(world)]).toEqual(['replicated', []]);
  const elsewhere = new EngineFixture({ store: world.store.survivors() });
  expect((await contentOf(elsewhere)).equals(content)).toBe(true);
});

test('the old log of a deleted volume is removed', async () => {
  const world = new EngineFixture(await crashedRelease('local'));
  await deleteVolumeBlobs((await world.engine()).context, { id: volumeId, createdUs: 0 });
  expect(await logsOf(world)).toEqual([]);
});
