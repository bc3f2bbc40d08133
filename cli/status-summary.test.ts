import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { CloudInfo } from '#core/control/calls/call-results';
import { dataFolder } from '#membership/folder/data-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import { findLastBackup, recordBackup } from './backup/last-backup.ts';
import { renderStatus } from './commands/status.ts';
import { backupText, survivalLines } from './status-summary.ts';
import { renderWelcome } from './welcome.ts';

const gib = 2 ** 30;
const names = ['d1', 'd2', 'd3', 'd4'];
const note = 'Devices d1, d2, d3, d4 are on one disk, with 1024 of 1024 partitions';
const replicated = { code: null, freeBytes: 3 * gib, limitedBy: names };
const capacity = {
  ...{ usedBytes: gib, freeBytes: 3 * gib, rawUsedBytes: 3 * gib, rawFreeBytes: 9 * gib },
  policies: [replicated],
  sharedDrives: [names],
  sharedFileSystems: [names],
};
const device = { weight: 100, state: 'ok', condition: 'ok', usedBytes: 0, freeBytes: 0 };
const endpoints = { s3: 'http://here:8081', identity: 'http://here:8082/v3', api: 'http://here' };

/** A healthy new cloud, but for `changes`. */
const statusOf = (changes: object = {}) =>
  ({
    ...{
      healthy: true,
      problems: [],
      repaired: [],
      containers: [],
      missingRequirements: [],
      services: [],
    },
    ...{ version: '0.5.0', commit: null, uptimeSeconds: 7_200, replicas: 3, capacity, endpoints },
    ...{
      notes: [note],
      diskLoss: { survives: false, consequences: [], notes: [note] },
      ring: { state: 'none' },
    },
    machines: [{ ifLost: { survives: false } }],
    redundancy: { unavailable: 0 },
    ...{ processes: [], jobs: [], regions: [], accelerators: {}, datapaths: {} },
    resilience: { survives: null },
    devices: names.map((name) => ({ ...device, name })),
    copies: {
      copiedBytes: 0,
      scrubbedAt: null,
      fragments: {},
      reclaim: { mode: 'off' },
      irreparable: [],
    },
    ...changes,
  }) as unknown as CloudStatus;

const info = {
  only: 'storage',
  data: '/srv/pileus',
  endpoints: { ...endpoints, swift: 'http://here:8080/v1', volume: 'http://here/volume/v3' },
  admin: { username: 'admin', project: 'admin', domain: 'Default', password: 'secret' },
  s3: { access_key: 'key' },
} as unknown as CloudInfo;

test('status of a healthy new cloud has no partitions or device names', () => {
  expect(renderStatus(statusOf()).split('\n')).toEqual([
    'healthy, version 0.5.0, up for 2 h',
    'capacity: 1 GiB used, 3 GiB free of 4 GiB (3 replicas on 12 GiB raw)',
    'resilience: would not survive the loss of its disk, which holds all data',
    '  It takes three disks to survive one: mount an empty disk, and run `pileus disk add MOUNT_POINT --wait`',
    'backup: none recorded on this machine. To protect the cloud: pileus backup protect s3://BUCKET/PREFIX',
    '',
    'S3         http://here:8081',
    'details    pileus status --verbose',
  ]);
});

test('status shows the fill, the forecast, the largest consumers and the warning', () => {
  const fill = {
    ...{ percent: 84, devices: ['d2'], otherBytes: 40 * gib, warning: 'Nearly full' },
    ...{ rawGrowthBytesPerDay: gib, fullInSeconds: 9, fullAt: '2027-03-01T10:00:00.000Z' },
  };
  const largestBuckets = [{ name: 'lo\ngs', bytes: gib }];
  const space = { otherBytes: 2 * gib };
  const status = statusOf({ space, capacity: { ...capacity, fill, largestBuckets } });
  expect(renderStatus(status).split('\n').slice(0, 5)).toEqual([
    'healthy, version 0.5.0, up for 2 h, low on space',
    'capacity: 1 GiB used, 3 GiB free of 4 GiB (3 replicas on 12 GiB raw)',
    'filled: 84 % on the fullest disk (d2); full on about 2027-03-01, at 1 GiB raw a day',
    'used by: volumes, images and metadata 2 GiB; bucket lo\\ngs 1 GiB; other programs and file systems 40 GiB',
    'warning: Nearly full',
  ]);
});

test('status --verbose also has the internals', () => {
  const text = renderStatus(statusOf(), { verbose: true });
  for (const part of [note, 'until d1/d2/d3/d4 is full', 'scrub: ', 'its only machine', 'invite'])
    expect(text).toContain(part);
});

test('other notes, and what fits with each erasure code, need no --verbose', () => {
  const policies = [replicated, { ...replicated, code: '2+2', freeBytes: 4 * gib }];
  const notes = [note, 'The certificate expires'];
  const text = renderStatus(statusOf({ notes, capacity: { ...capacity, policies } }));
  expect(text).toContain('\nstill fits: 3 GiB as replicas; 4 GiB as 2+2\n');
  expect(text).toContain('\nThe certificate expires\n');
});

test.each([
  ['only some devices share a disk', { capacity: { ...capacity, sharedDrives: [['d1', 'd2']] } }],
  ['a device is unused', { devices: names.map((name, weight) => ({ ...device, name, weight })) }],
])('the note on placement is shown if %s', (_, changes) => {
  expect(renderStatus(statusOf(changes))).toContain(note);
});

test('only a cloud that survives the loss of a disk or a machine is said to', () => {
  const apart = { capacity: { ...capacity, sharedDrives: [] } };
  const cluster = (...verdicts: boolean[]) =>
    survivalLines(statusOf({ machines: verdicts.map((survives) => ({ ifLost: { survives } })) }));
  expect(survivalLines(statusOf({ ...apart, diskLoss: { survives: true } }))).toEqual([
    'would survive the loss of any one data disk, but not of this machine or the disk of its data folder',
  ]);
  const copied = (isKeyExported: boolean) =>
    survivalLines(
      statusOf({ ...apart, diskLoss: { survives: true, dataFolderCopy: { isKeyExported } } }),
    );
  expect(copied(true)).toEqual([expect.stringContaining('also that of its data folder')]);
  expect(copied(false)).toEqual([...copied(true), expect.stringContaining('master-key export')]);
  expect(survivalLines(statusOf({ ...apart, replicas: 1 }))).toEqual([
    expect.stringMatching(/^would not survive /),
    expect.stringContaining('pileus ring apply --replicas 3'),
  ]);
  expect(survivalLines(statusOf({ ...apart, diskLoss: { isUnknown: true } }))).toEqual([
    expect.stringMatching(/^unknown, because /),
  ]);
  expect(cluster(true, true, true)).toEqual(['would survive the loss of any one machine']);
  expect(cluster(false, true)).toEqual([expect.stringMatching(/^would not survive /)]);
});

test('a disk whose loss would not be survived comes with the cause and the remedy', () => {
  const consequences = [{ text: 'new objects would be refused', remedy: 'use another code' }];
  const changes = { capacity: { ...capacity, sharedDrives: [] }, diskLoss: { consequences } };
  expect(survivalLines(statusOf(changes))).toEqual([
    'would not survive the loss of this machine, or of one of its disks',
    'If that disk failed, new objects would be refused. Remedy: use another code',
  ]);
});

test('the verdict on one or two disks says what a further disk or fewer replicas would gain', () => {
  const follows = { replicasFollowDisks: true, diskLoss: { consequences: [] } };
  expect(survivalLines(statusOf({ ...follows, replicas: 1 }))).toEqual([
    expect.stringContaining('A bad block destroys the object that it hits'),
    expect.stringMatching(/^A second disk gets a copy of all data.*pileus disk add/),
  ]);
  expect(survivalLines(statusOf({ diskLoss: { isCrowded: true } })).at(-1)).toMatch(
    /^All 3 replicas are on that disk.*pileus ring apply --replicas auto/,
  );
  const two = { capacity: { ...capacity, sharedDrives: [names.slice(1)] }, replicas: 2 };
  expect(survivalLines(statusOf({ ...follows, ...two, diskLoss: { keepsData: true } }))).toEqual([
    expect.stringMatching(/^would lose no data with any one disk, but would stop serving/),
    expect.stringMatching(/^It takes three disks .*pileus disk add/),
  ]);
});

test('a device that did not open leaves the verdict on a cloud with one disk as it is', () => {
  const devices = names.map((name) => ({
    ...device,
    name,
    state: name === 'd2' ? 'failed' : 'ok',
  }));
  const changes = { devices, capacity: { ...capacity, sharedDrives: [['d1', 'd3', 'd4']] } };
  expect(survivalLines(statusOf(changes))).toEqual(survivalLines(statusOf()));
});

test('up suggests a server only where one can run', () => {
  const suggests = (only: 'all' | 'storage', coming: boolean) => {
    const missingRequirements = [
      { what: 'servers', reason: 'no QEMU', advice: 'install it', coming },
    ];
    const text = renderWelcome({ ...info, only }, statusOf({ missingRequirements }), {
      secrets: false,
    });
    return text.includes('pileus server create server1');
  };
  expect(suggests('all', true)).toBe(true);
  expect([suggests('all', false), suggests('storage', true)]).toEqual([false, false]);
});

test('up has the same summary, and the other endpoints with --verbose', () => {
  const text = renderWelcome(info, statusOf(), { secrets: false });
  expect(text).toMatch(
    /Health +healthy\n +Capacity +1 GiB used.*\n +Resilience +would not survive.*\n.*\n +Backup +none/,
  );
  expect(text).not.toMatch(/Keystone|partition|d1/);
  expect(renderWelcome(info, statusOf(), { secrets: false, isVerbose: true })).toContain(
    '  Keystone    http://here:8082/v3',
  );
  expect(renderWelcome(info, statusOf({ healthy: false }), { secrets: false })).toMatch(
    /Health +NOT HEALTHY.* pileus status/,
  );
});

function emptyFolder() {
  const folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-last-backup-')));
  onTestFinished(() => fs.rmSync(folder.root, { recursive: true }));
  return folder;
}

test('the latest backup is shown with its age, and a cut record counts as none', () => {
  const folder = emptyFolder();
  expect(findLastBackup(folder)).toBeUndefined();
  recordBackup(folder, { atMs: 0, place: '/mnt/old', flags: [] });
  recordBackup(folder, { atMs: 3_600_000, place: '/mnt/my usb/new', flags: [] });
  expect(backupText(findLastBackup(folder), 3 * 3_600_000)).toBe(
    'last made 2 h ago, to /mnt/my usb/new (users, keys and settings, but no objects or volumes)',
  );
  fs.truncateSync(folder.path('log', 'last-backup'), 30);
  expect(findLastBackup(folder)).toBeUndefined();
});

test('the record of a backup is readable under any umask, and an unreadable one is reported', () => {
  const folder = emptyFolder();
  const path = folder.path('log', 'last-backup');
  const umask = process.umask(0o077);
  onTestFinished(() => void process.umask(umask));
  recordBackup(folder, { atMs: 0, place: '/mnt/old', flags: [] });
  expect(fs.statSync(path).mode & 0o777).toBe(0o644);
  fs.rmSync(path);
  fs.mkdirSync(path);
  expect(backupText(findLastBackup(folder), 0)).toBe(
    'unknown, because log/last-backup cannot be read (EISDIR)',
  );
});

test.each([
  ['no-settings', '(incomplete: without IAM users and the settings of buckets)'],
  ['no-database', '(incomplete: without the database, which is in PostgreSQL)'],
] as const)('a backup with %s is not shown as complete', (flag, text) => {
  const folder = emptyFolder();
  recordBackup(folder, { atMs: 0, place: '/mnt/file', flags: [flag] });
  expect(backupText(findLastBackup(folder), 0)).toContain(`/mnt/file ${text}`);
});

test('a local backup that was deleted is said to be gone', () => {
  const folder = emptyFolder();
  const place = folder.path('backup');
  fs.writeFileSync(place, '');
  recordBackup(folder, { atMs: 0, place, flags: ['local'] });
  expect(backupText(findLastBackup(folder), 0)).toContain('(users, keys and settings');
  fs.rmSync(place);
  expect(backupText(findLastBackup(folder), 0)).toMatch(/backup, but that file is gone$/);
});
