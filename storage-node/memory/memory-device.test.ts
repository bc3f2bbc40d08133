import { expect, test } from 'vitest';
import type { RowKey, RowWrite } from '#wire';
import { deviceServiceContract } from '../../wire/device-service.contract.ts';
import { createMemoryDevice } from './memory-device.ts';

deviceServiceContract('the memory twin', async () => ({
  device: createMemoryDevice(),
  close: async () => {},
}));

const key: RowKey = { table: 't', partition: 'p', sort: 's', hash: 1 };
const write: RowWrite = {
  key,
  version: { timeUs: 1, coordinator: 1 },
  deleted: false,
  meta: Buffer.from('m'),
  bytes: 1,
  body: Buffer.from('b'),
};

test('a damaged row is corrupt, not missing, until the same version is accepted again', async () => {
  const device = createMemoryDevice();
  await device.acceptRow(write);
  expect(device.damageRow(key)).toBe(true);
  await expect(device.readRow(key, { body: false })).rejects.toMatchObject({ kind: 'corrupt' });
  expect((await device.status()).quarantined).toBe(1);
  await device.acceptRow(write);
  expect(await device.readRow(key, { body: true })).toMatchObject({ body: write.body });
  expect(await device.status()).toMatchObject({ quarantined: 0, healed: 1 });
});

test('a full device refuses new and growing rows, and takes tombstones and rows that keep their size', async () => {
  const device = createMemoryDevice();
  await device.acceptRow(write);
  device.setState('full');
  const again = { ...write, version: { timeUs: 2, coordinator: 1 } };
  const full = { kind: 'busy', code: 'device-full' };
  const other = { ...again, key: { ...key, sort: 'other' } };
  await expect(device.acceptRow(other)).rejects.toMatchObject(full);
  await expect(device.acceptRow({ ...again, meta: Buffer.alloc(100) })).rejects.toMatchObject(full);
  expect(await device.acceptRow(again)).toMatchObject({ outcome: 'ok' });
  const empty = Buffer.alloc(0);
  const tombstone = { deleted: true, meta: empty, body: empty, bytes: 0 };
  const version = { timeUs: 3, coordinator: 1 };
  expect(await device.acceptRow({ ...write, ...tombstone, version })).toMatchObject({
    outcome: 'ok',
  });
});

test('a full device accepts writes marked `frees` down to their floor', async () => {
  const device = createMemoryDevice();
  device.setState('full', 8000);
  const full = { kind: 'busy', code: 'device-full' };
  const blobOf = (digit: string) => ({ id: digit.repeat(32), hash: 1 });
  const content = [Buffer.alloc(4000)];
  await expect(device.putBlob(blobOf('1'), content, {})).rejects.toMatchObject(full);
  await device.putBlob(blobOf('1'), content, { frees: true });
  await expect(device.putBlob(blobOf('2'), content, { frees: true })).rejects.toMatchObject(full);
  const row = { ...write, meta: Buffer.alloc(1500), frees: true };
  expect(await device.acceptRow(row)).toMatchObject({ outcome: 'ok' });
  const other = { ...row, key: { ...key, sort: 'other' } };
  await expect(device.acceptRow(other)).rejects.toMatchObject(full);
  await device.deleteBlob(blobOf('1'));
  expect(await device.acceptRow(other)).toMatchObject({ outcome: 'ok' });
});
