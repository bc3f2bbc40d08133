/** Files that are deleted or swapped under a running device, on a real file system. */
// @slow

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  systemDisk,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { storageNodeSettings } from '../../settings.ts';
import type { DeviceStore } from '../device-store.ts';
import { openDevice } from '../open-device.ts';

const settings = {
  ...defaultsOf(storageNodeSettings),
  logFileBytes: 65_536,
  logAheadBytes: 8192,
  ownFileBytesMin: 20_000,
  reserveBytes: 0,
};
const [small, large] = [seededRandom(1).bytes(10_000), seededRandom(2).bytes(50_000)];
const keyOf = (at: number) => ({ id: String(at).padStart(32, '0'), hash: at });
const lost = { kind: 'unreachable', code: 'device-files-lost' };

let root: string;
let folder: string;
let clock: VirtualClock;
let device: DeviceStore;

const open = (more: { replaced: boolean; hasPeers: boolean }) =>
  openDevice({
    folder,
    settings,
    clock,
    disk: systemDisk,
    random: seededRandom(7),
    log: silentLogger,
    observers: noObservers,
    metrics: createMetrics(),
    deviceId: 'd'.repeat(32),
    ...more,
  });

beforeEach(async () => {
  root = fs.mkdtempSync(join(tmpdir(), 'pileus-guard-'));
  folder = join(root, 'd1');
  clock = new VirtualClock();
  device = await open({ replaced: false, hasPeers: true });
  await device.putBlob(keyOf(0), [large], {});
  // Two log files.
  for (let at = 1; at <= 9; at++) await device.putBlob(keyOf(at), [small], {});
});

afterEach(async () => {
  await device.close();
  fs.rmSync(root, { recursive: true });
});

function remove(...patterns: string[]): void {
  const paths = fs.globSync(patterns, { cwd: folder });
  expect(paths).not.toEqual([]);
  for (const path of paths) fs.rmSync(join(folder, path), { recursive: true });
}

function swapForCopy(): void {
  fs.renameSync(folder, `${folder}.old`);
  fs.cpSync(`${folder}.old`, folder, { recursive: true });
}

function unmount(): void {
  fs.renameSync(folder, `${folder}.old`);
  fs.mkdirSync(folder);
}

async function restart(): Promise<void> {
  await device.close();
  device = await open({ replaced: true, hasPeers: true });
}

test.each([
  ['all files are deleted', () => remove('*'), small],
  ['the log is deleted', () => remove('log'), small],
  ['the blobs are deleted', () => remove('blobs'), large],
  ['the folder is swapped for a copy', swapForCopy, small],
  ['the disk is unmounted', unmount, large],
])('the next write is refused when %s', async (_what, damage, content) => {
  damage();
  await expect(device.putBlob(keyOf(50), [content], {})).rejects.toMatchObject(lost);
  await expect(device.statBlob(keyOf(0))).rejects.toMatchObject(lost);
  await expect(device.status()).rejects.toThrow(withCode('device-files-lost', /restart the node/));
});

test.each([
  ['all files', ['*'], true],
  ['the log', ['log'], true],
  ['an old log file', ['log/00000001.log'], true],
  ['the files of log and index', ['log/*', 'index/*'], true],
  ['the index', ['index'], undefined],
  ['the files of the index', ['index/*'], undefined],
  ['the blob files', ['blobs/*/*'], undefined],
])('an idle device that loses %s fails, and opens again', async (_what, patterns, refilling) => {
  remove(...patterns);
  await expect(device.status()).rejects.toMatchObject(lost);
  await restart();
  const status = await device.status();
  expect([status.state, status.refilling]).toEqual(['ok', refilling]);
  await device.putBlob(keyOf(0), [large], {});
  expect(await device.readBlob(keyOf(0), 0, large.length)).toEqual(large);
});

test('a single deleted blob file is a corrupt blob, and the device keeps serving', async () => {
  const files = fs.globSync('blobs/*/*', { cwd: folder });
  remove(...files.filter((path) => fs.statSync(join(folder, path)).size > 0));
  expect((await device.status()).state).toBe('ok');
  await expect(device.readBlob(keyOf(0), 0, 10)).rejects.toMatchObject({ code: 'blob-corrupt' });
  for (const at of [0, 50]) await device.putBlob(keyOf(at), [large], {});
  await restart();
  for (const at of [0, 50]) expect(await device.readBlob(keyOf(at), 0, 1e6)).toEqual(large);
});

test('a loss is detected without a status request', async () => {
  remove('index');
  const state = async () => {
    await clock.advance(settings.upkeepIdleMs);
    return await device.statBlob(keyOf(0)).catch((error: unknown) => error);
  };
  await until(async () => expect(await state()).toMatchObject(lost));
});

test('nothing is written to the mount point, and the disk serves again when it is back', async () => {
  unmount();
  await expect(device.status()).rejects.toMatchObject(lost);
  await device.close();
  expect(fs.readdirSync(folder)).toEqual([]);
  fs.renameSync(`${folder}.old`, folder);
  await restart();
  expect(await device.readBlob(keyOf(0), 0, large.length)).toEqual(large);
});

test.each([[['log']], [['log/*']], [['log', 'index']], [['log/00000002.log']]])(
  'a device that lost %j while it was stopped is refilled',
  async (patterns) => {
    await device.close();
    remove(...patterns);
    await restart();
    await expect(device.statBlob(keyOf(9))).rejects.toMatchObject({ code: 'device-refilling' });
  },
);

test('the only replica keeps its blob files until its log is put back', async () => {
  await device.close();
  const [log, away] = [join(folder, 'log'), join(root, 'log')];
  fs.renameSync(log, away);
  const alone = { replaced: false, hasPeers: false };
  await expect(open(alone)).rejects.toMatchObject({ code: 'log-missing' });
  fs.renameSync(away, log);
  device = await open(alone);
  expect(await device.readBlob(keyOf(0), 0, large.length)).toEqual(large);
});
