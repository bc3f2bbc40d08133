import { expect, onTestFinished, test } from 'vitest';
import { defaultsOf, seededRandom, VirtualClock } from '#common';
import { wireSettings } from '../settings.ts';
import { identities, type NodePairOptions, nodePair } from '../testing/node-pair.ts';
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

test('over TLS, parts grow on a fast link and arrive whole between small requests', async () => {
  const { node, other } = await identities('test-cluster');
  const lengths: number[] = [];
  const service: NodePairOptions['service'] = (memory) => ({
    ...memory,
    status: () => memory.status(),
    statBlob: (key) => memory.statBlob(key),
    openBlob: async (...args) => {
      const writer = await memory.openBlob(...args);
      const append: typeof writer.append = (chunks, released) => {
        lengths.push(...chunks.map(({ length }) => length));
        return writer.append(chunks, released);
      };
      return { append, commit: () => writer.commit(), abort: () => writer.abort() };
    },
  });
  // No virtual time passes, so the link counts as fast after its first parts.
  const { device, memory, close } = await nodePair({
    ...{ clock: new VirtualClock(), address: { host: '127.0.0.1', port: 0 }, service },
    ...{ serverTls: node, clientTls: other, settings: { transport: 'framed' } },
  });
  onTestFinished(close);
  const key = { id: '1'.repeat(32), hash: 1 };
  const chunk = Buffer.alloc(3 * 1024 * 1024, seededRandom(1).bytes(10_007));
  const writer = await device.openBlob(key, {});
  for (let count = 0; count < 3; count++)
    await Promise.all([writer.append([chunk]), device.status(), device.statBlob(key)]);
  await writer.commit();
  expect([lengths[0], Math.max(...lengths)]).toEqual([256 * 1024, 2 * 1024 * 1024]);
  for (let at = 0; at < 9; at++) {
    const [stored, from] = [await memory.readBlob(key, at << 20, 1 << 20), (at % 3) << 20];
    expect(stored.equals(chunk.subarray(from, from + (1 << 20)))).toBe(true);
  }
});
