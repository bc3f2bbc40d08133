/** The state of a rebalance: assignments, each domain's deficit, and the search for a device. */

import { assert, type Random } from '#common';
import { noDevice } from './limits.ts';
import { addAlongPath, depthMax, type Tree } from './tree.ts';

/** The state of a partition in this build. */
export const untouched = 0;
/** Moved less than `min_part_hours` ago. */
export const locked = 1;
/** One of its replicas has moved; the others stay. */
export const moved = 2;

export interface RebalanceInput {
  readonly tree: Tree;
  readonly quotas: Int32Array;
  readonly rows: readonly Uint16Array[];
  readonly state: Uint8Array;
  readonly random: Random;
}

export class RebalanceState {
  readonly tree: Tree;
  readonly rows: readonly Uint16Array[];
  readonly partitions: number;
  readonly random: Random;
  readonly state: Uint8Array;
  /** By row and partition: 1 if this build placed the replica, so moving it again is free. */
  readonly floating: readonly Uint8Array[];
  readonly quotas: Int32Array;
  /** Replicas on each device, indexed by leaf. */
  readonly held: Int32Array;
  /** By domain: the sum of its devices' deficits. */
  readonly need: Int32Array;
  private readonly least: Int32Array;
  private readonly most: Int32Array;
  /** By domain: the replicas of the selected partition. */
  private readonly here: Int32Array;

  constructor(input: RebalanceInput) {
    this.tree = input.tree;
    this.rows = input.rows;
    this.random = input.random;
    this.quotas = input.quotas;
    this.state = input.state;
    this.partitions = input.state.length;
    this.floating = input.rows.map((row) => new Uint8Array(row.length));
    this.held = countHeld(input.tree, input.rows);
    this.need = new Int32Array(input.tree.domains);
    this.least = input.quotas.map((quota) => Math.floor(quota / this.partitions));
    this.most = input.quotas.map((quota) => Math.ceil(quota / this.partitions));
    this.here = new Int32Array(input.tree.domains);
    for (let domain = 0; domain < this.tree.domains; domain++) {
      if (this.tree.deviceAt[domain] !== -1)
        this.addNeed(domain, Math.max(0, -this.overBy(domain)));
    }
  }

  /** Negative for a device below its quota. */
  overBy(leaf: number): number {
    return (this.held[leaf] as number) - (this.quotas[leaf] as number);
  }

  /** `overBy` relative to the quota. A drained device that holds anything ranks highest. */
  fullness(leaf: number): number {
    return this.overBy(leaf) / Math.max(1e-6, this.quotas[leaf] as number);
  }

  leafOf(device: number): number {
    return this.tree.pathOf[device * depthMax + depthMax - 1] as number;
  }

  replicasOf(partition: number): number {
    const last = this.rows.length - 1;
    return partition < (this.rows[last] as Uint16Array).length ? last + 1 : last;
  }

  deviceIn(row: number, partition: number): number {
    return (this.rows[row] as Uint16Array)[partition] as number;
  }

  isNewlyPlaced(row: number, partition: number): boolean {
    return (this.floating[row] as Uint8Array)[partition] === 1;
  }

  /** Selects the partition that the methods below refer to, until `clear`. */
  select(partition: number): void {
    this.tally(partition, 1);
  }

  clear(partition: number): void {
    this.tally(partition, -1);
  }

  private tally(partition: number, change: number): void {
    const { rows } = this;
    for (let row = 0; row < rows.length; row++) {
      const device = (rows[row] as Uint16Array)[partition];
      if (device !== undefined && device !== noDevice) this.countHere(device, change);
    }
  }

  private countHere(device: number, change: number): void {
    const { here } = this;
    const { pathOf } = this.tree;
    const base = device * depthMax;
    for (let k = base; k < base + depthMax; k++) {
      const domain = pathOf[k] as number;
      here[domain] = (here[domain] as number) + change;
    }
  }

  /**
   * Counts the device's domains that exceed their ceiling for the selected partition. A drained
   * device ranks highest, because only one replica can move and it must be the drained device's
   * replica.
   */
  crowding(device: number): number {
    let crowded = this.tree.weight[this.leafOf(device)] === 0 ? depthMax : 0;
    for (let k = device * depthMax; k < (device + 1) * depthMax; k++) {
      const domain = this.tree.pathOf[k] as number;
      if ((this.here[domain] as number) > (this.most[domain] as number)) crowded++;
    }
    return crowded;
  }

  doubled(device: number): boolean {
    return (this.here[this.leafOf(device)] as number) > 1;
  }

  /** Stops counting a replica of the selected partition. Its slot is unchanged until `place`. */
  lift(device: number): void {
    this.countHere(device, -1);
  }

  unlift(device: number): void {
    this.countHere(device, 1);
  }

  /** Assigns a slot of the selected partition. The caller must `lift` its old device first. */
  place(row: number, partition: number, leaf: number): void {
    const line = this.rows[row] as Uint16Array;
    const before = line[partition] as number;
    const device = this.tree.deviceAt[leaf] as number;
    if (before !== noDevice) this.changeHeld(this.leafOf(before), -1);
    this.changeHeld(leaf, 1);
    line[partition] = device;
    (this.floating[row] as Uint8Array)[partition] = 1;
    this.state[partition] = moved;
    this.countHere(device, 1);
    // Invariant: a placed replica takes no domain above its ceiling. A device's ceiling is at
    // most 1, so the replica shares its device with no other of the partition.
    assert(this.crowding(device) === 0, 'a placed replica crowds no domain');
  }

  private changeHeld(leaf: number, change: number): void {
    const before = Math.max(0, -this.overBy(leaf));
    this.held[leaf] = (this.held[leaf] as number) + change;
    const after = Math.max(0, -this.overBy(leaf));
    if (after !== before) this.addNeed(leaf, after - before);
  }

  private addNeed(leaf: number, change: number): void {
    addAlongPath(this.tree, this.need, leaf, change);
  }

  /**
   * Picks a leaf for a lifted replica at random, weighted by `demand`; -1 if none is eligible.
   * `demand` has a value per leaf, and the sum in each domain above. `from` is the replica's old
   * device, or `noDevice`.
   */
  seek(demand: Int32Array, from: number): number {
    return (demand[0] as number) > 0 ? this.seekBelow(0, demand, from, false) : -1;
  }

  /**
   * Like `seek`, among devices below their quota. The domain with the largest relative deficit goes
   * first, so that all fill at the same rate and stay balanced if the moves run out.
   */
  seekNeediest(from: number): number {
    return (this.need[0] as number) > 0 ? this.seekBelow(0, this.need, from, true) : -1;
  }

  private seekBelow(domain: number, demand: Int32Array, from: number, greedy: boolean): number {
    const start = this.tree.firstChild[domain] as number;
    const end = this.tree.firstChild[domain + 1] as number;
    if (start === end) return domain;
    const bound = this.boundTo(domain, start, end, from);
    if (bound >= 0) {
      return (demand[bound] as number) > 0 ? this.seekBelow(bound, demand, from, greedy) : -1;
    }
    let child = greedy ? this.neediest(start, end) : this.draw(start, end, demand);
    if (child < 0) return -1;
    // The chosen subtree may have no eligible leaf, so its siblings are tried one at a time.
    for (let tries = start; tries < end; tries++) {
      if (this.openDemand(child, demand) > 0) {
        const leaf = this.seekBelow(child, demand, from, greedy);
        if (leaf >= 0) return leaf;
      }
      child = child + 1 === end ? start : child + 1;
    }
    return -1;
  }

  private draw(start: number, end: number, demand: Int32Array): number {
    let total = 0;
    for (let child = start; child < end; child++) total += this.openDemand(child, demand);
    if (total <= 0) return -1;
    let ticket = this.random.below(total);
    let child = start;
    for (let share = this.openDemand(child, demand); ticket >= share;) {
      ticket -= share;
      share = this.openDemand(++child, demand);
    }
    return child;
  }

  /** Ties are broken by a random starting point. */
  private neediest(start: number, end: number): number {
    const { need, quotas } = this;
    let best = -1;
    let most = 0;
    let child = start + this.random.below(end - start);
    for (let tries = start; tries < end; tries++) {
      const deficit = this.openDemand(child, need) / (quotas[child] as number);
      if (deficit > most) [best, most] = [child, deficit];
      child = child + 1 === end ? start : child + 1;
    }
    return best;
  }

  private openDemand(domain: number, demand: Int32Array): number {
    return (this.here[domain] as number) < (this.most[domain] as number)
      ? (demand[domain] as number)
      : 0;
  }

  /** The child that would fall below its floor without the replica; -1 if there is none. */
  private boundTo(domain: number, start: number, end: number, from: number): number {
    const { here, least } = this;
    if (from === noDevice) {
      for (let child = start; child < end; child++) {
        if ((here[child] as number) < (least[child] as number)) return child;
      }
      return -1;
    }
    const child = this.tree.pathOf[from * depthMax + (this.tree.depth[domain] as number)] as number;
    if (child < start || child >= end) return -1;
    return (here[child] as number) < (least[child] as number) ? child : -1;
  }

  /** The least filled eligible leaf, even if it is above its quota; -1 if there is none. */
  seekAnywhere(exceptDevice: number): number {
    return this.leastFilled(0, exceptDevice);
  }

  private leastFilled(domain: number, exceptDevice: number): number {
    const { tree, here, most, least } = this;
    const start = tree.firstChild[domain] as number;
    const end = tree.firstChild[domain + 1] as number;
    if (start === end) return tree.deviceAt[domain] === exceptDevice ? -1 : domain;
    let best = -1;
    let bestRank = Number.POSITIVE_INFINITY;
    for (let child = start; child < end; child++) {
      if ((here[child] as number) >= (most[child] as number)) continue;
      const leaf = this.leastFilled(child, exceptDevice);
      if (leaf < 0) continue;
      const starving = (here[child] as number) < (least[child] as number) ? -1e9 : 0;
      const rank = starving + this.overBy(leaf) / (this.quotas[leaf] as number);
      if (rank < bestRank) [best, bestRank] = [leaf, rank];
    }
    return best;
  }
}

export function countHeld(tree: Tree, rows: readonly Uint16Array[]): Int32Array {
  const held = new Int32Array(tree.domains);
  for (const row of rows) {
    for (let partition = 0; partition < row.length; partition++) {
      const device = row[partition] as number;
      if (device === noDevice) continue;
      const leaf = tree.pathOf[device * depthMax + depthMax - 1] as number;
      held[leaf] = (held[leaf] as number) + 1;
    }
  }
  return held;
}
