/**
 * Balances what direct moves could not: replicas move along a chain of devices, from a device above
 * its quota to a device below its quota. This is Dinic's maximum flow algorithm. Each round:
 *
 * 1. searches breadth first from the overfull devices to the nearest underfull ones;
 * 2. searches depth first along the shortest chains, visiting each slot once.
 *
 * Replicas that this build has placed are tried first, because moving them again is free.
 */

import { noDevice } from './limits.ts';
import { locked, type RebalanceState, untouched } from './rebalance-state.ts';
import { addAlongPath } from './tree.ts';

const roundsMax = 12;
/** Longer chains cost more moves than the balance they bring is worth. */
const linksMax = 6;

/** How many links of a chain, counted from its start, may move a replica that has not moved yet. */
export const noExtraMoves = 0;
export const oneExtraMove = 1;
export const anyExtraMoves = linksMax;

/** Cheapest chains first. `paidMax` is `noExtraMoves`, `oneExtraMove` or `anyExtraMoves`. */
export function balanceByChains(board: RebalanceState, paidMax: number): void {
  for (const paid of [noExtraMoves, oneExtraMove, anyExtraMoves]) {
    if (paid > paidMax) return;
    for (let round = 0; round < roundsMax; round++) {
      if ((board.need[0] as number) === 0) return;
      if (new Round(board, paid).run() === 0) break;
    }
  }
}

interface ChainStep {
  readonly row: number;
  readonly partition: number;
  readonly to: number;
}

class Round {
  private readonly board: RebalanceState;
  private readonly paid: number;
  /** By leaf: the distance from an overfull device, or -1 if it was not reached. */
  private readonly distance: Int32Array;
  /** By distance: 1 for each leaf that is still usable, and the sums in the domains above. */
  private levels: Int32Array[] = [];
  private readonly slots: SlotIndex;
  /** By leaf: the next slot to try. */
  private readonly next: Int32Array;
  private readonly onChain = new Set<number>();

  constructor(board: RebalanceState, paid: number) {
    this.board = board;
    this.paid = paid;
    this.distance = new Int32Array(board.tree.domains).fill(-1);
    this.slots = indexSlots(board);
    this.next = this.slots.start.slice();
  }

  run(): number {
    const nearest = this.measure();
    if (nearest < 0) return 0;
    this.buildLevels(nearest);
    const { board } = this;
    let carried = 0;
    for (let leaf = 0; leaf < board.tree.domains; leaf++) {
      while (this.distance[leaf] === 0 && board.overBy(leaf) > 0) {
        const chain: ChainStep[] = [];
        this.onChain.clear();
        if (!this.extend(leaf, nearest, chain)) break;
        for (const link of chain.toReversed()) this.apply(link);
        carried++;
      }
    }
    return carried;
  }

  /** Returns the distance to the nearest underfull device, or -1 if none is reachable. */
  private measure(): number {
    const { board, distance } = this;
    const unseen = new Int32Array(board.tree.domains);
    let frontier: number[] = [];
    for (let leaf = 0; leaf < board.tree.domains; leaf++) {
      if (board.tree.deviceAt[leaf] === -1) continue;
      if (board.overBy(leaf) > 0) {
        distance[leaf] = 0;
        frontier.push(leaf);
      } else if ((board.quotas[leaf] as number) > 0) addAlongPath(board.tree, unseen, leaf, 1);
    }
    for (let links = 1; links <= linksMax && frontier.length > 0; links++) {
      const reached = frontier.flatMap((leaf) => this.explore(leaf, links, unseen));
      if (reached.some((leaf) => board.overBy(leaf) < 0)) return links;
      frontier = reached;
    }
    return -1;
  }

  /** Marks every unseen device that some replica of `leaf` could go to. */
  private explore(leaf: number, links: number, unseen: Int32Array): number[] {
    const { board, slots } = this;
    const reached: number[] = [];
    for (let at = slots.start[leaf] as number; at < (slots.end[leaf] as number); at++) {
      if (unseen[0] === 0) break;
      const row = slots.row[at] as number;
      const partition = slots.partition[at] as number;
      if (!this.movable(row, partition, links)) continue;
      const device = board.deviceIn(row, partition);
      board.select(partition);
      board.lift(device);
      for (let to = board.seek(unseen, device); to >= 0; to = board.seek(unseen, device)) {
        this.distance[to] = links;
        addAlongPath(board.tree, unseen, to, -1);
        reached.push(to);
      }
      board.unlift(device);
      board.clear(partition);
    }
    return reached;
  }

  /** `link` counts from 1. */
  private movable(row: number, partition: number, link: number): boolean {
    if (this.board.isNewlyPlaced(row, partition)) return true;
    return link <= this.paid && this.board.state[partition] === untouched;
  }

  private buildLevels(nearest: number): void {
    const { board, distance } = this;
    this.levels = Array.from({ length: nearest + 1 }, () => new Int32Array(board.tree.domains));
    for (let leaf = 0; leaf < board.tree.domains; leaf++) {
      const links = distance[leaf] as number;
      if (links < 1 || links > nearest || (links === nearest && board.overBy(leaf) >= 0)) continue;
      addAlongPath(board.tree, this.levels[links] as Int32Array, leaf, 1);
    }
  }

  /** Searches depth first for an underfull device, and fills `chain` from its end. */
  private extend(leaf: number, nearest: number, chain: ChainStep[]): boolean {
    const { board, slots, next } = this;
    const links = (this.distance[leaf] as number) + 1;
    const level = this.levels[links] as Int32Array;
    const end = slots.end[leaf] as number;
    for (; (next[leaf] as number) < end; next[leaf] = (next[leaf] as number) + 1) {
      const at = next[leaf] as number;
      const row = slots.row[at] as number;
      const partition = slots.partition[at] as number;
      if (!this.movable(row, partition, links) || this.onChain.has(partition)) continue;
      if (board.leafOf(board.deviceIn(row, partition)) !== leaf) continue;
      for (
        let to = this.seek(row, partition, level);
        to >= 0;
        to = this.seek(row, partition, level)
      ) {
        this.onChain.add(partition);
        if (links === nearest || this.extend(to, nearest, chain)) {
          chain.push({ row, partition, to });
          return true;
        }
        this.onChain.delete(partition);
        // A dead end, or no longer underfull: skip it for the rest of this round.
        addAlongPath(board.tree, level, to, -1);
      }
    }
    return false;
  }

  private seek(row: number, partition: number, level: Int32Array): number {
    const { board } = this;
    const device = board.deviceIn(row, partition);
    board.select(partition);
    board.lift(device);
    const leaf = board.seek(level, device);
    board.unlift(device);
    board.clear(partition);
    return leaf;
  }

  private apply(link: ChainStep): void {
    const { board } = this;
    board.select(link.partition);
    board.lift(board.deviceIn(link.row, link.partition));
    board.place(link.row, link.partition, link.to);
    board.clear(link.partition);
    const needMet = board.overBy(link.to) === 0;
    const level = this.levels[this.distance[link.to] as number] as Int32Array;
    if (needMet && this.distance[link.to] === this.levels.length - 1) {
      addAlongPath(board.tree, level, link.to, -1);
    }
  }
}

/** The unlocked slots, grouped by device: leaf s has those from start[s] to end[s]. */
interface SlotIndex {
  readonly start: Int32Array;
  readonly end: Int32Array;
  readonly row: Uint8Array;
  readonly partition: Int32Array;
}

function indexSlots(board: RebalanceState): SlotIndex {
  const { rows, tree } = board;
  const start = new Int32Array(tree.domains);
  let slots = 0;
  for (let leaf = 0; leaf < tree.domains; leaf++) {
    start[leaf] = slots;
    slots += board.held[leaf] as number;
  }
  const end = start.slice();
  const index = { start, end, row: new Uint8Array(slots), partition: new Int32Array(slots) };
  for (const [row, line] of rows.entries()) {
    for (let partition = 0; partition < line.length; partition++) {
      const device = line[partition] as number;
      if (device === noDevice || board.state[partition] === locked) continue;
      const leaf = board.leafOf(device);
      const at = end[leaf] as number;
      end[leaf] = at + 1;
      index.row[at] = row;
      index.partition[at] = partition;
    }
  }
  return index;
}
