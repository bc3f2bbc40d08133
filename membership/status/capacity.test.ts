import { expect, test } from 'vitest';
import { buildRing, parseRingSpec } from '#ring';
import { capacityOf, type DeviceUsage } from './capacity.ts';

const location = { region: 1, ip: 'host', port: 1, weight: 1 };
const ringDevices = [0, 1, 2].map((id) => ({ ...location, id, zone: id, device: `d${id + 1}` }));
const { ring } = buildRing(parseRingSpec({ part_power: 1, replicas: 3, devices: ringDevices }));

const devices = (...changes: readonly Partial<DeviceUsage>[]) =>
  new Map<number, DeviceUsage>(
    changes.map((change, id) => [
      id,
      { name: `d${id + 1}`, state: 'ok', usedBytes: 10, freeBytes: 90, ...change },
    ]),
  );

test('devices on one file system share its free space', () => {
  expect(
    capacityOf(ring, devices({}, {}, {}), { sharedFileSystems: [['d1', 'd2', 'd3']] }),
  ).toMatchObject({
    rawUsedBytes: 30,
    rawFreeBytes: 90,
    usedBytes: 10,
    freeBytes: 30,
  });
});

test('the fullest device limits the usable space, unless it has no partitions', () => {
  const found = capacityOf(ring, devices({}, {}, { freeBytes: 20 }, { freeBytes: 1 }));
  expect(found).toMatchObject({ rawFreeBytes: 201, freeBytes: 20 });
});

test('a failed or refilling device does not change the amount of stored data', () => {
  const failed = { state: 'failed', usedBytes: 0, freeBytes: 0 } as const;
  const refilling = { usedBytes: 1, refilled: { done: 0, partitions: 2 } };
  expect(capacityOf(ring, devices({}, failed, refilling))).toMatchObject({
    usedBytes: 10,
    freeBytes: 90,
  });
  expect(capacityOf(ring, devices(failed, failed, failed))).toMatchObject({
    usedBytes: 0,
    freeBytes: 0,
  });
});

test('a failed device does not raise the free space, because handoffs take its share', () => {
  const four = [...ringDevices, { ...location, id: 3, zone: 3, device: 'd4' }];
  const wide = buildRing(parseRingSpec({ part_power: 4, replicas: 3, devices: four })).ring;
  const oneFailed = devices({ state: 'failed' }, {}, {}, {});
  const together = { sharedFileSystems: [['d1', 'd2', 'd3', 'd4']] };
  expect(capacityOf(wide, devices({}, {}, {}, {}), together).freeBytes).toBe(30);
  expect(capacityOf(wide, oneFailed, together).freeBytes).toBe(30);
  expect(capacityOf(wide, devices({}, {}, {}, {})).freeBytes).toBe(120);
  expect(capacityOf(wide, oneFailed).freeBytes).toBe(90);
});
