/**
 * Handoffs for failed primaries, in ring order. Each is asked once, and suspended devices are skipped.
 *
 * Rows are not handed off from a `busy` (full or read-only) primary: it still serves reads and would outvote the
 * handoff, hiding an acknowledged row. Blob reads do check handoffs.
 */
import { Failure, isFailure } from '#common';
import type { Core } from './core.ts';
import type { Replica } from './replica.ts';

export function handoffSpare(
  core: Core,
  hash: number,
  what: 'row' | 'blob',
): (error?: unknown) => Replica | undefined {
  return spareOf(core, what, () => core.handoffsOf(hash));
}

export function spareOf(
  core: Core,
  what: 'row' | 'blob',
  standIns: () => Iterator<Replica, void, undefined>,
): (error?: unknown) => Replica | undefined {
  let handoffs: Iterator<Replica, void, undefined> | undefined;
  return (error) => {
    if (what === 'row' && isFailure(error, 'busy')) return undefined;
    handoffs ??= standIns();
    for (let step = handoffs.next(); step.done !== true; step = handoffs.next()) {
      if (step.value.aside) continue;
      core.counters.handoffs.inc({ what });
      return step.value;
    }
    return undefined;
  };
}

/** The failure of a suspended device that was skipped in favour of a handoff. */
export function deviceSuspended(device: number): Failure {
  const facts = { device };
  const message = 'The device is suspended after repeated failures. Check `pileus status`';
  return new Failure('unreachable', 'device-aside', message, { facts });
}
