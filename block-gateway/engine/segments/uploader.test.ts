import { expect, test } from 'vitest';
import { createLogger, Failure, WorkHealth } from '#common';
import { EngineFixture, volumeId } from '../../testing/engine-fixture.ts';

test('failed uploads are no longer reported once the volume is taken over', async () => {
  const log = createLogger({ level: 'silent' });
  const world = new EngineFixture({ log });
  const health = new WorkHealth(world.clock);
  Object.assign(log, { work: health });
  await world.addVolume(1 << 20);
  const volume = await (await world.engine()).open(volumeId);
  let failure = new Failure('unreachable', 'no-quorum', 'No quorum');
  world.store.hook = async (operation) => {
    if (operation === 'put-blob') throw failure;
  };
  await volume.write(0, Buffer.alloc(4096, 1), 0, 4096);
  await world.clock.advance(90_000);
  expect(health.failing()).toMatchObject([{ name: 'segment upload' }]);

  failure = new Failure('denied', 'fenced', 'Fenced');
  await world.clock.advance(10_000);
  expect(health.failing()).toEqual([]);
});
