/**
 * The transitional ring between two others: a moving partition has the primaries of both. Quorums
 * of n, n + 1 and n primaries overlap pairwise, as in Raft's single-server changes, so a reader on
 * one ring sees the writes made on its neighbour.
 */
import { Failure } from '#common';
import type { RingDevice } from './device.ts';
import { planMoves } from './moves.ts';
import type { Handoff, Ring } from './placement.ts';

/** The lookups that `Ring` and `JointRing` share. */
export type RingView = Pick<
  Ring,
  | 'partPower'
  | 'partitionCount'
  | 'devices'
  | 'tables'
  | 'doublings'
  | 'classes'
  | 'partitionOf'
  | 'primaries'
  | 'handoffs'
>;

export class JointRing implements RingView {
  readonly before: Ring;
  readonly after: Ring;
  readonly devices: readonly (RingDevice | undefined)[];

  /** Invariant: at most one replica of a partition moves. Rings may come from another process. */
  constructor(before: Ring, after: Ring) {
    if (planMoves(before, after).worstPartitionMoves > 1 || leavesTogether(before, after) > 1) {
      const message = 'More than one replica of a partition would move. Report this as a bug';
      throw new Failure('bug', 'ring-invariant', message);
    }
    this.before = before;
    this.after = after;
    const count = Math.max(before.devices.length, after.devices.length);
    this.devices = Array.from(
      { length: count },
      (_, id) => after.devices[id] ?? before.devices[id],
    );
  }

  get partPower(): number {
    return this.after.partPower;
  }

  get partitionCount(): number {
    return this.after.partitionCount;
  }

  /**
   * Fragments are written to their next primaries, and the former primaries keep what they have.
   */
  get tables(): Ring['tables'] {
    return this.after.tables;
  }

  get doublings(): number {
    return this.after.doublings;
  }

  get classes(): Ring['classes'] {
    return this.after.classes;
  }

  partitionOf(hashTop32: number): number {
    return this.after.partitionOf(hashTop32);
  }

  primaries(partition: number): RingDevice[] {
    const owners = this.before.primaries(partition);
    const ids = new Set(owners.map(({ id }) => id));
    return [...owners, ...this.after.primaries(partition).filter(({ id }) => !ids.has(id))];
  }

  *handoffs(partition: number): Generator<Handoff, void, undefined> {
    const used = new Set(this.primaries(partition).map(({ id }) => id));
    let handoffIndex = 0;
    for (const ring of [this.after, this.before])
      for (const { device } of ring.handoffs(partition)) {
        if (used.has(device.id)) continue;
        used.add(device.id);
        yield { device, handoffIndex: handoffIndex++ };
      }
  }
}

function leavesTogether(before: Ring, after: Ring): number {
  return planMoves(after, before).worstPartitionMoves;
}
