import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { buildRing, decodeRingFile, encodeRingFile, parseRingSpec, type Ring } from '#ring';
import type { ClusterMap } from './cluster-map.ts';
import { DeviceIds } from './device-ids.ts';
import { type DataFolder, dataFolder } from './folder/data-folder.ts';
import { writeDevicesInUse } from './folder/devices-in-use.ts';
import { linkDevice } from './folder/link-device.ts';
import { targetOf } from './ring/ring-plan.ts';

const clusterId = 'some-cluster';
let root: string;
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'pileus-device-ids-'));
});
afterEach(() => fs.rmSync(root, { recursive: true }));

function ringOf(count: number): Ring {
  const devices = Array.from({ length: count }, (_, id) => ({
    id,
    region: 1,
    zone: id + 1,
    ip: '127.0.0.1',
    port: 6200,
    device: `d${id + 1}`,
    weight: 100,
  }));
  return buildRing(parseRingSpec({ part_power: 4, replicas: 3, overload: 0, devices })).ring;
}

const nextDeviceId = (folder: DataFolder, map: ClusterMap) =>
  new DeviceIds(folder).allocate(map, 1)[0];

const mapOf = (ring: Ring) => ({ clusterId, epoch: 1, ring, nodes: [] });

test('the ID of a removed device is not reused', () => {
  const folder = dataFolder(root);
  const left = targetOf(ringOf(5), { weights: {}, remove: ['d5'] });
  // The same holds after the ring was stored and more devices were removed.
  const read = decodeRingFile(encodeRingFile(left));
  const fewer = targetOf(read, { weights: {}, remove: ['d4'] });
  expect(nextDeviceId(folder, mapOf(fewer))).toBe(5);
});

test('IDs are not reused when an old ring file has dropped its trailing empty slots', async () => {
  const folder = dataFolder(root);
  const ring = ringOf(4);
  expect(nextDeviceId(folder, mapOf(ring))).toBe(4);
  await writeDevicesInUse(folder, new Map([['d5', 'mark']]));
  expect(nextDeviceId(folder, mapOf(ring))).toBe(5);
  fs.mkdirSync(folder.path('devices', 'd6'), { recursive: true });
  expect(nextDeviceId(folder, mapOf(ring))).toBe(6);
  const nodes = [{ name: 'far', host: 'far', port: 1, devices: [8] }];
  expect(nextDeviceId(folder, { ...mapOf(ring), nodes })).toBe(9);
});

test('machines that join at the same time get distinct device IDs', () => {
  const ids = new DeviceIds(dataFolder(root));
  const map = mapOf(ringOf(4));
  expect([ids.allocate(map, 2), ids.allocate(map, 1)]).toEqual([[4, 5], [6]]);
});

test("a former device's disk is refused as a new device, with a remedy", () => {
  const folder = dataFolder(join(root, 'data'));
  const path = join(root, 'disk');
  fs.mkdirSync(path);
  const link = () => linkDevice(folder, { clusterId, device: 'd6', path });
  const holds = (text: string) => fs.writeFileSync(join(path, 'device.json'), text);
  holds(JSON.stringify({ format: 1, device: '0'.repeat(32), cluster: clusterId }));
  expect(link).toThrow(withCode('folder-not-empty', 'was a device of this cluster'));
  holds(JSON.stringify({ format: 1, device: '0'.repeat(32), cluster: 'another' }));
  expect(link).toThrow(withCode('folder-not-empty', 'is a device of another cluster'));
  holds('{');
  expect(link).toThrow(withCode('folder-not-empty', 'is not empty'));
  fs.rmSync(join(path, 'device.json'));
  link();
  expect(fs.readlinkSync(folder.path('devices', 'd6'))).toBe(path);
});
