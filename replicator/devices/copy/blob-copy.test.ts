import { expect, test } from 'vitest';
import { Failure, systemClock } from '#common';
import { createMemoryDevice } from '#storage-node';
import { blobReadBytesMax, type DeviceService } from '#wire';
import { DeviceClient } from '../device-client.ts';
import { blobReplicaState, copyBlob } from './blob-copy.ts';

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
