import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { createMetrics, noObservers, silentLogger, systemClock } from '#common';
import { withCode } from '#common/testing/failures';
import { saveMap } from '#membership/cluster-map';
import { closeDevices } from '#membership/disks/close-devices';
import { dataFolder } from '#membership/folder/data-folder';
import { ensureMap } from '#membership/ring/first-map';
import { targetOf } from '#membership/ring/ring-plan';
import { readSettings } from '../settings.ts';
import { systemMachine } from '../workers/system-machine.ts';
import { openDevices } from './devices.ts';

const root = fs.mkdtempSync(join(tmpdir(), 'pileus-devices-'));
afterAll(() => fs.rmSync(root, { recursive: true }));

test.each([
  { setting: 1, ring: 3, refilling: true },
  { setting: 3, ring: 1, refilling: undefined },
])(
  'the ring decides whether an empty disk is refilled: %j',
  async ({ setting, ring, refilling }) => {
    const folder = dataFolder(fs.mkdtempSync(join(root, 'data-')));
    const text = `cloud: {devices: 3, replicas: ${setting}, partPower: 4}\n`;
    fs.writeFileSync(folder.path('settings.yaml'), text);
    const [clusterId, settings] = ['cluster-1', readSettings(folder)];
    const map = await ensureMap(folder, clusterId, settings);
    const changed = targetOf(map.ring, { weights: {}, remove: [], replicas: ring });
    saveMap(folder, { ...map, epoch: 2, ring: changed });
    const machine = systemMachine();
    const context = {
      ...machine,
      machine,
      clusterId,
      settings,
      log: silentLogger,
      observers: noObservers,
    };
    const open = () => openDevices(folder, [1], { ...context, metrics: createMetrics() });
    await closeDevices(await open(), systemClock);
    fs.rmSync(folder.path('devices', 'd2'), { recursive: true });
    const devices = await open();
    const status = await devices.get(1)?.status();
    await closeDevices(devices, systemClock);
    expect([status?.state, status?.refilling]).toEqual(['ok', refilling]);
  },
);

test('an empty mount point is not mistaken for a new disk', async () => {
  const folder = dataFolder(fs.mkdtempSync(join(root, 'data-')));
  const [clusterId, settings] = ['cluster-1', readSettings(folder)];
  await ensureMap(folder, clusterId, settings);
  const machine = systemMachine();
  const context = {
    ...machine,
    machine,
    clusterId,
    settings,
    log: silentLogger,
    observers: noObservers,
  };
  const open = () => openDevices(folder, [1], { ...context, metrics: createMetrics() });
  await closeDevices(await open(), systemClock);
  const place = fs.realpathSync(folder.path('devices', 'd2'));
  fs.mkdirSync(folder.path('ring', 'mount-points'));
  fs.writeFileSync(folder.path('ring', 'mount-points', 'd2'), place);
  fs.renameSync(place, `${place}.disk`);
  fs.mkdirSync(place);
  await expect(open()).rejects.toThrow(
    withCode('device-files-lost', `No disk is mounted on ${place}`),
  );
  expect(fs.readdirSync(place)).toEqual([]);

  fs.renameSync(`${place}.disk`, place);
  const devices = await open();
  const status = await devices.get(1)?.status();
  await closeDevices(devices, systemClock);
  expect([status?.state, status?.refilling]).toEqual(['ok', undefined]);
});
