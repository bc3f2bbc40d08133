/**
 * What a ring change does about devices that refuse its copies. A wave's size is only an estimate.
 * Pure.
 *
 *  1. The wave is abandoned, and the moves to other devices go first. They may relieve the refusing
 *     device.
 *  2. When no other moves are left, half of the moves to that device get another receiver, or stay
 *     where they are.
 *  3. The rest is tried again after a pause, in which compaction may free space.
 *
 * Moves that no other device may take wait between waves, where garbage is collected and handoffs
 * are emptied. None of this is stored: after a restart, the devices refuse once more.
 */
import { arrivalsAt, type Ring } from '#ring';
import type { DeviceDisks } from './hardware.ts';
import { type ChangeRings, divert } from './space.ts';

export interface Refusals {
  /** The devices that have refused a wave since a wave last ended. */
  readonly devices: readonly number[];
  readonly stall?: Stall;
}

interface Stall {
  readonly devices: readonly number[];
  readonly sinceMs: number;
  readonly pauseMs: number;
  /** The next wave would ask the same of the devices. */
  readonly isUnchanged: boolean;
}

interface AbandonedWave {
  readonly devices: readonly number[];
  /** Undefined during an undo, whose goal is fixed. */
  readonly rings: ChangeRings | undefined;
  readonly nowMs: number;
}

export const noRefusals: Refusals = { devices: [] };

const pauseMsMin = 1000;
const pauseMsMax = 600_000;

/** Also returns a target that asks less of the devices, if such a target is due. */
export function withRefusal(
  before: Refusals,
  { devices, rings, nowMs }: AbandonedWave,
): { readonly refusals: Refusals; readonly target?: Ring | undefined } {
  const refusing = [...new Set([...before.devices, ...devices])];
  if (refusing.length > before.devices.length)
    return { refusals: { ...before, devices: refusing } };
  let target: Ring | undefined;
  if (rings !== undefined)
    for (const id of devices) {
      const now = { ...rings, target: target ?? rings.target };
      const entries = arrivalsAt(now.current, now.target, id);
      const countMax = Math.ceil(entries.length / 2);
      target = divert(now, entries, { refusing, countMax }) ?? target;
    }
  const pauseMs = Math.min(pauseMsMax, before.stall ? 2 * before.stall.pauseMs : pauseMsMin);
  const stall = { devices, sinceMs: nowMs, pauseMs, isUnchanged: target === undefined };
  return { refusals: { devices: refusing, stall }, target };
}

/** Whether the next wave has to wait. */
export function isStalled({ stall }: Refusals, disks: DeviceDisks, nowMs: number): boolean {
  if (stall === undefined) return false;
  const { devices, sinceMs, pauseMs, isUnchanged } = stall;
  const isHopeless = isUnchanged && devices.every((id) => disks.get(id)?.state === 'full');
  return nowMs - sinceMs < (isHopeless ? pauseMsMax : pauseMs);
}
