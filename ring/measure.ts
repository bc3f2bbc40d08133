/** Measures a ring's balance and dispersion, as Swift defines them. */
import { limitedTo } from './classes.ts';
import { diskClasses, type RingDevice } from './device.ts';
import { halvesOf } from './halves.ts';
import type { Ring } from './placement.ts';
import { evenSplit } from './targets.ts';
import { buildTree, depthMax, type Tree } from './tree.ts';

/** Shown for a device of weight 0 that still holds partitions, as Swift shows it. */
export const worstBalance = 999.99;

export interface RingMeasures {
  /** The worst device's deviation from its weight, in percent. */
  readonly balance: number;
  /** Replicas in excess of an even split over failure domains, in percent of all replicas. */
  readonly dispersion: number;
  /** Partitions per device id. */
  readonly held: Uint32Array;
  /** Deviation from the weight in percent, per device id. */
  readonly balances: Float64Array;
}

export function measureRing(ring: Ring): RingMeasures {
  const devices = ring.devices.filter((device) => device !== undefined);
  const { classes } = ring;
  if (classes === undefined) return measureOn(ring, devices);
  // Each half is compared with the weights of the devices that it is meant for.
  const halves = diskClasses.map((name) =>
    measureOn(halvesOf(ring)[name], classes.includes(name) ? limitedTo(devices, name) : devices),
  );
  const worst = (values: readonly number[]) =>
    values.reduce((most, one) => (Math.abs(one) > Math.abs(most) ? one : most));
  return {
    balance: worst(halves.map(({ balance }) => balance)),
    dispersion: worst(halves.map(({ dispersion }) => dispersion)),
    held: countHeldByDevice(ring, ring.devices.length),
    balances: Float64Array.from(ring.devices, (_, id) =>
      worst(halves.map(({ balances }) => balances[id] ?? 0)),
    ),
  };
}

function measureOn(ring: Ring, devices: readonly RingDevice[]): RingMeasures {
  const held = countHeldByDevice(ring, ring.devices.length);
  const slots = countSlots(ring);
  const weight = devices.reduce((sum, device) => sum + device.weight, 0);
  const balances = new Float64Array(ring.devices.length);
  for (const device of devices) {
    balances[device.id] = deviation(device, held[device.id] as number, slots / weight);
  }
  return {
    balance: balances.reduce((worst, one) => Math.max(worst, Math.abs(one)), 0),
    dispersion: (100 * countAtRisk(ring, devices)) / slots,
    held,
    balances,
  };
}

export function countSlots(ring: Ring): number {
  return ring.rows.reduce((sum, row) => sum + row.length, 0);
}

export function countHeldByDevice(ring: Ring, ids: number): Uint32Array {
  const held = new Uint32Array(ids);
  for (const row of ring.rows) for (const id of row) held[id] = (held[id] as number) + 1;
  return held;
}

function deviation(device: RingDevice, held: number, perWeight: number): number {
  if (device.weight === 0) return held === 0 ? 0 : worstBalance;
  return (100 * held) / (device.weight * perWeight) - 100;
}

/** Replicas in excess of an even split, counting each partition at its worst tier. */
function countAtRisk(ring: Ring, devices: readonly RingDevice[]): number {
  const tree = buildTree(devices);
  // Every step down rounds up; domains without weighted devices may hold nothing.
  const allowed = evenSplit(tree, ring.replicaCount, Math.ceil);
  const partitionCounts = new Int32Array(tree.domains);
  const excess = new Int32Array(depthMax);
  let atRisk = 0;
  for (let partition = 0; partition < ring.partitionCount; partition++) {
    excess.fill(0);
    forEachDomain(ring, tree, partition, (domain, depth) => {
      partitionCounts[domain] = (partitionCounts[domain] as number) + 1;
      if ((partitionCounts[domain] as number) > (allowed[domain] as number)) {
        excess[depth] = (excess[depth] as number) + 1;
      }
    });
    forEachDomain(ring, tree, partition, (domain) => {
      partitionCounts[domain] = 0;
    });
    atRisk += Math.max(...excess);
  }
  return atRisk;
}

function forEachDomain(
  ring: Ring,
  tree: Tree,
  partition: number,
  visit: (domain: number, depth: number) => void,
): void {
  for (const row of ring.rows) {
    const id = row[partition];
    if (id === undefined) continue;
    for (let depth = 0; depth < depthMax; depth++) {
      visit(tree.pathOf[id * depthMax + depth] as number, depth);
    }
  }
}
