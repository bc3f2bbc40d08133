/** The clock is set back while a volume with retention is being written. */
import { expect, test } from 'vitest';
import {
  createMetrics,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { createVolumes } from './volumes.ts';

const bytes = 4096;
const originUs = 1_700_000_000_000_000;

class SetClock extends VirtualClock {
  backMs = 0;

  override nowUs(): number {
    return super.nowUs() - this.backMs * 1000;
  }
}

test('a time that the clock passed twice resolves to its second occurrence', async () => {
  const clock = new SetClock(originUs);
  const { tables, blobs } = new MemoryStore();
  const volumes = await createVolumes({
    tables,
    blobs,
    clock,
    gateway: 'one',
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    compress: compressSync,
    disk: new MemoryDisk(),
    folder: '/log',
    settings: smallSettings,
    random: seededRandom(1),
    metrics: createMetrics(),
    secret: Buffer.alloc(32, 5),
  });
  const during = async <T>(work: Promise<T>): Promise<T> => {
    let done = false;
    work
      .catch(() => undefined)
      .finally(() => {
        done = true;
      });
    while (!done) await clock.advance(1);
    return await work;
  };
  const sizeBytes = 1024 * 1024;
  const made = await volumes.create({ name: 'v', project: 'p', sizeBytes, retentionS: 3600 });
  const { volume, release } = await during(volumes.open(made.id));
  const write = (content: number) =>
    during(volume.write(0, Buffer.alloc(bytes, content), 0, bytes));
  const contentAt = async (atMs: number) => {
    const point = await during(volumes.openReadOnly(made.id, { atMs: originUs / 1000 + atMs }));
    const seen = Buffer.alloc(bytes);
    await during(point.volume.read(0, bytes, seen, 0));
    await during(point.release());
    return seen[0];
  };
  await clock.advance(1_000);
  await write(1);
  await clock.advance(10_000);
  await write(2);
  clock.backMs = 5_000;
  await clock.advance(2_000);
  await write(3);
  await clock.advance(10_000);
  expect(await contentAt(5_000)).toBe(1);
  expect(await contentAt(9_500)).toBe(3);
  release();
});
