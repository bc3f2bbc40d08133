import { expect, onTestFinished, test } from 'vitest';
import {
  createMetrics,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createVolumes } from '../volumes/volumes.ts';
import { compressSync, smallSettings } from './engine-fixture.ts';
import { MemoryStore } from './memory-store.ts';

const sizeBytes = 256 * 1024;
const random = seededRandom(1);

const gatewayOver = async ({ tables, blobs }: MemoryStore) => {
  const volumes = await createVolumes({
    tables,
    blobs,
    disk: new MemoryDisk(),
    folder: '/log',
    clock: new VirtualClock(),
    random,
    settings: smallSettings,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    metrics: createMetrics(),
    gateway: 'gateway-1',
    compress: compressSync,
  });
  onTestFinished(() => volumes.close());
  return volumes;
};

test('the deletion of any blob that a volume, snapshot or clone reads is reported', async () => {
  const store = new MemoryStore();
  const volumes = await gatewayOver(store);
  const create = async (from?: { volume: string }) =>
    (await volumes.create({ name: 'v', project: 'p', sizeBytes, ...(from && { from }) })).id;
  const overwrite = async (id: string) => {
    const { volume, release } = await volumes.open(id);
    await volume.write(0, random.bytes(sizeBytes), 0, sizeBytes);
    release();
  };
  const [id, parent] = [await create(), await create()];
  await overwrite(id);
  await volumes.snapshot(id, { id: 'before' });
  await overwrite(id);
  await overwrite(parent);
  const clone = await create({ volume: parent });
  await volumes.delete(parent);
  await volumes.close();

  const needed = new Set<string>();
  const { read } = store.blobs;
  store.blobs.read = (blob, ...range) => read(blob, ...range).finally(() => needed.add(blob));
  const reader = await gatewayOver(store);
  for (const [of, at] of [[id], [id, { snapshot: 'before' }], [clone]] as const) {
    const { volume, release } = await reader.openReadOnly(of, at);
    await volume.read(0, sizeBytes, Buffer.alloc(sizeBytes), 0);
    await release();
  }
  const stored = [...needed].filter((blob) => store.contents.has(blob));
  expect(stored.length).toBeGreaterThanOrEqual((3 * sizeBytes) / smallSettings.segmentBytes);
  for (const blob of stored) {
    const copy = store.survivors();
    const errors: string[] = [];
    copy.onWrongDeletion = ({ message }) => errors.push(message);
    await copy.blobs.delete(blob);
    expect(errors).toEqual([expect.stringContaining(blob)]);
  }
});

test('the deletion of the journal that alone holds a flushed write is reported', async () => {
  const store = new MemoryStore();
  const volumes = await gatewayOver(store);
  const request = { name: 'v', project: 'p', sizeBytes } as const;
  const { volume, release } = await volumes.open((await volumes.create(request)).id);
  await volume.write(0, random.bytes(4096), 0, 4096);
  await volume.flush();
  const [record = '', ...others] = store.contents.keys();
  expect([record.slice(-2), others]).toEqual(['.0', []]);
  const [deleted, trimmed] = [store.survivors(), store.survivors()];
  release();
  const errors: string[] = [];
  for (const copy of [deleted, trimmed])
    copy.onWrongDeletion = ({ message }) => errors.push(message);
  await deleted.blobs.delete(record);
  await trimmed.blobs.fenced.trim(record.slice(0, -2));
  expect(errors).toEqual([expect.stringContaining(record), expect.stringContaining(record)]);
});
