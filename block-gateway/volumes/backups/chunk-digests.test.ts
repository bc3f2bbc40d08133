import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  createMetrics,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { smallSettings } from '../../testing/engine-fixture.ts';
import { MemoryStore } from '../../testing/memory-store.ts';
import { createVolumes, type VolumesOfGateway } from '../volumes.ts';
import { mirrorCalls } from './mirror-calls.ts';

const chunk = 64 * 1024;
const end = Number.MAX_SAFE_INTEGER;
const sector = (byte: number) => Buffer.alloc(512, byte);

let store: MemoryStore;
let volumes: VolumesOfGateway;

const gateway = () =>
  createVolumes({
    tables: store.tables,
    blobs: store.blobs,
    disk: new MemoryDisk(),
    folder: '/log',
    clock: new VirtualClock(),
    random: seededRandom(1),
    settings: smallSettings,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    metrics: createMetrics(),
    gateway: 'gateway-1',
  });

beforeEach(async () => {
  store = new MemoryStore();
  volumes = await gateway();
});
afterEach(() => volumes.close());

/** A volume with the snapshot `s`. */
async function written(sizeBytes: number, writes: readonly [number, Buffer][]): Promise<string> {
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes });
  const { volume, release } = await volumes.open(id);
  for (const [offset, data] of writes) await volume.write(offset, data, 0, data.length);
  release();
  await volumes.snapshot(id, { id: 's' });
  return id;
}

const digests = (id: string, offset = 0, snapshot = 's') =>
  mirrorCalls(volumes).digests(id, { snapshot, offset, end });

test('digests depend on the content, and not on its history or the size of the volume', async () => {
  const far = 2 ** 36;
  const one = await written(far + 512, [
    [512, sector(1)],
    [far, sector(2)],
  ]);
  const other = await written(2 * far, [
    [far, sector(2)],
    [512, sector(7)],
    [512, sector(1)],
    [5 * chunk, sector(0)],
  ]);
  expect(await digests(one)).toMatchObject({ end, chunks: [0, far], damaged: [] });
  expect(await digests(other)).toEqual(await digests(one));
});

test('chunks overwrite all that a larger or a smaller volume has in them', async () => {
  const source = await written(chunk + 512, [[chunk, sector(1)]]);
  for (const sizeBytes of [chunk + 1024, 3 * chunk]) {
    const target = await written(sizeBytes, [
      [512, sector(2)],
      [chunk + 512, sector(3)],
    ]);
    const calls = mirrorCalls(volumes);
    for await (const batch of calls.chunks(source, 's', [0, chunk]))
      await calls.applyChanges(target, batch);
    await volumes.snapshot(target, { id: 'repaired' });
    expect(await digests(target, 0, 'repaired')).toEqual(await digests(source));
  }
});

test('a window ends after 4,096 allocated chunks', async () => {
  const writes = Array.from({ length: 4097 }, (_, at): [number, Buffer] => [
    at * chunk,
    sector(Number(at === 4096)),
  ]);
  const id = await written(2 ** 30, writes);
  expect(await digests(id)).toMatchObject({ end: 4096 * chunk, chunks: [] });
  expect(await digests(id, 4096 * chunk)).toMatchObject({ end, chunks: [4096 * chunk] });
});

test('a damaged chunk is reported', async () => {
  const data = sector(0x5a);
  const id = await written(2 ** 30, [[chunk, data]]);
  await volumes.close();
  for (const content of store.contents.values())
    if (content.includes(data)) content[content.indexOf(data)] = 0;
  volumes = await gateway();
  expect(await digests(id)).toMatchObject({ chunks: [], damaged: [chunk] });
});
