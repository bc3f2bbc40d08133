/** Closes the devices of this machine, without waiting forever for a hung disk. */
import { type Clock, Failure, unlessLate } from '#common';
import { deviceName } from '../folder/device-name.ts';
import type { OwnDevice } from './own-devices.ts';

const closeMsMax = 15_000;

async function closeInTime(id: number, device: OwnDevice, clock: Clock): Promise<void> {
  const closed = device.close().then(() => true);
  if ((await unlessLate(clock, closeMsMax, closed)) === true) return;
  const message = `Device ${deviceName(id)} did not close within ${closeMsMax / 1000} s. Check its disk and the kernel log`;
  throw new Failure('unreachable', 'disk-error', message);
}

export async function closeDevices(
  devices: ReadonlyMap<number, OwnDevice>,
  clock: Clock,
): Promise<void> {
  const outcomes = await Promise.allSettled(
    [...devices].map(([id, one]) => closeInTime(id, one, clock)),
  );
  const failed = outcomes.filter((outcome) => outcome.status === 'rejected');
  if (failed.length > 0)
    throw new AggregateError(
      failed.map((outcome) => outcome.reason),
      'Some devices did not close cleanly',
    );
}
