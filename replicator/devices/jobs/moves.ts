/**
 * Tracks moving partitions. A partition is settled when a comparison after the ring change, with a
 * quorum of its old primaries, finds everything on the new primaries. That quorum holds all earlier
 * acknowledged writes, and later writes go to both sets (`JointRing`).
 *
 * A full primary that stays need not be complete. A write is on a majority of the old primaries,
 * and the arriving primary takes the place of the leaving primary, so the write stays on a
 * majority.
 */
import { Failure } from '#common';
import { raiseFences, readFences } from '../copy/fence-copy.ts';
import type { Layout, Move } from '../layout.ts';

export interface MoveProgress {
  readonly settled: number;
  /** The number of moving partitions. */
  readonly partitions: number;
}

export class Moves {
  private readonly layout: Layout;
  private readonly settled = new Set<number>();
  /** For each unsettled partition, the devices that missed its last comparison. */
  private readonly missed = new Map<number, readonly number[]>();
  private generation = 0;

  constructor(layout: Layout) {
    this.layout = layout;
  }

  get progress(): MoveProgress {
    this.forgetOthers();
    return { settled: this.settled.size, partitions: this.layout.moves.size };
  }

  /** Devices that block the move because they are unreachable, refilling or refuse copies. */
  get waitsFor(): readonly number[] {
    this.forgetOthers();
    return [...new Set([...this.missed.values()].flat())].sort((one, other) => one - other);
  }

  /** Records which devices took part in a comparison, and which may still be missing data. */
  note(
    partition: number,
    comparison: {
      readonly generation: number;
      readonly reachable: ReadonlySet<number>;
      readonly refilling: ReadonlySet<number>;
      readonly behind: ReadonlySet<number>;
      /** The devices of `behind` that refused a copy. They were still read. */
      readonly full: ReadonlySet<number>;
      /**
       * Devices whose machine may still use the previous ring, and treat a new primary as a
       * handoff.
       */
      readonly unconfirmed: ReadonlySet<number>;
    },
  ): void {
    this.forgetOthers();
    const move = this.layout.moves.get(partition);
    if (move === undefined || comparison.generation !== this.generation) return;
    // With fewer replicas no primary is added, so the primaries that stay must have everything.
    const mayLack = (device: number) =>
      comparison.full.has(device) &&
      move.before.includes(device) &&
      (move.after.length >= move.before.length || !move.after.includes(device));
    const tookPart = (device: number) =>
      comparison.reachable.has(device) &&
      !comparison.refilling.has(device) &&
      (!comparison.behind.has(device) || mayLack(device)) &&
      (move.before.includes(device) || !comparison.unconfirmed.has(device));
    const hasOld = this.hasOldQuorum(move, tookPart);
    const receivers = this.receiversOf(move);
    if (hasOld && receivers.every(tookPart)) this.settled.add(partition);
    const needed = hasOld ? receivers : [...move.before, ...move.after];
    const missed = this.settled.has(partition) ? [] : needed.filter((one) => !tookPart(one));
    this.missed.set(partition, missed);
  }

  /** Copies all fences to the new primaries, as the last step before the old ones are released. */
  async bringFences(): Promise<void> {
    const { layout } = this;
    const arriving = new Set<number>();
    const moves = [...layout.moves.values()].filter((move) => {
      const { before, after } = move;
      // With fewer replicas, the devices that missed a fence could form a quorum.
      const isShrinking = after.length < before.length;
      const added = this.receiversOf(move).filter((one) => isShrinking || !before.includes(one));
      for (const device of added) arriving.add(device);
      return added.length > 0;
    });
    const sources = new Set(moves.flatMap(({ before }) => before));
    const { fences, responded, failure } = await readFences(layout.peersOf([...sources]));
    const hasOldQuorum = (move: Move) => this.hasOldQuorum(move, (one) => responded.has(one));
    const targets = layout.peersOf([...arriving]);
    if (targets.length < arriving.size) throw unknownDevice();
    if (!moves.every(hasOldQuorum)) throw failure ?? unknownDevice();
    await raiseFences(fences, targets);
  }

  /** A removed device that has returned has no vote (`quorum/removed-devices.ts`). */
  private hasOldQuorum({ before }: Move, tookPart: (device: number) => boolean): boolean {
    const voters = before.filter((one) => tookPart(one) && !this.layout.isRemoved(one));
    return voters.length >= majorityOf(before);
  }

  /** Of five replicas, two may be on removed devices, which leave one wave at a time. */
  private receiversOf({ before, after }: Move): readonly number[] {
    const left = after.filter((one) => !(before.includes(one) && this.layout.isRemoved(one)));
    return left.length >= majorityOf(after) ? left : after;
  }

  private forgetOthers(): void {
    if (this.generation === this.layout.generation) return;
    this.generation = this.layout.generation;
    this.settled.clear();
    this.missed.clear();
  }
}

function unknownDevice(): Failure {
  const message = 'A device of the ring has no known address. Check that its node has joined';
  return new Failure('unreachable', 'device-unknown', message);
}

function majorityOf(devices: readonly number[]): number {
  return Math.floor(devices.length / 2) + 1;
}
