/**
 * Tracks moving partitions. One is settled when a comparison after the ring change, with a quorum of its old primaries, finds everything on the new ones.
 * That quorum holds all earlier acknowledged writes, and later writes go to both sets (`JointRing`).
 */
import { Failure } from '#common';
import { copyFences } from '../copy/fence-copy.ts';
import type { Layout, Move } from '../layout.ts';

export interface MoveProgress {
  readonly settled: number;
  /** Partitions in motion. */
  readonly partitions: number;
}

export class Moves {
  private readonly layout: Layout;
  private readonly settled = new Set<number>();
  /** Of partitions that are not settled: who did not take part in the last look. */
  private readonly missed = new Map<number, readonly number[]>();
  private generation = 0;

  constructor(layout: Layout) {
    this.layout = layout;
  }

  get progress(): MoveProgress {
    this.forgetOthers();
    return { settled: this.settled.size, partitions: this.layout.moves.size };
  }

  /** Devices that keep partitions from being settled: away, being refilled, or unable to take a copy. */
  get waitsFor(): readonly number[] {
    this.forgetOthers();
    return [...new Set([...this.missed.values()].flat())].sort((one, other) => one - other);
  }

  /** What a look at a partition showed: who took part, and who may still lack something. */
  note(
    partition: number,
    look: {
      readonly generation: number;
      readonly reachable: ReadonlySet<number>;
      readonly refilling: ReadonlySet<number>;
      readonly behind: ReadonlySet<number>;
      /** Their machine may not know the ring yet, and take a new primary for a handoff. */
      readonly unconfirmed: ReadonlySet<number>;
    },
  ): void {
    this.forgetOthers();
    const move = this.layout.moves.get(partition);
    if (move === undefined || look.generation !== this.generation) return;
    const tookPart = (device: number) =>
      look.reachable.has(device) &&
      !look.refilling.has(device) &&
      !look.behind.has(device) &&
      (move.before.includes(device) || !look.unconfirmed.has(device));
    const hasOld = move.before.filter(tookPart).length >= majorityOf(move.before);
    if (hasOld && move.after.every(tookPart)) this.settled.add(partition);
    const needed = hasOld ? move.after : [...move.before, ...move.after];
    const missed = this.settled.has(partition) ? [] : needed.filter((one) => !tookPart(one));
    this.missed.set(partition, missed);
  }

  /** The last step before the old owners are let go: new ones know every fence that may be in force. */
  async bringFences(): Promise<void> {
    const { layout } = this;
    const arriving = new Map<number, Move[]>();
    for (const move of layout.moves.values())
      for (const device of move.after)
        if (!move.before.includes(device))
          arriving.set(device, [...(arriving.get(device) ?? []), move]);
    for (const [device, moves] of arriving) await this.bringFencesTo(device, moves);
  }

  private async bringFencesTo(device: number, moves: readonly Move[]): Promise<void> {
    const { layout } = this;
    const [target] = layout.peersOf([device]);
    if (target === undefined) {
      const message = 'The device has no known address. Check that its node has joined';
      throw new Failure('unreachable', 'device-unknown', message, { facts: { device } });
    }
    const heard = new Set<number>();
    let failure: unknown;
    for (const peer of layout.peersOf([...new Set(moves.flatMap(({ before }) => before))])) {
      try {
        await copyFences([peer], target);
        heard.add(peer.device);
      } catch (error) {
        failure = error;
      }
    }
    const isEnough = moves.every(
      ({ before }) => before.filter((one) => heard.has(one)).length >= majorityOf(before),
    );
    if (!isEnough) throw failure;
  }

  private forgetOthers(): void {
    if (this.generation === this.layout.generation) return;
    this.generation = this.layout.generation;
    this.settled.clear();
    this.missed.clear();
  }
}

function majorityOf(devices: readonly number[]): number {
  return Math.floor(devices.length / 2) + 1;
}
