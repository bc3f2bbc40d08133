import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { silentLogger } from '#common';
import { buildRing, parseRingSpec } from '#ring';
import { type ClusterMap, loadMap, saveMap } from './cluster-map.ts';
import { type DataFolder, dataFolder } from './folder/data-folder.ts';
import { readDevicesInUse, writeDevicesInUse } from './folder/devices-in-use.ts';
import { restoredFiles } from './folder/file-copies.ts';
import { copyMap, disksInUse, restoreNewerMap } from './map-copies.ts';

const clusterId = 'some-cluster';
let folder: DataFolder;

beforeEach(() => {
  folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-map-copies-')));
});
afterEach(() => fs.rmSync(folder.root, { recursive: true }));

function mapOf(epoch: number, count: number): ClusterMap {
  const devices = Array.from({ length: count }, (_, id) => ({
    id,
    region: 1,
    zone: id + 1,
    ip: '127.0.0.1',
    port: 6200,
    device: `d${id + 1}`,
    weight: 100,
  }));
  const { ring } = buildRing(parseRingSpec({ part_power: 4, replicas: 3, overload: 0, devices }));
  return { clusterId, epoch, ring, nodes: [] };
}

function putDisk(device: string, mark: string, cluster = clusterId): void {
  const place = folder.path('devices', device);
  fs.rmSync(place, { recursive: true, force: true });
  fs.mkdirSync(place, { recursive: true });
  const identity = { format: 1, device: '0'.repeat(32), cluster, mark };
  fs.writeFileSync(join(place, 'device.json'), JSON.stringify(identity));
}

/** Stores the map and its copies, as a start or a ring change does. */
async function goBy(map: ClusterMap, disks: Readonly<Record<string, string>>): Promise<void> {
  const marks = new Map(Object.entries(disks));
  saveMap(folder, map);
  await copyMap(folder, map, silentLogger, marks);
  await writeDevicesInUse(folder, marks);
}

const backUp = () => fs.cpSync(folder.path('ring'), folder.path('backup'), { recursive: true });
const restore = () => {
  fs.rmSync(folder.path('ring'), { recursive: true });
  if (fs.existsSync(folder.path('backup')))
    fs.renameSync(folder.path('backup'), folder.path('ring'));
};

test('a ring from a backup is replaced by the newer one on the devices', async () => {
  for (const device of ['d1', 'd2', 'd3']) putDisk(device, `${device}-first`);
  const first = { d1: 'd1-first', d2: 'd2-first', d3: 'd3-first' };
  await goBy(mapOf(1, 3), first);
  fs.writeFileSync(folder.path('ring', 'change.json'), '{}');
  backUp();
  putDisk('d2', 'd2-second');
  putDisk('d4', 'd4-first');
  await goBy(mapOf(5, 4), { ...first, d2: 'd2-second', d4: 'd4-first' });
  restore();
  await restoreNewerMap(folder, clusterId, silentLogger);
  expect(loadMap(folder)?.epoch).toBe(5);
  expect(loadMap(folder)?.ring.devices.length).toBe(4);
  expect(readDevicesInUse(folder).get('d2')).toBe('d2-second');
  expect(fs.existsSync(folder.path('ring', 'change.json'))).toBe(false);
  expect(restoredFiles(folder).join()).toContain("was older (1) than the devices' (5)");

  // Another cluster's copies are ignored, and so are copies older than the folder's map.
  await restoreNewerMap(folder, 'another-cluster', silentLogger);
  await restoreNewerMap(folder, clusterId, silentLogger);
  expect(restoredFiles(folder)).toHaveLength(1);
});

test('a missing ring is restored from the devices', async () => {
  putDisk('d1', 'only');
  await goBy(mapOf(2, 3), { d1: 'only' });
  restore();
  await restoreNewerMap(folder, clusterId, silentLogger);
  expect(loadMap(folder)?.epoch).toBe(2);
});

test('a disk that was replaced after the backup stays in use, and its predecessor does not', async () => {
  for (const device of ['d1', 'd2']) putDisk(device, `${device}-first`);
  await goBy(mapOf(1, 3), { d1: 'd1-first', d2: 'd2-first' });
  backUp();
  const old = fs.mkdtempSync(folder.path('old-'));
  fs.cpSync(folder.path('devices', 'd2'), old, { recursive: true });
  putDisk('d2', 'd2-second');
  await goBy(mapOf(1, 3), { d1: 'd1-first', d2: 'd2-second' });
  const current = folder.path('devices', 'd2');
  expect((await disksInUse(folder, clusterId)).get('d2')).toBe('d2-second');
  restore();
  expect((await disksInUse(folder, clusterId)).get('d2')).toBe('d2-second');
  await writeDevicesInUse(folder, await disksInUse(folder, clusterId));
  fs.rmSync(current, { recursive: true });
  fs.renameSync(old, current);
  expect((await disksInUse(folder, clusterId)).get('d2')).toBe('d2-second');
});
