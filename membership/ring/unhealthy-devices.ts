/** Devices that cannot count towards a quorum, each with a reason for error messages. */

import { type Clock, messageOf, unlessLate } from '#common';
import type { Ring } from '#ring';
import type { DeviceService } from '#wire';
import { deviceName } from '../folder/device-name.ts';
import type { Membership } from '../membership.ts';
import { removedDevices } from '../removed-devices.ts';

/** By ring id. */
export type UnhealthyDevices = ReadonlyMap<number, string>;

export async function findUnhealthy(
  devices: ReadonlyMap<number, DeviceService>,
): Promise<UnhealthyDevices> {
  const unhealthy = new Map<number, string>();
  await Promise.all(
    [...devices].map(async ([id, device]) => {
      const why = await whyUnhealthy(device);
      if (why !== undefined) unhealthy.set(id, `${deviceName(id)} ${why}`);
    }),
  );
  return unhealthy;
}

const statusWaitMs = 5_000;

/** The devices that have failed, are closed or do not answer in time. */
export async function findDead(
  devices: readonly (readonly [id: number, DeviceService])[],
  clock: Clock,
): Promise<number[]> {
  const answers = await Promise.allSettled(
    devices.map(async ([, device]) => await unlessLate(clock, statusWaitMs, device.status())),
  );
  return devices.flatMap(([id], at) => {
    const answer = answers[at];
    const state = answer?.status === 'fulfilled' ? answer.value?.state : undefined;
    return state === undefined || state === 'failed' || state === 'closed' ? id : [];
  });
}

async function whyUnhealthy(device: DeviceService): Promise<string | undefined> {
  try {
    const { refilling, disk } = await device.status();
    if (disk?.isSetAside === true) return `is set aside because its disk is ${disk.health}`;
    return refilling === true ? 'is being refilled' : undefined;
  } catch (error) {
    return `does not answer: ${messageOf(error)}`;
  }
}

/** Devices are asked only if several leave, since the order of their moves matters only then. */
export async function findDeadLeaving(
  { map, devices, clock }: Pick<Membership, 'map' | 'devices' | 'clock'>,
  goal: Ring,
): Promise<number[]> {
  const removed = removedDevices(map);
  const leaving = [...devices].filter(([id]) => !goal.devices[id]?.weight && !removed.includes(id));
  if (leaving.length < 2) return removed;
  return [...removed, ...(await findDead(leaving, clock))];
}
