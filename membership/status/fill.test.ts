import { expect, test } from 'vitest';
import { buildRing, parseRingSpec } from '#ring';
import { capacityOf } from './capacity.ts';
import type { RingDeviceStatus } from './cloud-status.ts';
import { fillOf } from './fill.ts';

const gib = 2 ** 30;
const dayS = 86_400;
const ids = [0, 1, 2];
const specs = ids.map((id) => ({
  id,
  zone: id,
  device: `d${id + 1}`,
  ip: 'h',
  port: 1,
  weight: 1,
}));
const { ring } = buildRing(parseRingSpec({ part_power: 4, replicas: 3, devices: specs }));
const addDisk = 'mount an empty disk, and run `pileus disk add MOUNT_POINT --wait`';

const holding = (used: number, free = 100 - used) => ({
  usedBytes: used * gib,
  freeBytes: free * gib,
});

interface Setting {
  readonly gibPerDay?: number;
  readonly isShared?: boolean;
  readonly isCoded?: boolean;
  readonly state?: 'none' | 'running';
}

/** Three machines, each with a disk of 100 GiB beside the reserve. */
function fill(changes: readonly Partial<RingDeviceStatus>[], setting: Setting = {}) {
  const { gibPerDay, isShared, isCoded, state = 'none' } = setting;
  const devices = ids.map((id) => ({
    ...{ name: `d${id + 1}`, node: isShared ? 'm1' : `m${id + 1}`, state: 'ok', weight: 1 },
    ...{ totalBytes: 101 * gib, ...holding(10), ...changes[id] },
  })) as RingDeviceStatus[];
  const capacity = capacityOf(ring, new Map(devices.entries()), {
    sharedFileSystems: isShared ? [['d1', 'd2', 'd3']] : [],
    codes: isCoded ? [{ k: 2, m: 1 }] : [],
  });
  const growthBytesPerSecond = gibPerDay === undefined ? undefined : (gibPerDay * gib) / dayS;
  return fillOf(
    {
      devices,
      capacity: { ...capacity, sharedDrives: [] },
      replicas: 3,
      machines: [],
      ring: { state },
    },
    { nowMs: 0, reserveBytes: gib, growthBytesPerSecond },
  );
}

test('the warning begins when one disk is 80 % full, whatever the average', () => {
  expect(fill([{}, holding(79.9)])).toMatchObject({ percent: 79, devices: ['d2'], warning: null });
  expect(fill([{}, holding(80)])?.warning).toBe(
    `The disk of d2 on m2 is 80 % full, with 20 GiB left. Uploads fail when disks are full. Remedy: delete data, or ${addDisk} on m2`,
  );
  expect(fill([holding(81), holding(90)])?.warning).toMatch(/d2 on m2 is 90 %.*1 more is at least/);
  expect(fill([holding(90)], { state: 'running' })?.warning).toContain('wait for the ring change');
});

test('failed and drained devices do not count, and one at its quota is full', () => {
  const failed = { state: 'failed', ...holding(0, 0) } as const;
  expect(fill([failed, { weight: 0, ...holding(99) }])).toMatchObject({ percent: 10 });
  expect(fill([failed, failed, failed])).toBeUndefined();
  expect(fill([{ state: 'full' }])).toMatchObject({ percent: 100 });
});

test('other programs on a shared disk count once, and cause a warning only at 95 %', () => {
  const withFree = (free: number) => fill(Array(3).fill(holding(1, free)), { isShared: true });
  expect(withFree(12)).toMatchObject({ percent: 20, otherBytes: 85 * gib, warning: null });
  expect(withFree(4)?.warning).toBe(
    `The disk of d1, d2, d3 is nearly full: other programs take 93 GiB of it, and 4 GiB are left. Remedy: delete other programs' files, or ${addDisk}`,
  );
});

test.each([false, true])('the forecast is for the first disk (with a code: %s)', (isCoded) => {
  const disks = [holding(50), holding(10, 40)];
  const found = fill(disks, { gibPerDay: 1, isCoded });
  expect(found).toMatchObject({ rawGrowthBytesPerDay: 3 * gib, warning: null });
  expect((found?.fullInSeconds ?? 0) / dayS).toBeCloseTo(40);
  expect(found?.fullAt).toMatch(/^1970-02-10/);
  expect(fill(disks, { gibPerDay: 3, isCoded })?.warning).toContain(
    'The disk of d2 on m2 will be full in about 14 days',
  );
});

test.each([undefined, 0, -1, 1e-9])('a growth of %s GiB a day has no forecast', (gibPerDay) => {
  const found = fill([], gibPerDay === undefined ? {} : { gibPerDay });
  expect(found).toMatchObject({ fullInSeconds: null, fullAt: null, warning: null });
});
