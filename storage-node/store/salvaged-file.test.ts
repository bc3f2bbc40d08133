/** A store without other replicas opens although its log or its index has a bad sector. */
import * as fs from 'node:fs';
import * as os from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { type Disk, Failure, seededRandom, systemClock, systemDisk } from '#common';
import { MemoryIndex } from '../index/memory-index.ts';
import {
  CountedDevice,
  contentOf,
  countedSettings,
  keyOf,
  putBlobs,
  range,
  wrongBlobs,
} from '../testing/counted-device.ts';
import type { DeviceStore } from './device-store.ts';

const blobBytes = 1000;
const blobs = range(0, 40);
const settings = { ...countedSettings, logFileBytes: 16_384, directLog: true };
const alone = { settings, hasPeers: false };

async function filled() {
  const world = new CountedDevice();
  const device = await world.open(alone);
  await putBlobs(device, blobs, blobBytes);
  await device.close();
  const logs = (await world.disk.list('/device/log')).map(({ name }) => `/device/log/${name}`);
  return { world, logs };
}

async function countLost(device: DeviceStore): Promise<number> {
  const reads = await Promise.allSettled(
    blobs.map((at) => device.readBlob(keyOf(at), 0, blobBytes)),
  );
  for (const [at, read] of reads.entries())
    if (read.status === 'fulfilled') expect(read.value).toEqual(contentOf(at, blobBytes));
    else expect(read.reason.kind).toMatch(/corrupt|missing/);
  return reads.filter(({ status }) => status === 'rejected').length;
}

/** Leaves what ddrescue does: a readable file with zeroes in place of the bad block. */
async function rescue(world: CountedDevice, path: string, offset: number): Promise<void> {
  world.badBlocks.clear();
  const file = await world.disk.open(path, 'write');
  await file.write([Buffer.alloc(Math.min(4096, (await file.size()) - offset))], offset);
  await file.close();
}

test.each(['kept', 'lost'])('an error that passes costs no record (index %s)', async (how) => {
  const intact = await filled();
  for (const path of intact.logs) {
    const file = await intact.world.disk.open(path, 'read');
    for (let offset = 0; offset < (await file.size()); offset += 4096) {
      const world = await intact.world.killed();
      world.badBlocks.set(path, offset);
      const options = { ...alone, index: how === 'lost' ? new MemoryIndex() : world.index };
      const [first] = await Promise.allSettled([world.open(options)]);
      if (first.status === 'fulfilled') await first.value.close();
      else expect(first.reason.message).toContain(`The log file ${path} cannot be read`);
      world.badBlocks.clear();
      const device = await world.open(options);
      expect(await countLost(device), `${path} at ${offset}`).toBe(0);
      await device.close();
    }
  }
});

test.each(['kept', 'lost'])('any block of the log costs only its blobs (index %s)', async (how) => {
  const intact = await filled();
  for (const path of intact.logs) {
    const file = await intact.world.disk.open(path, 'read');
    for (let offset = 0; offset < (await file.size()); offset += 4096) {
      const world = await intact.world.killed();
      world.badBlocks.set(path, offset);
      const options = { ...alone, index: how === 'lost' ? new MemoryIndex() : world.index };
      let device = await world.open(options).catch(async (error: Error) => {
        expect(how === 'lost' || path === intact.logs.at(-1), 'the file is replayed').toBe(true);
        expect(error.message).toContain('ddrescue');
        await rescue(world, path, offset);
        return await world.open(options);
      });
      await putBlobs(device, [100], blobBytes);
      await device.close();
      device = await world.open(options);
      expect(await wrongBlobs(device, [100], blobBytes)).toEqual([]);
      expect(await countLost(device), `${path} at ${offset}`).toBeLessThanOrEqual(5);
      await device.close();
    }
  }
});

test('a disk that reads nothing else, or a store with peers, keeps its log as it is', async () => {
  const { world, logs } = await filled();
  const rebuilding = () => ({ ...alone, index: new MemoryIndex() });
  world.badBlocks.set(logs.at(-1) ?? '', 0);
  const failure = { code: 'disk-error' };
  await expect(world.open({ ...rebuilding(), hasPeers: true })).rejects.toMatchObject(failure);
  for (const path of logs.slice(-2)) world.unreadable.add(path);
  await expect(world.open(rebuilding())).rejects.toMatchObject(failure);
  world.unreadable.clear();
  world.badBlocks.clear();
  expect(await countLost(await world.open(rebuilding()))).toBe(0);
});

test('a disk that fails at random loses nothing', async () => {
  const intact = await filled();
  const random = seededRandom(1);
  for (let round = 0; round < 30; round++) {
    const world = await intact.world.killed();
    world.failsRead = () => random.below(10) <= round % 8;
    const options = { ...alone, index: new MemoryIndex() };
    const [first] = await Promise.allSettled([world.open(options)]);
    world.failsRead = () => false;
    if (first.status === 'rejected') expect(first.reason).toMatchObject({ code: 'disk-error' });
    const device = first.status === 'fulfilled' ? first.value : await world.open(options);
    expect(await countLost(device)).toBe(0);
    await device.close();
  }
});

test.each(['CURRENT', 'MANIFEST', '.ldb'])('an index with a bad %s is rebuilt', async (part) => {
  using temporary = fs.mkdtempDisposableSync(join(os.tmpdir(), 'pileus-sector-'));
  const bad = new Set<string>();
  const disk: Disk = {
    ...systemDisk,
    async open(path, mode) {
      const file = await systemDisk.open(path, mode);
      if (bad.has(path))
        file.read = () => Promise.reject(new Failure('unreachable', 'disk-error', 'I/O failed'));
      return file;
    },
    removeTree(path) {
      bad.clear();
      return systemDisk.removeTree(path);
    },
  };
  const options = { ...alone, disk, folder: temporary.path, index: undefined, clock: systemClock };
  const first = await new CountedDevice().open(options);
  await putBlobs(first, blobs, blobBytes);
  await first.close();
  const index = join(temporary.path, 'index');
  for (const name of fs.readdirSync(index)) if (name.includes(part)) bad.add(join(index, name));
  expect(bad.size).toBeGreaterThan(0);
  const device = await new CountedDevice().open(options);
  const lost = await countLost(device);
  await device.close();
  expect({ lost, bad: bad.size }).toEqual({ lost: 0, bad: 0 });
});
