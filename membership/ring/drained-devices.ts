/** Whether the drained devices are empty, and what keeps them from emptying. */
import type { Replicator } from '#replicator';
import type { Entry, Ring } from '#ring';
import type { DeviceDisks } from './hardware.ts';

export interface Drain {
  /** The devices without weight that still have data. */
  readonly leaving: readonly number[];
  /** A copy is released only when its primaries have it. These primaries are full. */
  readonly full: readonly Entry[];
  /** These primaries do not answer. */
  readonly absent: readonly number[];
}

export const noDrain: Drain = { leaving: [], full: [], absent: [] };

export async function examineDrain(
  replicator: Pick<Replicator, 'status' | 'holds' | 'primariesOfHeld'>,
  { ring, disks }: { readonly ring: Ring; readonly disks: DeviceDisks },
): Promise<Drain> {
  const leaving: number[] = [];
  for (const device of ring.devices)
    if (device?.weight === 0 && (await replicator.holds(device.id))) leaving.push(device.id);
  if (leaving.length === 0) return noDrain;
  const { full } = replicator.status();
  const isAnyAbsent = ring.devices.some((one) => one?.weight && !disks.has(one.id));
  const primaries = full.length > 0 || isAnyAbsent ? await replicator.primariesOfHeld(leaving) : [];
  return {
    leaving,
    full: primaries.filter(({ device }) => full.includes(device)),
    absent: primaries.flatMap(({ device }) => (disks.has(device) ? [] : device)),
  };
}
