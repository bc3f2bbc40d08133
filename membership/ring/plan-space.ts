/** Whether the disks have room for what a plan moves to them. Pure. */
import { sumOf } from '#common';
import { renderBytes } from '#common/amounts';
import type { RingPlan } from '../call-types.ts';
import { deviceName } from '../folder/device-name.ts';
import { type DeviceDisks, fileSystemOf } from './hardware.ts';

const namedMax = 8;

/** Waves release what leaves a disk, so only the difference must fit. */
export function findShortage(plan: RingPlan, disks: DeviceDisks): string | undefined {
  const planned = new Map(plan.devices.map((one) => [one.device, one]));
  const sized = [...disks].filter(([, { usedBytes, freeBytes }]) => usedBytes + freeBytes > 0);
  const short = [...Map.groupBy(sized, ([id, one]) => fileSystemOf(id, one)).values()]
    .map((group) => {
      const own = group.flatMap(([id]) => planned.get(deviceName(id)) ?? []);
      const growth = sumOf(own.map((one) => one.arriving_bytes - one.leaving_bytes));
      const free = Math.min(...group.map(([, { freeBytes }]) => freeBytes));
      return { names: own.map(({ device }) => device).join(' and '), bytes: growth - free };
    })
    .filter(({ bytes }) => bytes > 0);
  if (short.length === 0) return undefined;
  const each = short
    .slice(0, namedMax)
    .map(({ names, bytes }) => `${renderBytes(bytes)} on ${names}`);
  const total = renderBytes(sumOf(short.map(({ bytes }) => bytes)));
  if (short.length === 1) return `it lacks ${each[0]}`;
  return `it lacks ${total} on ${short.length} disks (${each.join(', ')}${short.length > namedMax ? ', …' : ''})`;
}
