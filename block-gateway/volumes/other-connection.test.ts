/** A client with several connections writes on one and flushes on another. */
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
import type { NbdClient } from '../nbd/exports.ts';
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { volumeExports } from './nbd-exports.ts';
import { createVolumes, type VolumesOfGateway } from './volumes.ts';

const bytes = 4096;
const client: NbdClient = { local: true, tls: false };

test('a FLUSH on one connection makes writes on others survive the loss of power', async () => {
  const clock = new VirtualClock();
  const random = seededRandom(1);
  const { tables, blobs } = new MemoryStore();
  const begin = (disk: MemoryDisk): Promise<VolumesOfGateway> =>
    createVolumes({
      tables,
      blobs,
      clock,
      gateway: 'one',
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      compress: compressSync,
      disk,
      folder: '/log',
      settings: smallSettings,
      random,
      metrics: createMetrics(),
    });
  const disk = new MemoryDisk();
  const volumes = await begin(disk);
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 1024 * 1024 });
  const connect = () => volumeExports(volumes).attach(id, { client, contexts: [], cut: () => {} });
  const [one, other] = [await connect(), await connect()];
  await one.device.write(0, Buffer.alloc(bytes, 0x11), 0, bytes);
  await other.device.flush();

  const again = await begin(disk.crash(random));
  const { volume, release } = await again.open(id);
  const seen = Buffer.alloc(bytes);
  await volume.read(0, bytes, seen, 0);
  expect(seen.equals(Buffer.alloc(bytes, 0x11))).toBe(true);
  release();
});
