/** The copy of the map that is stored on each device, as version 1 was first written. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { silentLogger } from '#common';
import { loadMap } from '../cluster-map.ts';
import { dataFolder } from '../folder/data-folder.ts';
import { readDevicesInUse } from '../folder/devices-in-use.ts';
import { restoreNewerMap } from '../map-copies.ts';

test('version 1 is read', async () => {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-device-ring-')));
  fs.mkdirSync(folder.path('devices', 'd2'), { recursive: true });
  const copy = folder.path('devices', 'd2', 'ring.json');
  fs.copyFileSync(join(import.meta.dirname, 'device-ring-1.json'), copy);
  await restoreNewerMap(folder, 'golden-cluster', silentLogger);
  const map = loadMap(folder);
  expect(map?.epoch).toBe(7);
  expect(map?.ring.devices.map((device) => device?.device)).toEqual(['d1', 'd2', 'd3', undefined]);
  expect(map?.ring.primaries(0)).toHaveLength(3);
  expect([...readDevicesInUse(folder)]).toEqual([
    ['d1', 'first'],
    ['d2', ''],
  ]);
  fs.rmSync(folder.root, { recursive: true });
});
