/** How many replicas a cloud keeps when the operator has not chosen a number. Pure. */
import { redundantDomainsMin } from '#ring';
import { type DeviceDisks, drivesOf } from './hardware.ts';

/**
 * One replica for each drive of these devices, up to three. A device that was not surveyed may
 * share a drive with any other, and so does not count.
 */
export function replicasFor(ids: readonly number[], disks: DeviceDisks): number {
  const drives = new Set(ids.filter((id) => disks.has(id)).map(drivesOf(disks)));
  return Math.max(1, Math.min(redundantDomainsMin, drives.size));
}
