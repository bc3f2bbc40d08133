/** Write throttling for a guest that is faster than the cluster, on virtual time. */
import { expect, test } from 'vitest';
import { EngineFixture, smallSettings, volumeId } from '../testing/engine-fixture.ts';

const kib = 1024;
const settings = {
  ...smallSettings,
  segmentBytes: 64 * kib,

  segmentBuffersMax: 64,
  volumeSegmentsMax: 62,
  reclaimDeadShare: 0.95,
};

/** Concurrent uploads share the bandwidth, so those that start together end together. */
function shareStore(world: EngineFixture, msAlone: number): { readonly isIdle: () => boolean } {
  let running = 0;
  world.store.hook = async (operation) => {
    if (operation !== 'put-blob') return;
    running++;
    await world.clock.sleep((msAlone * running) / 2);
    running--;
  };
  return { isIdle: () => running === 0 };
}

test('writes beyond the buffer memory are throttled evenly to the upload rate', async () => {
  const world = new EngineFixture({ settings });
  const sizeBytes = 16 * 1024 * kib;
  await world.addVolume(sizeBytes);
  const engine = await world.engine();
  const volume = await engine.open(volumeId);
  shareStore(world, 20);
  const data = Buffer.alloc(8 * kib, 1);
  const waits: number[] = [];
  let written = 0;
  const writer = async () => {
    while (written < sizeBytes) {
      written += data.length;
      // Backwards, because a stream waits for its uploads and never fills the memory.
      const offset = sizeBytes - written;
      const begunMs = world.clock.monotonicMs();
      if (!volume.writeNow(offset, data, 0, data.length))
        await volume.write(offset, data, 0, data.length);
      waits.push(world.clock.monotonicMs() - begunMs);
    }
  };
  let done = false;
  const all = Promise.all(Array.from({ length: 16 }, writer)).then(() => {
    done = true;
  });
  while (!done) await world.clock.advance(1);
  await all;
  const late = waits.slice(waits.length / 2).sort((a, b) => a - b);
  const mean = late.reduce((sum, one) => sum + one, 0) / late.length;
  const p99 = late[Math.floor(late.length * 0.99)] ?? 0;
  expect(p99).toBeLessThan(mean * 1.5);
  await engine.close();
});

test('the uploader does not pause while a volume is at its memory limit', async () => {
  const world = new EngineFixture({
    settings: { ...settings, volumeSegmentsMax: 8, checkpointSegments: 1000 },
  });
  const sizeBytes = 100 * settings.segmentBytes;
  await world.addVolume(sizeBytes);
  const engine = await world.engine();
  const volume = await engine.open(volumeId);
  const store = shareStore(world, 20);
  const data = Buffer.alloc(8 * kib, 1);
  let done = false;
  const writer = async () => {
    for (let at = 0; at < sizeBytes; at += data.length)
      await volume.write(at, data, 0, data.length);
    done = true;
  };
  const all = writer();
  let idleMs = 0;
  while (!done) {
    await world.clock.advance(1);
    if (store.isIdle()) idleMs += 1;
  }
  await all;
  expect(idleMs).toBe(0);
  await engine.close();
});
