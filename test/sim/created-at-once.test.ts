/** Several processes create one container concurrently, with devices that reply out of order. */
// @slow
import { expect, test } from 'vitest';
import {
  defaultsOf,
  isFailure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
} from '#common';
import { createObjectService, objectSettings } from '#objects';
import { TestReplicas } from '../../quorum/testing/world.ts';

const rounds = 200;

/** The distinct outcomes of the three creators, over all rounds. */
async function race(exclusive: boolean) {
  const world = new TestReplicas();
  for (const { faults } of world.devices) faults.delayMsMax = 3;
  const services = [1, 2, 3].map((seed) =>
    createObjectService({
      ...world.cluster(),
      clock: world.clock,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      random: seededRandom(seed),
      settings: defaultsOf(objectSettings),
    }),
  );
  const told = new Set<string>();
  for (let round = 0; round < rounds; round++) {
    const request = { account: 'a', name: `box-${round}`, exclusive };
    const ids = new Set<string>();
    const answers = services.map(async ({ containers }) => {
      try {
        const { container, created } = await containers.create(request);
        ids.add(container.id);
        return created ? 'created' : 'found';
      } catch (error) {
        if (!isFailure(error)) throw error;
        return error.code;
      }
    });
    told.add((await world.run(Promise.all(answers))).sort().join(' '));
    expect(ids.size).toBe(1);
  }
  return [...told];
}

test('one process creates the container, and the others find it', async () => {
  expect(await race(false)).toEqual(['created found found']);
});

test('with exclusive creation, one process succeeds and the others are rejected', async () => {
  expect(await race(true)).toEqual(['container-exists container-exists created']);
});
