/** The line of `status` for volumes whose unflushed writes were lost with the shared memory. */
import type { LostWrites } from '#block-gateway';

const volumesShownMax = 10;

/** `machine` is undefined in a cloud without members. */
export function lostWritesLines(lost: LostWrites | undefined, machine?: string): string[] {
  if (lost === undefined) return [];
  const shown = lost.volumes.slice(0, volumesShownMax);
  const rest = lost.volumes.length - shown.length;
  const volumes = `${shown.join(', ')}${rest > 0 ? ` and ${rest} more (see log/pileus.log)` : ''}`;
  const there = machine === undefined ? '' : ` on ${machine}`;
  const at = new Date(lost.foundUs / 1000).toISOString();
  return [
    `at ${at}, the shared memory of the previous process${there} was gone, so these volumes have lost their unflushed writes, if any: ${volumes}. Restart their clients, and check their file systems`,
  ];
}
