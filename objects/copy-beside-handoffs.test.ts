/** A copy must not undo a Swift write to its source that only handoff devices have acknowledged. */
import { expect, test } from 'vitest';
import { defaultsOf, isFailure, seededRandom, silentLogger } from '#common';
import { TestReplicas } from '../quorum/testing/world.ts';
import { createObjectService } from './create-service.ts';
import { objectSettings } from './settings.ts';

test.for([
  ['overwritten', 70_001],
  ['deleted', 'object-missing'],
] as const)('a source stays %s after a copy that read its stale primaries', async ([how, left]) => {
  const world = new TestReplicas({ devices: 6, isSpread: true });
  const { tables, blobs } = world.cluster();
  const { objects, containers } = createObjectService({
    ...{ tables, blobs, clock: world.clock, log: silentLogger, random: seededRandom(1) },
    settings: defaultsOf(objectSettings),
  });
  const mode = 'available';
  const { container } = await world.run(containers.create({ account: 'a', name: 'c', mode }));
  const ref = { container, name: 'source' };
  const put = (bytes: number) => objects.put({ ...ref, mode, body: Buffer.alloc(bytes) });
  const setDown = (...ids: number[]) => {
    for (const id of [0, 1, 2]) world.device(id).faults.down = ids.includes(id);
  };
  await world.run(put(70_000));
  await world.run(world.clock.sleep(100));
  const third = world.device(2).memory;
  const accept = third.acceptRow.bind(third);
  const missed: Parameters<typeof accept>[] = [];
  third.acceptRow = (...write) => {
    missed.push(write);
    return accept(...write);
  };
  setDown(0, 1);
  await world.run<unknown>(how === 'deleted' ? objects.delete(ref, { mode }) : put(70_001));
  setDown(2);
  await world.run(world.clock.sleep(50));
  const source = await world.run(objects.get(ref));
  expect(source.info.size).toBe(70_000);
  await world.run(objects.copy({ source, target: { container, name: 'copy' } }));
  setDown();
  // What repair does.
  for (const write of missed)
    for (const id of [0, 1]) await world.device(id).memory.acceptRow(...write);
  await world.run(world.clock.sleep(120_000));
  const found = objects.head(ref).then(
    ({ size }) => size,
    (error: unknown) => isFailure(error) && error.code,
  );
  expect(await world.run(found)).toBe(left);
});
