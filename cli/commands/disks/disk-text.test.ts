import { expect, test } from 'vitest';
import type { CloudStatus, RingDeviceStatus } from '#membership/status/cloud-status';
import { nodeJobs } from '#membership/status/jobs';
import type { NodeJob } from '#membership/status/peer-work';
import { renderStatus } from '../status.ts';
import { renderJobs } from './job-text.ts';

const nowMs = Date.parse('2026-01-31T12:00:00Z');

const gib = 2 ** 30;

function deviceOf(id: number): RingDeviceStatus {
  const isSlow = id === 700;
  return {
    ...{ region: 1, zone: 1, weight: 1, usedBytes: 0, freeBytes: 0, rows: 0, blobs: 0 },
    name: `d${id + 1}`,
    node: `m${Math.floor(id / 12)}`,
    state: isSlow ? 'failed' : 'ok',
    condition: isSlow ? 'slow' : 'ok',
    quarantined: 0,
    healed: 0,
    disk: {
      health: isSlow ? 'slow' : 'healthy',
      isSetAside: isSlow,
      sinceUs: 0,
      latencyUs: 412_300,
      ioErrors: 0,
      timeouts: 0,
      mountPoint: `/disks/${'x'.repeat(150)}`,
      drives: [{ path: '/dev/sdb', serial: 'A\nhealthy\u001b[2J' }],
    },
  };
}

function statusOf(devices: readonly RingDeviceStatus[]): CloudStatus {
  const jobs = devices.map(({ name, node }) => ({
    ...{ name: 'scrub', state: 'running', done: 1, total: 4 },
    subject: `device ${name}`,
    node,
  }));
  return {
    ...{
      repaired: [],
      containers: [],
      missingRequirements: [],
      notes: [],
      endpoints: {},
      ring: { state: 'none' },
    },
    ...{ version: '0.4.0', commit: '1a2b3c4d', uptimeSeconds: 7_200, pid: 7, replicas: 3 },
    capacity: {
      usedBytes: gib,
      freeBytes: 3 * gib,
      rawUsedBytes: 3 * gib,
      rawFreeBytes: 9 * gib,
      policies: [],
      sharedDrives: [],
    },
    ...{ processes: [], services: [], accelerators: {}, datapaths: {} },
    machines: [{ ifLost: { survives: false } }],
    devices,
    jobs,
    problems: devices.map(({ name }) => `device ${name} is full`),
    copies: { copiedBytes: 0, fragments: {}, reclaim: { mode: 'off' }, irreparable: [] },
  } as unknown as CloudStatus;
}

test('of 1,200 devices, status lists the one that needs attention', () => {
  const status = statusOf(Array.from({ length: 1200 }, (_, id) => deviceOf(id)));
  const text = renderStatus(status, { verbose: true });
  const lines = text.split('\n');
  expect(lines.length).toBeLessThan(55);
  expect(Math.max(...lines.map(({ length }) => length))).toBeLessThan(170);
  expect(text).toContain('1200 devices: 1199 ok, 1 slow');
  expect(text).toContain('and 1176 more problems');
  expect(text).toMatch(/^d701 +m58 +slow, set aside .* A\\nhealthy\\u001b\[2J +412\.3 ms/m);
  expect(text).toMatch(/^scrub +1200 in progress +25 %/m);
  expect(renderStatus(status, { all: true }).match(/^d\d+ /gm)).toHaveLength(2400);
});

test('status leads with health, version, capacity and problems, and has no internals', () => {
  const text = renderStatus(statusOf([deviceOf(0), deviceOf(700)]));
  expect(text.split('\n').slice(0, 4)).toEqual([
    'NOT HEALTHY, version 0.4.0 (1a2b3c4d), up for 2 h',
    'capacity: 1 GiB used, 3 GiB free of 4 GiB (3 replicas on 12 GiB raw)',
    expect.stringMatching(/^backup: none recorded/),
    '  ! device d1 is full',
  ]);
  expect(text.match(/^d\d+ /gm)).toEqual(['d701 ']);
  expect(text).not.toMatch(/rows|blobs|garbage|scrub|pid/);
});

test('a job shows its progress and expected end, or why it is paused', () => {
  const scrub = { name: 'scrub', state: 'running', total: 2 ** 40, unit: 'bytes' } as const;
  const jobs: NodeJob[] = nodeJobs('m1', [
    [{ ...scrub, subject: 'device 1', done: 2 ** 39, expectedEndAt: '2026-01-31T13:00:00.000Z' }],
    [
      {
        ...scrub,
        subject: '/srv/pileus/devices/d2/stores/1',
        done: 0,
        expectedEndAt: '2026-02-03T12:00:00.000Z',
      },
      {
        name: 'resharding',
        state: 'paused',
        done: 7,
        unit: 'rows',
        pausedBecause: 'device 0 is full',
      },
      { name: 'expiry', state: 'idle', lastEndedAt: '2026-01-31T11:55:00.000Z' },
    ],
  ]);
  const rows = renderJobs(jobs, { showsAll: false, nowMs }).join('\n').split('\n').slice(2);
  expect(rows.map((row) => row.split(/ {2,}/))).toEqual([
    ['expiry', '-', '-', '-', 'idle; last round ended 5 min ago'],
    ['resharding', '-', '7 rows', 'unknown', 'paused: device d1 is full'],
    ['scrub', 'device d2', '25 % of 2 TiB', 'in 3.0 days', 'running'],
  ]);
});
