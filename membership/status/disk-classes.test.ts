import { expect, test } from 'vitest';
import { buildClusterRing, growRing } from '#ring';
import { specOf } from '../../ring/testing/layouts.ts';
import { capacityOf } from './capacity.ts';
import { classNotes } from './class-notes.ts';
import type { RingDeviceStatus } from './cloud-status.ts';
import { fillOf } from './fill.ts';

const gib = 2 ** 30;
const dayS = 86_400;
const spec = specOf(
  [1, 2, 3].map(() => [100, 1000]),
  4,
);
const mixed = buildClusterRing(spec);

/** Each machine has an SSD of 100 GiB, which is nearly full, and a hard disk of 1,000 GiB. */
const devices = spec.devices.map(({ id, weight, ip }) => {
  const used = id % 2 === 0 ? 85 : 255;
  const space = { usedBytes: used * gib, freeBytes: (weight - used) * gib };
  return {
    name: `d${id + 1}`,
    node: ip,
    state: 'ok',
    class: id % 2 ? 'hdd' : 'ssd',
    weight,
    ...space,
  };
}) as RingDeviceStatus[];
const lines = new Map(devices.entries());

function withClasses(ssd: number) {
  const classes = {
    detected: new Map(devices.map((one, id) => [id, one.class ?? 'ssd'])),
    sizes: new Map(devices.map(({ weight }, id) => [id, weight])),
    neededBytes: { ssd, hdd: 0 },
  };
  return growRing({ spec, old: mixed, growth: { widths: [], classes } }, buildClusterRing);
}

test('each class has its space and forecast, and what fits is the sum of both', () => {
  const capacity = { ...capacityOf(withClasses(0), lines), sharedDrives: [] };
  expect(capacity).toMatchObject({ usedBytes: 340 * gib, freeBytes: (15 + 745) * gib });
  expect(capacity.classes).toMatchObject([
    { name: 'ssd', devices: ['d1', 'd3', 'd5'], isUsed: true, rawFreeBytes: 45 * gib },
    { name: 'hdd', devices: ['d2', 'd4', 'd6'], isUsed: true, rawUsedBytes: 765 * gib },
  ]);
  const fill = fillOf(
    { devices, capacity, replicas: 3, machines: [], ring: { state: 'none' } },
    { nowMs: 0, reserveBytes: 0, growthBytesPerSecond: (4 * gib) / dayS },
  );
  const days = fill?.classes?.map(({ fullInSeconds }) => Math.round((fullInSeconds ?? 0) / dayS));
  expect(days).toEqual([15, 248]);
  expect(fill?.warning).toContain('New data goes to the hard disks when it is full');
});

test('status says why the classes are not kept apart', () => {
  const changed = (id: number, name: 'ssd' | 'hdd') =>
    new Map(lines).set(id, { ...(devices[id] as RingDeviceStatus), class: name });
  expect(classNotes(withClasses(0), lines)).toEqual([]);
  expect(classNotes(mixed, lines).join()).toContain(
    'To keep them on the SSDs, run `pileus ring apply',
  );
  expect(classNotes(mixed, changed(0, 'hdd')).join()).toContain('would not survive the same loss');
  expect(classNotes(withClasses(299), lines).join()).toContain('the SSDs had no room');
  expect(classNotes(withClasses(0), changed(1, 'ssd')).join()).toContain('class of d1 has changed');
});
