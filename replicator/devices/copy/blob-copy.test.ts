import { expect, test } from 'vitest';
import { Failure, systemClock } from '#common';
import { createMemoryDevice } from '#storage-node';
import { blobReadBytesMax, type DeviceService, longReadBytes } from '#wire';
import { onHardDisk } from '../../../quorum/testing/hard-disk.ts';
import { TestReplicas } from '../../../quorum/testing/world.ts';
import { DeviceClient } from '../device-client.ts';
import { blobReplicaState, copyBlob } from './blob-copy.ts';
import { reconstructFragment } from './fragment-copy.ts';

const blob = { id: 'b'.repeat(32), hash: 3, length: 100 };
const peerOf = (service: DeviceService, timeoutMs = 600_000) =>
  new DeviceClient({ device: 1, service, clock: systemClock, timeoutMs });

test('a device counts as holding a blob only if the blob is readable', async () => {
  const device = createMemoryDevice();
  expect(await blobReplicaState(peerOf(device), blob)).toBe('missing');
  await device.putBlob(blob, [Buffer.alloc(blob.length)], {});
  expect(await blobReplicaState(peerOf(device), blob)).toBe('good');
  // A device of an earlier release that has the index entry but has lost the file.
  const readBlob: DeviceService['readBlob'] = async (_, offset, length) => {
    if (offset < blob.length && length > 0)
      throw new Failure('missing', 'file-missing', 'There is no such file or directory');
    return Buffer.alloc(0);
  };
  expect(await blobReplicaState(peerOf({ ...device, readBlob }), blob)).toBe('missing');
});

test('a copy to a device that hangs in its commit fails at the deadline', async () => {
  const large = { ...blob, length: blobReadBytesMax + 1 };
  const source = createMemoryDevice();
  await source.putBlob(large, [Buffer.alloc(large.length)], {});
  const never = () => new Promise<void>(() => {});
  const openBlob = async () => ({ append: async () => {}, commit: never, abort: never });
  const target = peerOf({ ...createMemoryDevice(), openBlob }, 50);
  expect(await copyBlob(large, [peerOf(source)], target, async () => {})).toMatchObject({
    outcome: 'failed',
    error: { code: 'deadline-passed' },
  });
});

test.each([false, true])(
  'hard disks are copied and decoded in long runs; remote: %s',
  async (far) => {
    const world = new TestReplicas({ fragments: 3 });
    const data = Buffer.alloc(2 * longReadBytes + 1000, 'eleven byte');
    await world.cluster().blobs.put([data], { code: { k: 2, m: 1 } });
    const [lengths] = world.devices.map(({ memory }) => onHardDisk(memory));
    const peers = world.devices.map(({ service }) => {
      if (far) service.contact = { isResponsive: true, sinceUs: 0, roundTripMs: 0 };
      return peerOf(service);
    });
    const { memory } = world.device(0);
    const [key = blob] = await memory.listBlobs({ limit: 1 });
    const [copied, decoded] = [createMemoryDevice(), createMemoryDevice()];
    const wait = async () => {};
    await copyBlob(key, peers, peerOf(copied), wait);
    expect(lengths).toHaveLength(far ? 5 : 2);
    const sources = peers.map((peer, index) => ({ peer, index })).slice(1);
    await reconstructFragment({ key, length: key.length, sources, target: peerOf(decoded), wait });
    expect(world.device(1).calls.get('readBlob')).toBe(far ? 6 : 3);
    const original = await memory.readBlob(key, 0, key.length);
    for (const target of [copied, decoded])
      expect(original.equals(await target.readBlob(key, 0, key.length))).toBe(true);
  },
);
