/** A client keeps writing while all devices are full. */
import { expect, it } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  Failure,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { type Blobs, clusterSettings, createCluster, fixedPlacement } from '#quorum';
import { createMemoryDevice } from '#storage-node';
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { createVolumes } from './volumes.ts';

const blockBytes = 16 * 1024;
const blocks = 40;

async function start() {
  const clock = new VirtualClock();
  const shared = {
    clock,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    random: seededRandom(4),
    metrics: createMetrics(),
  };
  const devices = new Map([0, 1, 2, 3].map((number) => [number, createMemoryDevice()] as const));
  const cluster = createCluster({
    ...shared,
    ring: fixedPlacement([0, 1, 2], [3]),
    devices,
    salt: Buffer.alloc(16, 7),
    coordinator: 1,
    settings: defaultsOf(clusterSettings),
  });
  const disk = new MemoryDisk();
  // Only blobs are rejected; rows still have space.
  const room = { forBlobs: true, storedBlobs: 0 };
  const blobs: Blobs = Object.assign(Object.create(cluster.blobs), {
    put: async (...[chunks, options]: Parameters<Blobs['put']>) => {
      if (room.forBlobs) room.storedBlobs++;
      if (room.forBlobs) return await cluster.blobs.put(chunks, options);
      options?.onReleased?.('free');
      throw new Failure('busy', 'device-full', 'There is no room');
    },
  });
  const volumes = await createVolumes({
    ...shared,
    tables: cluster.tables,
    blobs,
    disk,
    folder: '/log',
    settings: smallSettings,
    gateway: 'gateway-1',
    compress: compressSync,
  });
  /** Advances the clock until `work` settles. */
  const until = async <T>(work: Promise<T>): Promise<T> => {
    let ended = false;
    const end = () => {
      ended = true;
    };
    work.then(end, end);
    for (let waited = 0; !ended; waited++) {
      if (waited > 1000) throw new Error('still waiting');
      await clock.advance(500);
    }
    return await work;
  };
  const request = { name: 'v', project: 'p', sizeBytes: blocks * blockBytes };
  const { id } = await until(volumes.create(request));
  const { volume, release } = await until(volumes.open(id));
  const write = (at: number) =>
    until(volume.write(at * blockBytes, Buffer.alloc(blockBytes, at + 1), 0, blockBytes));
  const end = async () => {
    await until(volumes.close());
    await cluster.close();
  };
  return {
    clock,
    tables: cluster.tables,
    devices,
    disk,
    room,
    volumes,
    until,
    id,
    volume,
    release,
    write,
    end,
  };
}

it('fails writes on a full cluster instead of blocking them, and resumes when there is space', async () => {
  const { clock, devices, volumes, until, id, volume, release, write, end } = await start();

  for (const device of devices.values()) device.setState('full');
  const begunMs = clock.monotonicMs();
  let written = 0;
  const full = { kind: 'busy', code: 'store-full' };
  const fill = async () => {
    for (; written < blocks; written++) await write(written);
  };
  await expect(fill()).rejects.toMatchObject(full);
  // Writes that fit in memory still succeed.
  expect(written).toBeGreaterThan(2);
  expect(clock.monotonicMs() - begunMs).toBeLessThan(30_000);
  await expect(until(volumes.snapshot(id, { id: 's' }))).rejects.toMatchObject(full);

  for (const device of devices.values()) device.setState('ok');
  await clock.advance(10_000);
  await fill();
  await until(volume.flush());
  const seen = Buffer.alloc(blocks * blockBytes);
  await until(volume.read(0, seen.length, seen, 0));
  for (let at = 0; at < blocks; at++) expect(seen[at * blockBytes]).toBe(at + 1);
  release();
  await end();
});

it('takes a trickle of flushed writes for as long as they fit in memory', async () => {
  const { clock, room, until, volume, release, end } = await start();
  room.forBlobs = false;
  const sector = Buffer.alloc(512, 1);
  for (let at = 0; at < 2 * smallSettings.volumeSegmentsMax; at++) {
    await until(volume.write(at * sector.length, sector, 0, sector.length));
    await until(volume.flush());
    await clock.advance(smallSettings.writeBackMs);
  }
  Object.assign(room, { forBlobs: true, storedBlobs: 0 });
  await clock.advance(smallSettings.retryMsMax + smallSettings.writeBackMs);
  // The segment that was refused and, without a rest for that time, one with all later writes.
  expect(room.storedBlobs).toBe(2);
  release();
  await end();
});

it('keeps an idle volume open while neither the cluster nor the log accepts its writes', async () => {
  const { clock, disk, room, volumes, until, id, release, write, end } = await start();
  room.forBlobs = false;
  disk.faults.capacityBytes = 0;
  await write(0);
  release();
  await clock.advance(smallSettings.idleCloseMs + 3 * smallSettings.closeTimeoutMs);
  const again = await until(volumes.open(id));
  const seen = Buffer.alloc(blockBytes);
  await until(again.volume.read(0, blockBytes, seen, 0));
  expect(seen[0]).toBe(1);
  again.release();
  // Deleting the volume does not require storing its writes first.
  await until(volumes.delete(id));
  await expect(volumes.get(id)).rejects.toMatchObject({ kind: 'missing' });
  await end();
});

it('deletes snapshots and volumes on a full cluster, which frees space', async () => {
  const { clock, devices, volumes, until, id, release, write, end } = await start();
  await write(0);
  for (const snapshot of ['one', 'two']) await until(volumes.snapshot(id, { id: snapshot }));
  const from = { volume: id, snapshot: 'two' };
  const clone = await until(volumes.create({ name: 'clone', project: 'p', from }));
  const blobs = async () => {
    const lists = [...devices.values()].map((device) => device.listBlobs({ limit: 100 }));
    return (await Promise.all(lists)).flat();
  };
  expect(await blobs()).not.toEqual([]);

  for (const device of devices.values()) device.setState('full');
  // The volume is still open, with writes that cannot be stored.
  await write(1);
  release();
  await until(volumes.deleteSnapshot(id, 'one'));
  await until(volumes.delete(id, { cascade: true }));
  await until(volumes.delete(clone.id));
  await clock.advance(10_000);
  for (const gone of [id, clone.id])
    await expect(volumes.get(gone)).rejects.toMatchObject({ kind: 'missing' });
  expect(await blobs()).toEqual([]);
  await end();
});
