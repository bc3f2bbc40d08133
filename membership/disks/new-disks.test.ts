import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { dataFolder } from '../folder/data-folder.ts';
import { checkAddedFolders } from './add-disks.ts';
import { checkNewDisks, checkUnshared } from './new-disks.ts';

const root = fs.mkdtempSync(join(tmpdir(), 'pileus-new-disks-'));
afterAll(() => fs.rmSync(root, { recursive: true }));
const folder = dataFolder(join(root, 'data'));
const plain = fs.mkdtempSync(join(root, 'plain-'));

/** Devices and folders are given by the mount points of their file systems. `?` is unknown. */
const check = (devices: string, folders: string, replaces?: number) => () => {
  const own = (devices.match(/\S+/g) ?? []).map((mountPoint) => {
    const disk = mountPoint === '?' ? undefined : { mountPoint, drives: [] };
    return { machine: '', disk, usedBytes: 0, freeBytes: 0 };
  });
  const added = folders.split(' ').map((mountPoint) => ({ path: 'folder', mountPoint }));
  checkUnshared(added, { own: new Map(own.entries()), home: '/srv', replaces: replaces ?? -1 });
};

test.each([
  ['/a /b', '/srv', 'the data folder'],
  ['/a /b', '/', 'the operating system'],
  ['/a /b', '/b', 'd2'],
  ['/srv /srv', '/a /b /srv', 'd1, d2, the data folder'],
  ['', '/a /b /', 'the operating system'],
  ['?', '/srv', 'the data folder'],
])('beside devices on "%s", folders on "%s" are refused', (devices, folders, sharers) => {
  expect(check(devices, folders)).toThrow(withCode('not-mounted', `as ${sharers}.`));
});

test.each([
  ['/a /b', '/c'],
  ['/srv /srv', '/srv'],
  ['/srv /srv', '/a /a /b'],
  ['', '/ / /a'],
])('beside devices on "%s", folders on "%s" are taken', (devices, folders) => {
  expect(check(devices, folders)).not.toThrow();
});

test('a replacement may share what its predecessor shared', () => {
  expect(check('/a /srv', '/srv', 1)).not.toThrow();
  expect(check('/a /srv', '/srv', 0)).toThrow(withCode('not-mounted'));
});

test('a folder must exist, be empty and be named once, even if it may be shared', async () => {
  const checked = (...paths: string[]) => checkNewDisks(folder, { paths, allowShared: true });
  await expect(checked(join(root, 'none'))).rejects.toThrow(withCode('no-such-folder'));
  await expect(checked(root)).rejects.toThrow(withCode('folder-not-empty'));
  await expect(checked(plain, `${plain}/.`)).rejects.toThrow(withCode('bad-arguments'));
  await checked(plain);
});

test('a caller that may only add mounted disks learns nothing about other folders', async () => {
  const membership = { map: { clusterId: 'c' }, view: { devices: [] } };
  const parts = { folder, membership, replicator: { status: () => ({}) } } as never;
  const checked = (path: string) => checkAddedFolders(parts, { paths: [path], mounted: true });
  for (const path of [plain, join(root, 'none')])
    await expect(checked(path)).rejects.toThrow(withCode('not-mounted'));
  // /proc is a mount point on every machine, and is not empty.
  await expect(checked('/proc')).rejects.toThrow(
    withCode('folder-not-empty', '/proc is not empty'),
  );
});
