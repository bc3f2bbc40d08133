/**
 * Splits a ring change into waves, each of which moves one replica of some partitions, and the
 * fragments of some. A wave does not depend on earlier waves, so a change can be paused or
 * reversed.
 */

import { assert, Failure } from '#common';
import { replicasMax } from './limits.ts';
import { largestGroup, machineOf } from './machines.ts';
import { countSlots } from './measure.ts';
import { type FragmentTable, Ring, tableOf } from './placement.ts';
import { type Candidate, type DeviceSpace, Relief } from './relief.ts';
import { fragmentMovesAt } from './tables.ts';

export interface WaveOptions {
  /**
   * How many partitions a wave may touch; 0 for a number that grows with the ring. The parts of a
   * doubled partition count as one, so that a doubling adds no waves. A wave touches more if full
   * devices need that to become writable.
   */
  readonly partitionsMax: number;
  /** These devices leave first, because a wave waits for every device that stays. */
  readonly dead?: readonly number[];
  /** By device. A move to a device without room waits while any other move is left. */
  readonly space?: ReadonlyMap<number, DeviceSpace> | undefined;
}

/** A wave ends with its slowest partition, so each device needs several to stay busy. */
const partitionsPerDevice = 4;
const partitionsMin = 64;
/** A wave is a share of the partitions, so that a larger ring takes no more waves. */
const partitionShare = 1 / 16;
/** In a partition's rank, one replica on a removed device outweighs any number of other moves. */
const removedRank = replicasMax + 1;

/**
 * Undefined when the assignments match, so that `target` itself can be installed. Both rings must
 * have the same partitions and widths (`alignedWith`).
 */
export function nextWave(current: Ring, target: Ring, options: WaveOptions): Ring | undefined {
  checkPartPower(current, target);
  const { space } = options;
  const onlyFull = () => new Map([...(space ?? [])].filter(([, one]) => one.freeBytes === 0));
  const wave =
    assignments(current, target, options) ??
    // Room is an estimate, so the devices themselves have to refuse. The full devices are asked
    // last.
    (space && assignments(current, target, { ...options, space: onlyFull() })) ??
    (space && assignments(current, target, { ...options, space: undefined })) ??
    // The fragments of a code without a table are placed by weight and place alone.
    (movesFragments(current, target) ? current : undefined);
  if (wave === undefined) return undefined;
  const devices = devicesOfBoth(current, target);
  // Invariant: a ring keeps an entry for every device ID of its predecessor.
  assert(devices.length >= current.devices.length, 'no device ID becomes free');
  const { rows, tables } = wave;
  const next = new Ring({ ...current, devices, rows, tables, version: (current.version ?? 0) + 1 });
  assertOneStep(current, next);
  return next;
}

/** Invariant: the quorums of two consecutive rings overlap. A saved map cannot be recalled. */
function assertOneStep(current: Ring, next: Ring): void {
  const rows = next.rows.length > current.rows.length ? next.rows : current.rows;
  for (let partition = 0; partition < current.partitionCount; partition++) {
    const isSame = (_: unknown, at: number) =>
      current.rows[at]?.[partition] === next.rows[at]?.[partition];
    if (rows.every(isSame)) continue;
    const { leaving, arriving } = differenceAt(current, next, partition);
    assert(leaving.length <= 1 && arriving.length <= 1, 'a wave moves one replica of a partition');
  }
}

function assignments(
  current: Ring,
  target: Ring,
  options: WaveOptions,
): Pick<Ring, 'rows' | 'tables'> | undefined {
  const { dead = [], space } = options;
  const [size, relief] = [waveSizeOf(target, options), new Relief(current, space)];
  const waveOf = ({ rows }: Pick<Ring, 'rows'>): Wave => ({
    size: Math.max(size, relief.countToFree(rows)),
    dead,
    relief,
  });
  const replicas = pendingMoves(current, target);
  const rows =
    replicas.size > 0
      ? replaced(current, target, { ...waveOf(current), pending: replicas })
      : countSlots(target) < countSlots(current)
        ? shrunk(current, target, size, dead)
        : grown(current, target, size);
  const tables = current.tables.map((table) => movedFragments(table, target, waveOf(table)));
  if (rows === undefined && tables.every((table, at) => table === current.tables[at]))
    return undefined;
  return { rows: rows ?? current.rows, tables };
}

interface Wave {
  readonly size: number;
  readonly dead: readonly number[];
  readonly relief: Relief;
}

function chosenByRank<T extends Candidate>(byRank: ReadonlyMap<number, T[]>, wave: Wave): T[] {
  let chosen: T[] = [];
  for (const [, candidates] of highestFirst(byRank))
    chosen = chosen.concat(wave.relief.choose(candidates, wave.size - chosen.length));
  return chosen;
}

function pendingFragments(table: FragmentTable, target: Ring) {
  const goal = tableOf(target, table.rows.length);
  assert(goal !== undefined, 'the rings of a change have the same widths');
  const all = Array.from({ length: target.partitionCount }, (_, partition) => ({
    partition,
    moves: fragmentMovesAt(table, goal, partition),
  }));
  return { goal, pending: all.filter(({ moves }) => moves.length > 0) };
}

/** All fragments of a partition move at once, so each wave ends with a table that is dispersed. */
function movedFragments(table: FragmentTable, target: Ring, wave: Wave): FragmentTable {
  const { goal, pending } = pendingFragments(table, target);
  const lost = ({ moves }: Candidate) =>
    removedOf(
      moves.map(({ from }) => from),
      target,
    ).length;
  const chosen = chosenByRank(Map.groupBy(pending, lost), wave);
  if (chosen.length === 0) return table;
  const rows = table.rows.map((row) => Uint16Array.from(row));
  for (const { partition } of chosen)
    for (const [index, row] of rows.entries())
      row[partition] = goal.rows[index]?.[partition] as number;
  return { ...goal, rows };
}

/** Counts the waves without building them, reading each partition once. */
export function countWaves(current: Ring, target: Ring, options: WaveOptions): number {
  checkPartPower(current, target);
  const size = waveSizeOf(target, options);
  let waves = countReplacingWaves(pendingMoves(current, target), size);
  for (let row = 0; row < Math.max(current.rows.length, target.rows.length); row++) {
    const slots = (current.rows[row]?.length ?? 0) - (target.rows[row]?.length ?? 0);
    waves += Math.ceil(Math.abs(slots) / size);
  }
  for (const table of current.tables)
    waves = Math.max(waves, Math.ceil(pendingFragments(table, target).pending.length / size));
  return waves === 0 && movesFragments(current, target) ? 1 : waves;
}

export function waveSizeOf(
  { devices, partitionCount, doublings }: Ring,
  { partitionsMax }: WaveOptions,
): number {
  if (partitionsMax > 0) return partitionsMax * 2 ** doublings;
  const used = devices.filter((device) => (device?.weight ?? 0) > 0);
  return Math.max(
    partitionsMin * 2 ** doublings,
    partitionsPerDevice * used.length,
    partitionCount * partitionShare,
  );
}

function checkPartPower(current: Ring, target: Ring): void {
  if (current.partPower === target.partPower && current.partitionCount === target.partitionCount)
    return;
  const message = 'The part power of a ring cannot change. Use the same part_power in the spec';
  throw new Failure('invalid', 'part-power-differs', message, {
    facts: { current: current.partPower, target: target.partPower },
  });
}

/**
 * The partitions in which replicas have to move, by rank. The highest rank goes first: the most
 * replicas on devices that are being removed, since those may be dead, and then the most moves.
 */
function pendingMoves(current: Ring, target: Ring): Map<number, number[]> {
  const byRank = new Map<number, number[]>();
  for (let partition = 0; partition < current.partitionCount; partition++) {
    if (current.rows.every((row, at) => row[partition] === target.rows[at]?.[partition])) continue;
    const { leaving, arriving } = differenceAt(current, target, partition);
    const moves = Math.min(leaving.length, arriving.length);
    if (moves === 0) continue;
    const rank = Math.min(moves, removedOf(leaving, target).length) * removedRank + moves;
    const partitions = byRank.get(rank) ?? [];
    partitions.push(partition);
    byRank.set(rank, partitions);
  }
  return byRank;
}

const highestFirst = <T>(byRank: ReadonlyMap<number, T>) =>
  [...byRank].sort(([one], [other]) => other - one);

function countReplacingWaves(pending: ReadonlyMap<number, number[]>, size: number): number {
  const counts = new Map([...pending].map(([rank, { length }]) => [rank, length]));
  const add = (rank: number, count: number) => {
    const sum = (counts.get(rank) ?? 0) + count;
    if (sum === 0 || rank === 0) counts.delete(rank);
    else counts.set(rank, sum);
  };
  let waves = 0;
  for (; counts.size > 0; waves++) {
    let capacity = size;
    for (const [rank, count] of highestFirst(counts)) {
      const moved = Math.min(capacity, count);
      capacity -= moved;
      add(rank, -moved);
      add(rank - 1 - (rank > removedRank ? removedRank : 0), moved);
    }
  }
  return waves;
}

function replaced(
  current: Ring,
  target: Ring,
  wave: Wave & { readonly pending: ReadonlyMap<number, number[]> },
): Uint16Array[] | undefined {
  const candidateOf = (partition: number) => {
    const move = safestMove(current, target, partition, wave.dead);
    assert(move !== undefined, 'a pending partition has a replica to move');
    return { partition, move, moves: [move] };
  };
  const byRank = new Map([...wave.pending].map(([rank, some]) => [rank, some.map(candidateOf)]));
  const chosen = chosenByRank(byRank, wave);
  if (chosen.length === 0) return undefined;
  const rows = current.rows.map((row) => Uint16Array.from(row));
  for (const { partition, move } of chosen) {
    // A device that holds two replicas of a partition gives them up one wave at a time.
    const row = rows.find((one) => one[partition] === move.from);
    assert(row !== undefined, 'the device that a replica leaves has it');
    row[partition] = move.to;
  }
  return rows;
}

const removedOf = (ids: readonly number[], target: Ring) =>
  ids.filter((id) => (target.devices[id]?.weight ?? 0) === 0);

/** The move that leaves the fewest replicas on one machine, and then in one region. */
function safestMove(current: Ring, target: Ring, partition: number, dead: readonly number[]) {
  const { leaving, arriving } = differenceAt(current, target, partition);
  // A removed or drained device may be dead, which blocks other moves while it is a primary.
  const lost = leaving.filter((id) => dead.includes(id));
  const removed = lost.length > 0 ? lost : removedOf(leaving, target);
  const moves = (removed.length > 0 ? removed : leaving).flatMap((from) =>
    arriving.map((to) => ({ from, to })),
  );
  if (moves.length < 2) return moves[0];
  const rated = moves.map(({ from, to }) => {
    const ids = [...without(slotsAt(current, partition), [from]), to];
    const devices = ids.map((id) => target.devices[id] ?? current.device(id));
    const inRegion = largestGroup(devices.map(({ region }) => region));
    return { from, to, inRegion, onMachine: largestGroup(devices.map(machineOf)) };
  });
  return rated.sort((a, b) => a.onMachine - b.onMachine || a.inRegion - b.inRegion)[0];
}

/** Extends the last row or adds one, in partition order as the file format requires. */
function grown(current: Ring, target: Ring, size: number): Uint16Array[] | undefined {
  const length = current.rows.at(-1)?.length ?? 0;
  const isWhole = length === current.partitionCount;
  const index = isWhole ? current.rows.length : current.rows.length - 1;
  const until = target.rows[index]?.length ?? 0;
  const from = isWhole ? 0 : length;
  if (until <= from) return undefined;
  const end = Math.min(until, from + size);
  const added = new Uint16Array(end);
  if (!isWhole) added.set(current.rows[index] as Uint16Array);
  for (let partition = from; partition < end; partition++) {
    const { arriving } = differenceAt(current, target, partition);
    added[partition] = arriving[0] ?? (target.rows[index]?.[partition] as number);
  }
  return [...current.rows.slice(0, index), added];
}

/** Shortens or drops the last row, after swapping the departing replicas into it. */
function shrunk(
  current: Ring,
  target: Ring,
  size: number,
  dead: readonly number[],
): Uint16Array[] | undefined {
  const index = current.rows.length - 1;
  const last = current.rows[index] as Uint16Array;
  const until = target.rows[index]?.length ?? 0;
  const start = Math.max(until, last.length - size);
  if (start >= last.length) return undefined;
  const rows = current.rows.map((row) => Uint16Array.from(row));
  for (let partition = start; partition < last.length; partition++) {
    const { leaving } = differenceAt(current, target, partition);
    const departed = leaving.find((id) => dead.includes(id)) ?? leaving[0];
    const row = rows.find((one) => one[partition] === departed);
    if (row !== undefined) row[partition] = last[partition] as number;
  }
  return start === 0 ? rows.slice(0, index) : [...rows.slice(0, index), last.slice(0, start)];
}

function differenceAt(current: Ring, target: Ring, partition: number) {
  const old = slotsAt(current, partition);
  const now = slotsAt(target, partition);
  return { leaving: without(old, now), arriving: without(now, old) };
}

function slotsAt(ring: Ring, partition: number): number[] {
  return ring.rows.flatMap((row) => row[partition] ?? []);
}

/** The multiset difference. */
function without(ids: readonly number[], others: readonly number[]): number[] {
  const left = [...ids];
  for (const id of others) {
    const at = left.indexOf(id);
    if (at >= 0) left.splice(at, 1);
  }
  return left;
}

/** Removed devices stay in the ring with weight 0 until the change ends. */
function devicesOfBoth(current: Ring, target: Ring): Ring['devices'] {
  const count = Math.max(current.devices.length, target.devices.length);
  return Array.from({ length: count }, (_, id) => {
    const leaving = current.devices[id];
    return target.devices[id] ?? (leaving && { ...leaving, weight: 0 });
  });
}

function movesFragments(current: Ring, target: Ring): boolean {
  const roleOf = (device: Ring['devices'][number]) =>
    device === undefined || device.weight === 0
      ? ''
      : `${device.weight} ${device.region} ${device.zone} ${machineOf(device)}`;
  return devicesOfBoth(current, target).some(
    (device, id) => roleOf(device) !== roleOf(current.devices[id]),
  );
}
