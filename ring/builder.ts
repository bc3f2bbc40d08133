/**
 * Builds a ring from a spec, changing as little of the previous ring as possible.
 *
 * 1. Compute targets per failure domain, and round them to quotas in whole partitions.
 * 2. Without a previous ring, assign all replicas at random within the quotas.
 * 3. Otherwise resize the rows, place unassigned replicas, relieve crowded domains, move replicas
 *    to devices below their quota, and resolve the rest by chains of moves.
 *
 * Pure: the same spec, ring, seed and times give the same ring.
 */
import { assert, Failure, seededRandom } from '#common';
import { anyExtraMoves, balanceByChains, noExtraMoves } from './chains.ts';
import { assignInitial } from './initial-assignment.ts';
import { noDevice } from './limits.ts';
import { balanceDirectly, disperse, placeUnassigned } from './passes.ts';
import { Ring } from './placement.ts';
import { planQuotas } from './quotas.ts';
import { countHeld, locked, RebalanceState } from './rebalance-state.ts';
import type { RingSpec } from './spec.ts';
import { evenSplit, planTargets } from './targets.ts';
import { buildTree, type Tree } from './tree.ts';

export interface BuildTimes {
  /** Per partition: the hour (since 1970) when one of its replicas last moved. */
  readonly lastMoved: Uint32Array;
  readonly nowHour: number;
}

export interface BuiltRing {
  readonly ring: Ring;
  /** Replicas whose device changed, new ones included. */
  readonly replicasMoved: number;
  /** Partitions left alone because they moved less than `minPartHours` ago. */
  readonly partitionsLocked: number;
  /** For the next build; present when times were given. */
  readonly lastMoved: Uint32Array | undefined;
}

/** `minPartHours` takes effect only if `times` is passed. */
export function buildRing(spec: RingSpec, old?: Ring, times?: BuildTimes): BuiltRing {
  checkInputs(spec, old, times);
  const partitions = 2 ** spec.partPower;
  const tree = buildTree(spec.devices);
  const rows = growRows(spec, old, tree);
  const slots = rows.reduce((sum, row) => sum + row.length, 0);
  const targets = planTargets(tree, slots / partitions, spec.overload);
  const held = countHeld(tree, rows);
  const allowed = evenSplit(tree, slots / partitions, Math.ceil);
  const quotas = planQuotas({ tree, targets, allowed, partitions, slots, held });
  const random = seededRandom(spec.seed);
  const state = lockRecent(spec, partitions, times);
  const partitionsLocked = old === undefined ? 0 : state.reduce((sum, one) => sum + one, 0);
  if (old === undefined) {
    assignInitial({ tree, quotas, rows, random });
  } else {
    const board = new RebalanceState({ tree, quotas, rows, state, random });
    placeUnassigned(board, (row, partition) => old.rows[row]?.[partition] === undefined);
    disperse(board);
    balanceByChains(board, noExtraMoves);
    balanceDirectly(board);
    balanceByChains(board, anyExtraMoves);
  }
  const ring = new Ring({
    partPower: spec.partPower,
    devices: byId(spec, old),
    rows,
    version: (old?.version ?? 0) + 1,
    nextPartPower: old?.nextPartPower,
  });
  if (old !== undefined) assertRebalance(old, ring);
  const lastMoved = times?.lastMoved.map((hour, partition) =>
    changed(old, ring, partition) ? times.nowHour : hour,
  );
  return { ring, replicasMoved: countMoved(old, ring), partitionsLocked, lastMoved };
}

function checkInputs(spec: RingSpec, old?: Ring, times?: BuildTimes): void {
  if (old !== undefined && old.partPower !== spec.partPower) {
    const message = 'The part power of a ring cannot change. Use the same part_power in the spec';
    throw new Failure('invalid', 'part-power-differs', message, {
      facts: { spec: spec.partPower, ring: old.partPower },
    });
  }
  if (times !== undefined && times.lastMoved.length !== 2 ** spec.partPower) {
    const message = 'The last-moved times must have one entry per partition';
    throw new Failure('invalid', 'bad-last-moved', message, {
      facts: { times: times.lastMoved.length, partitions: 2 ** spec.partPower },
    });
  }
}

function assertRebalance(old: Ring, ring: Ring): void {
  // Invariant: a ring keeps an entry for every device ID of its predecessor.
  assert(ring.devices.length >= old.devices.length, 'no device ID becomes free');
  for (let partition = 0; partition < ring.partitionCount; partition++) {
    let moved = 0;
    let movedMax = 1;
    for (let row = 0; row < ring.rows.length; row++) {
      const before = old.rows[row]?.[partition];
      const after = ring.rows[row]?.[partition];
      if (before === undefined || after === undefined || before === after) continue;
      if (ring.devices[before] === undefined) movedMax = 0;
      else moved++;
    }
    // Invariant: at most one replica of a partition moves, and none if it has lost a device.
    assert(moved <= movedMax, 'the other replicas of a moving partition stay');
  }
}

/** Resizes the old rows. Slots of removed devices and of new replicas are `noDevice`. */
function growRows(spec: RingSpec, old: Ring | undefined, tree: Tree): Uint16Array[] {
  const partitions = 2 ** spec.partPower;
  const wholeRows = Math.trunc(spec.replicas);
  const partial = Math.trunc((spec.replicas - wholeRows) * partitions);
  const lengths = Array.from({ length: wholeRows }, () => partitions);
  if (partial > 0) lengths.push(partial);
  const present = new Uint8Array(noDevice + 1);
  for (let domain = 0; domain < tree.domains; domain++) {
    const id = tree.deviceAt[domain] as number;
    if (id !== -1) present[id] = 1;
  }
  return lengths.map((length, index) => {
    const before = old?.rows[index];
    const row = new Uint16Array(length).fill(noDevice);
    if (before !== undefined) row.set(before.subarray(0, length));
    return row.map((id) => (present[id] === 1 ? id : noDevice));
  });
}

function lockRecent(spec: RingSpec, partitions: number, times?: BuildTimes): Uint8Array {
  const state = new Uint8Array(partitions);
  if (times === undefined || spec.minPartHours === 0) return state;
  return state.map((_, partition) =>
    times.nowHour - (times.lastMoved[partition] ?? 0) < spec.minPartHours ? locked : 0,
  );
}

/** Removed devices leave holes, also at the end, so that their IDs are never reused. */
function byId(spec: RingSpec, old?: Ring): (RingSpec['devices'][number] | undefined)[] {
  const idMax = spec.devices.reduce((most, device) => Math.max(most, device.id), -1);
  const devices = Array.from<RingSpec['devices'][number] | undefined>({
    length: Math.max(idMax + 1, old?.devices.length ?? 0),
  });
  for (const device of spec.devices) devices[device.id] = device;
  return devices;
}

function changed(old: Ring | undefined, ring: Ring, partition: number): boolean {
  return ring.rows.some((row, index) => row[partition] !== old?.rows[index]?.[partition]);
}

function countMoved(old: Ring | undefined, ring: Ring): number {
  let count = 0;
  for (const [index, row] of ring.rows.entries()) {
    const before = old?.rows[index];
    for (let partition = 0; partition < row.length; partition++) {
      if (before?.[partition] !== row[partition]) count++;
    }
  }
  return count;
}
