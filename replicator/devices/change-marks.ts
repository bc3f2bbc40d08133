/** Tells whether anything was written to any device between two readings of their status. */
import type { DeviceStatus } from '#wire';
import type { Layout } from './layout.ts';

/** Returns undefined if a device is away or in trouble, or is too old to report its mark. */
export function marksOf(layout: Layout, statuses: readonly DeviceStatus[]): string | undefined {
  const isKnown = ({ changeMark = 0, state, refilling, lacksFragments }: DeviceStatus) =>
    changeMark > 0 && !(refilling || lacksFragments) && (state === 'ok' || state === 'full');
  if (statuses.length < layout.peers.length || !statuses.every(isKnown)) return undefined;
  return [layout.generation, ...statuses.map(({ changeMark }) => changeMark)].join();
}
