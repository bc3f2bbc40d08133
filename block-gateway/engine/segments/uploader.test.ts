import { expect, test } from 'vitest';
import { Failure, WorkHealth } from '#common';
import {
  advanceUntilSettled,
  EngineFixture,
  smallSettings,
  volumeId,
} from '../../testing/engine-fixture.ts';

test('failed uploads are no longer reported once the volume is taken over', async () => {
  const observers: { work?: WorkHealth } = {};
  const world = new EngineFixture({ observers });
  const health = new WorkHealth(world.clock);
  observers.work = health;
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

test('writes that a move holds back do not wait for the pause after a slow upload', async () => {
  const world = new EngineFixture({
    settings: { ...smallSettings, segmentBuffersMax: 32, volumeSegmentsMax: 32 },
  });
  const { segmentBytes } = world.settings;
  await world.addVolume(16 * segmentBytes);
  const volume = await (await world.engine()).open(volumeId);
  let written = 0;
  const writeUpTo = async (segments: number) => {
    for (; written < segments; written++)
      await volume.write(written * segmentBytes, Buffer.alloc(segmentBytes, 1), 0, segmentBytes);
  };
  world.store.hook = async (operation) => {
    if (operation === 'put-blob') await world.clock.sleep(3_000);
  };
  await advanceUntilSettled(
    world.clock,
    writeUpTo(1).then(() => volume.settle()),
  );
  world.store.hook = async () => {};
  await volume.windDown();
  const writing = writeUpTo(8);
  await world.clock.advance(100);
  expect(written).toBe(8);
  await writing;
});
