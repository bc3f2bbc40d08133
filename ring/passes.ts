/**
 * The three passes of a rebalance, most urgent first. Apart from unassigned replicas, they move at
 * most one replica of a partition, so that the others keep serving.
 */
import { assert } from '#common';
import { noDevice } from './limits.ts';
import { locked, type RebalanceState, untouched } from './rebalance-state.ts';

/**
 * Places added replicas and those of removed devices. A partition that only gains a replica does
 * not count as moved, so one of its old replicas may still move.
 */
export function placeUnassigned(
  board: RebalanceState,
  isNew: (row: number, partition: number) => boolean,
): void {
  forEachPartition(board, (partition) => {
    if (!hasHole(board, partition)) return;
    const stateBefore = board.state[partition] as number;
    let lost = false;
    board.select(partition);
    for (let row = 0; row < board.replicasOf(partition); row++) {
      if (board.deviceIn(row, partition) !== noDevice) continue;
      const needy = board.seekNeediest(noDevice);
      const leaf = needy >= 0 ? needy : board.seekAnywhere(noDevice);
      assert(leaf >= 0, 'a replica without a device finds one');
      board.place(row, partition, leaf);
      lost ||= !isNew(row, partition);
    }
    board.clear(partition);
    if (!lost) board.state[partition] = stateBefore;
  });
}

function hasHole(board: RebalanceState, partition: number): boolean {
  for (const row of board.rows) if (row[partition] === noDevice) return true;
  return false;
}

/** Moves replicas off drained devices and out of domains above their ceiling. */
export function disperse(board: RebalanceState): void {
  forEachPartition(board, (partition) => {
    board.select(partition);
    const row = mostCrowded(board, partition);
    if (row >= 0) moveOut(board, row, partition);
    board.clear(partition);
  });
}

/**
 * The row to move: the most crowded row, and among equally crowded rows the one on the fullest
 * device.
 */
function mostCrowded(board: RebalanceState, partition: number): number {
  let best = -1;
  let bestCrowding = 0;
  let bestOver = Number.NEGATIVE_INFINITY;
  for (let row = 0; row < board.replicasOf(partition); row++) {
    const device = board.deviceIn(row, partition);
    const crowding = board.crowding(device);
    if (crowding === 0 || crowding < bestCrowding) continue;
    // Two replicas on one device are separated even within `min_part_hours`.
    const doubled = board.doubled(device);
    if (board.state[partition] !== untouched && !(doubled && board.state[partition] === locked))
      continue;
    const over = board.fullness(board.leafOf(device));
    if (crowding === bestCrowding && over <= bestOver) continue;
    [best, bestCrowding, bestOver] = [row, crowding, over];
  }
  return best;
}

function moveOut(board: RebalanceState, row: number, partition: number): void {
  const device = board.deviceIn(row, partition);
  board.lift(device);
  const needy = board.seekNeediest(device);
  const leaf = needy >= 0 ? needy : board.seekAnywhere(device);
  if (leaf >= 0) board.place(row, partition, leaf);
  else board.unlift(device);
}

/** Moves replicas from devices above their quota straight to devices below theirs. */
export function balanceDirectly(board: RebalanceState): void {
  forEachPartition(board, (partition) => {
    if (board.state[partition] !== untouched || !hasFull(board, partition)) return;
    board.select(partition);
    moveOneDown(board, partition);
    board.clear(partition);
  });
}

function hasFull(board: RebalanceState, partition: number): boolean {
  for (const row of board.rows) {
    const device = row[partition];
    if (device !== undefined && board.overBy(board.leafOf(device)) > 0) return true;
  }
  return false;
}

/** Moves the replica on the relatively fullest device that has a possible destination. */
function moveOneDown(board: RebalanceState, partition: number): void {
  const tried = new Set<number>();
  for (;;) {
    let fullest = -1;
    let most = 0;
    for (let row = 0; row < board.replicasOf(partition); row++) {
      const fullness = board.fullness(board.leafOf(board.deviceIn(row, partition)));
      if (fullness > most && !tried.has(row)) [fullest, most] = [row, fullness];
    }
    if (fullest === -1 || moveToNeed(board, fullest, partition)) return;
    tried.add(fullest);
  }
}

function moveToNeed(board: RebalanceState, row: number, partition: number): boolean {
  const device = board.deviceIn(row, partition);
  board.lift(device);
  const leaf = board.seekNeediest(device);
  if (leaf >= 0) board.place(row, partition, leaf);
  else board.unlift(device);
  return leaf >= 0;
}

/** Visits all partitions in a scattered order: an odd stride runs through all of a power of two. */
function forEachPartition(board: RebalanceState, visit: (partition: number) => void): void {
  const count = board.partitions;
  const stride = board.random.below(count) | 1;
  let partition = board.random.below(count);
  for (let visited = 0; visited < count; visited++) {
    visit(partition);
    partition = (partition + stride) % count;
  }
}
