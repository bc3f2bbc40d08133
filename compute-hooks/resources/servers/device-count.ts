/** Refuses a request that would give a server more disks or ports than it can have. */
import type { Tx } from '../../core.ts';
import { devicesMax, disksMax } from '../../drivers/device-limits.ts';
import { computeFailure } from '../../failures.ts';
import { disksOf, portsOf } from '../../rows.ts';

export interface DeviceCount {
  readonly disks: number;
  readonly ports: number;
}

export function checkDeviceCount({ disks, ports }: DeviceCount): void {
  // The first sentence is Nova's `TooManyDiskDevices`.
  if (disks > disksMax)
    throw computeFailure('forbidden', {
      why: `The maximum allowed number (${disksMax}) of disk devices to attach to a single instance has been exceeded. Detach a volume, or use another server.`,
    });
  if (disks + ports > devicesMax)
    throw computeFailure('forbidden', {
      why: `The maximum allowed number (${devicesMax}) of disks and ports of a single instance has been exceeded. Detach a volume or port, or use another server.`,
    });
}

export async function checkRoomFor(
  transaction: Tx,
  serverId: string,
  added: keyof DeviceCount,
): Promise<void> {
  const disks = (await disksOf(transaction, serverId)).length;
  const count = { disks, ports: (await portsOf(transaction, serverId)).length };
  checkDeviceCount({ ...count, [added]: count[added] + 1 });
}
