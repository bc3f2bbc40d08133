import { join } from 'node:path';
import protobuf from 'protobufjs';
import { expect, test } from 'vitest';
import type { DeviceStatus } from '../device-service.ts';
import { Decoder } from './decoder.ts';
import { Encoder } from './encoder.ts';
import { readStatus, writeStatus } from './messages.ts';

const sizes = { totalBytes: 9, freeBytes: 5, usedBytes: 4, deadBytes: 1 };
const bare: DeviceStatus = { state: 'failed', ...sizes, rows: 2, blobs: 3, quarantined: 0 };
const smart = { passed: false, checkedUs: 7, temperatureCelsius: 41, pendingSectors: 0 };
const disk = {
  health: 'hung',
  sinceUs: 1_700_000_000_000_000,
  isSetAside: true,
  latencyUs: 2_000_000,
  ioErrors: 3,
  timeouts: 1,
  mountPoint: '/srv/d1',
  fileSystem: 'xfs',
  blockDevice: '/dev/md0',
  drives: [
    { path: '/dev/sda', model: 'M', serial: 'S', rotational: false, smart },
    { path: '/dev/sdb' },
  ],
} as const;

function encoded(status: DeviceStatus): Decoder {
  const to = new Encoder();
  writeStatus(to, 1, status);
  const from = new Decoder(to.finish());
  from.field();
  return from;
}

test('a status carries its disk, if the node sends one', () => {
  expect(readStatus(encoded({ ...bare, disk }).message())).toStrictEqual({ ...bare, disk });
  expect(readStatus(encoded(bare).message())).toStrictEqual(bare);
});

test('the .proto file describes the disk', () => {
  const type = protobuf
    .loadSync(join(import.meta.dirname, '../proto/device.proto'))
    .lookupType('pileus.storage.v1.Status');
  const decoded = type.decode(encoded({ ...bare, disk }).bytes());
  const { passed: _isDefault, ...sent } = smart;
  const drives = [{ ...disk.drives[0], smart: sent }, disk.drives[1]];
  expect(type.toObject(decoded, { longs: Number })).toMatchObject({ disk: { ...disk, drives } });
});
