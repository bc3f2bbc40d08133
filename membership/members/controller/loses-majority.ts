/** Whether removing devices without draining them leaves a partition without a majority. */
import type { Ring } from '#ring';

export interface AbsentDevices {
  readonly removed: readonly number[];
  /** Down or being refilled: what they lack may be only on the removed devices. */
  readonly unusable: readonly number[];
}

export function losesMajority(ring: Ring, { removed, unusable }: AbsentDevices): boolean {
  const absent = new Set([...removed, ...unusable]);
  for (let partition = 0; partition < ring.partitionCount; partition++) {
    const owners = ring.primaries(partition);
    if (!owners.some(({ id }) => removed.includes(id))) continue;
    if (2 * owners.filter(({ id }) => absent.has(id)).length >= owners.length) return true;
  }
  return false;
}
