/** The replica moves between two rings. */

import { Failure } from '#common';
import type { RingDevice } from './device.ts';
import { countHeldByDevice, countSlots } from './measure.ts';
import type { Ring } from './placement.ts';

export interface DeviceMoves {
  readonly id: number;
  readonly device: RingDevice;
  readonly arriving: number;
  readonly leaving: number;
  /** The device's share of all replicas, from 0 to 1. */
  readonly shareBefore: number;
  readonly shareAfter: number;
}

/** Parallel arrays, with one entry per moving replica or fragment. */
export interface Moves {
  readonly partitions: Uint32Array;
  readonly from: Int32Array;
  readonly to: Int32Array;
}

export interface MovePlan extends Moves {
  /** Only devices that gain or lose replicas. */
  readonly devices: readonly DeviceMoves[];
  readonly partitionsTouched: number;
  /** The most replicas of one partition that move together. */
  readonly worstPartitionMoves: number;
  /** Partitions that keep none of their devices. */
  readonly partitionsWithoutStayer: number;
  /** Moving replicas as a share of all replicas of the new ring, from 0 to 1. */
  readonly shareMoved: number;
}

/** In `MovePlan.from`: an added replica, which is copied from those that stay. */
export const noSource = -1;

export function planMoves(before: Ring, after: Ring): MovePlan {
  if (before.partPower !== after.partPower || before.partitionCount !== after.partitionCount) {
    const message = 'Rings must have the same part power to be compared';
    throw new Failure('invalid', 'part-power-differs', message, {
      facts: { before: before.partPower, after: after.partPower },
    });
  }
  const tally = new Tally(before, after);
  for (let partition = 0; partition < after.partitionCount; partition++) tally.add(partition);
  return tally.finish();
}

class Tally {
  private readonly before: Ring;
  private readonly after: Ring;
  private readonly partitions: number[] = [];
  private readonly from: number[] = [];
  private readonly to: number[] = [];
  private readonly arriving: Uint32Array;
  private readonly leaving: Uint32Array;
  private touched = 0;
  private worst = 0;
  private withoutStayer = 0;

  constructor(before: Ring, after: Ring) {
    const ids = Math.max(before.devices.length, after.devices.length);
    this.before = before;
    this.after = after;
    this.arriving = new Uint32Array(ids);
    this.leaving = new Uint32Array(ids);
  }

  /** Compares as sets: a replica that only changed its row has not moved. */
  add(partition: number): void {
    const old = holders(this.before, partition);
    const now = holders(this.after, partition);
    const departed = old.filter((id) => !now.includes(id));
    const arrived = now.filter((id) => !old.includes(id));
    for (const id of departed) this.leaving[id] = (this.leaving[id] as number) + 1;
    for (const [index, id] of arrived.entries()) {
      this.arriving[id] = (this.arriving[id] as number) + 1;
      this.partitions.push(partition);
      this.from.push(departed[index] ?? noSource);
      this.to.push(id);
    }
    if (departed.length + arrived.length > 0) this.touched++;
    if (arrived.length === now.length) this.withoutStayer++;
    this.worst = Math.max(this.worst, arrived.length);
  }

  finish(): MovePlan {
    return {
      partitions: Uint32Array.from(this.partitions),
      from: Int32Array.from(this.from),
      to: Int32Array.from(this.to),
      devices: this.deviceMoves(),
      partitionsTouched: this.touched,
      worstPartitionMoves: this.worst,
      partitionsWithoutStayer: this.withoutStayer,
      shareMoved: this.to.length / countSlots(this.after),
    };
  }

  private deviceMoves(): DeviceMoves[] {
    const heldBefore = countHeldByDevice(this.before, this.arriving.length);
    const heldAfter = countHeldByDevice(this.after, this.arriving.length);
    const moves: DeviceMoves[] = [];
    for (let id = 0; id < this.arriving.length; id++) {
      const device = this.after.devices[id] ?? this.before.devices[id];
      const arriving = this.arriving[id] as number;
      const leaving = this.leaving[id] as number;
      if (device === undefined || arriving + leaving === 0) continue;
      const shareBefore = (heldBefore[id] as number) / countSlots(this.before);
      const shareAfter = (heldAfter[id] as number) / countSlots(this.after);
      moves.push({ id, device, arriving, leaving, shareBefore, shareAfter });
    }
    return moves;
  }
}

function holders(ring: Ring, partition: number): number[] {
  const ids: number[] = [];
  for (const row of ring.rows) {
    const id = row[partition];
    if (id !== undefined && !ids.includes(id)) ids.push(id);
  }
  return ids;
}
