/**
 * What a ring change does about devices that refuse its copies. A wave's size is only an estimate.
 *
 *  1. The wave is abandoned, and the moves to other devices go first. They may relieve this one.
 *  2. When no others are left, half of its moves get another receiver, or stay where they are.
 *  3. The rest is tried again after a pause, in which compaction may free space.
 *
 * Moves that no other device may take wait between waves, where garbage is collected and handoffs
 * are emptied. None of this is stored: after a restart, the devices refuse once more.
 */
import type { Clock } from '#common';
import { arrivalsAt, type Entry, type Ring, withDetours } from '#ring';
import { type DeviceDisks, drivesOf } from './hardware.ts';

export interface ChangeRings {
  readonly current: Ring;
  readonly target: Ring;
  readonly disks: DeviceDisks;
}

interface Stall {
  readonly devices: readonly number[];
  readonly sinceMs: number;
  readonly pauseMs: number;
  /** The next wave would ask the same of them. */
  readonly isUnchanged: boolean;
}

const pauseMsMin = 1000;
const pauseMsMax = 600_000;

export class FullDevices {
  private readonly clock: Clock;
  private readonly refusing = new Set<number>();
  private stall: Stall | undefined;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get awaited(): readonly number[] {
    return this.stall?.devices ?? [];
  }

  /** A wave has ended, or the change has another goal. */
  forget(): void {
    this.refusing.clear();
    this.stall = undefined;
  }

  /** For an abandoned wave. Returns a target that asks less of the devices, if one is due. */
  noteRefusal(devices: readonly number[], rings: ChangeRings | undefined): Ring | undefined {
    const isRepeated = devices.every((id) => this.refusing.has(id));
    for (const id of devices) this.refusing.add(id);
    if (!isRepeated) return undefined;
    let target: Ring | undefined;
    if (rings !== undefined)
      for (const id of devices) {
        const now = { ...rings, target: target ?? rings.target };
        const entries = arrivalsAt(now.current, now.target, id);
        target = this.divert(now, entries, Math.ceil(entries.length / 2)) ?? target;
      }
    const pauseMs = Math.min(pauseMsMax, this.stall ? 2 * this.stall.pauseMs : pauseMsMin);
    const sinceMs = this.clock.monotonicMs();
    this.stall = { devices, sinceMs, pauseMs, isUnchanged: target === undefined };
    return target;
  }

  /** Whether the next wave has to wait. */
  isStalled(disks: DeviceDisks): boolean {
    if (this.stall === undefined) return false;
    const { devices, sinceMs, pauseMs, isUnchanged } = this.stall;
    const isHopeless = isUnchanged && devices.every((id) => disks.get(id)?.state === 'full');
    return this.clock.monotonicMs() - sinceMs < (isHopeless ? pauseMsMax : pauseMs);
  }

  /** The disks, with no room on those that are full or have refused a wave. */
  spaceOf(disks: DeviceDisks): DeviceDisks {
    return new Map(
      [...disks].map(([id, one]) => [
        id,
        this.refusing.has(id) || one.state === 'full' ? { ...one, freeBytes: 0 } : one,
      ]),
    );
  }

  /** The target with these entries on devices that have room; undefined if none may take any. */
  divert(
    { current, target, disks }: ChangeRings,
    entries: readonly Entry[],
    countMax = entries.length,
  ): Ring | undefined {
    const [space, driveOf] = [this.spaceOf(disks), drivesOf(disks)];
    return withDetours(target, entries, { current, space, driveOf, countMax });
  }
}
