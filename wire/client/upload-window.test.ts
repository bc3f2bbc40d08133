import { expect, onTestFinished, test } from 'vitest';
import { defaultsOf, VirtualClock } from '#common';
import { wireSettings } from '../settings.ts';
import { nodePair } from '../testing/node-pair.ts';
import { UploadWindow } from './upload-window.ts';

test("streams that exceed the connection's queue wait instead of failing", async () => {
  const { device, memory, close } = await nodePair({ settings: { pendingBytesMax: 1_048_576 } });
  onTestFinished(close);
  const chunk = Buffer.alloc(512 * 1024);
  const upload = async (_: unknown, hash: number) => {
    const writer = await device.openBlob({ id: String(hash).padStart(32, '0'), hash }, {});
    await writer.append([chunk]);
    await writer.commit();
  };
  await Promise.all(Array.from({ length: 16 }, upload));
  expect(await memory.status()).toMatchObject({ blobs: 16 });
});

test('throughput ignores idle time, and falls while a node stalls', async () => {
  const clock = new VirtualClock();
  const window = new UploadWindow(clock, defaultsOf(wireSettings));
  for (let part = 0; part < 10; part++) {
    await window.enter(1000);
    await clock.advance(10);
    window.leave(1000, 'acknowledged');
    await clock.advance(5000);
  }
  expect(window.bytesPerMs).toBeCloseTo(100, -1);
  await window.enter(1000);
  await clock.advance(1000);
  expect(window.bytesPerMs).toBeLessThan(10);
});
