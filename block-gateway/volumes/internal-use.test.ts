/** The gateway's own work, such as releasing a snapshot, does not count as use of a volume. */
import { setImmediate } from 'node:timers/promises';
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
import { sectorBytes } from '../engine/units.ts';
import type { Volume } from '../engine/volume.ts';
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { OpenVolumes } from './open-volumes.ts';
import { createVolumes } from './volumes.ts';

test('a revert succeeds while the gateway releases a snapshot, but not while a client is attached', async () => {
  const { tables, blobs } = new MemoryStore();
  const volumes = await createVolumes({
    tables,
    blobs,
    gateway: 'one',
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    compress: compressSync,
    disk: new MemoryDisk(),
    folder: '/log',
    settings: smallSettings,
    clock: new VirtualClock(),
    random: seededRandom(1),
    metrics: createMetrics(),
  });
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 1024 * 1024 });
  const { volume, release } = await volumes.open(id);
  for (const snapshot of ['s', 't', 'u']) {
    await volume.write(0, Buffer.alloc(sectorBytes, snapshot), 0, sectorBytes);
    await volumes.snapshot(id, { id: snapshot });
  }
  await expect(volumes.revert(id, { snapshot: 's' })).rejects.toMatchObject({
    code: 'volume-in-use',
  });
  release();
  const [reverted] = await Promise.all([
    volumes.revert(id, { snapshot: 's' }),
    volumes.deleteSnapshot(id, 't'),
    volumes.usage(id),
    volumes.deleteSnapshot(id, 'u'),
  ]);
  expect(reverted).toMatchObject({ id });
  expect(await volumes.listSnapshots(id)).toMatchObject([{ id: 's' }]);
  const again = await volumes.open(id);
  const first = Buffer.alloc(sectorBytes);
  await again.volume.read(0, sectorBytes, first, 0);
  expect(first).toEqual(Buffer.alloc(sectorBytes, 's'));
  again.release();
  await volumes.close();
});

test('work that waits for the volume to close fails when a client attaches meanwhile', async () => {
  const opening = Promise.withResolvers<Volume>();
  const held = new OpenVolumes({
    clock: new VirtualClock(),
    settings: smallSettings,
    log: silentLogger,
    open: () => opening.promise,
    onLeft: () => {},
  });
  const recovery = held.within('v', async () => {});
  const handover = held.whileClosed('v', async () => {});
  // The handover waits for the recovery by now.
  await setImmediate();
  const client = held.open('v');
  await expect(handover).rejects.toMatchObject({ code: 'volume-in-use' });
  opening.resolve({} as Volume);
  await Promise.all([recovery, client]);
});
