/** The primaries and handoffs of fragments, by the ring's table for their width or its formula. */
import {
  type FragmentDevice,
  type FragmentTable,
  firstPartitionOf,
  fragmentFormula,
  fragmentLot,
  tableOf,
} from '#ring';
import type { Placement } from '../placement.ts';

export type { FragmentDevice };

/** The part of `#ring`'s interface that is used here. */
export interface FragmentRing {
  readonly devices: readonly (FragmentDevice | undefined)[];
  partitionOf(hash: number): number;
  readonly tables?: readonly FragmentTable[];
  readonly doublings?: number;
  readonly before?: FragmentRing;
}

/** Without a table, returns fewer than `width` owners if fewer devices have a weight. */
export function fragmentPlacement(ring: FragmentRing, width: number): Placement {
  const table = tableOf(ring, width);
  const devices = ring.devices.flatMap((one) => (one !== undefined && one.weight > 0 ? one : []));
  // The devices outside the table's class take fragments only when the devices of that class
  // cannot.
  const rankOf = (id: number) => Number(table?.devices?.includes(id) === false);
  const known = new Map<number, readonly number[]>();
  let formula: ReturnType<typeof fragmentFormula> | undefined;
  const assigned = (partition: number): number[] => {
    if (table !== undefined) return table.rows.flatMap((row) => row[partition] ?? []);
    formula ??= fragmentFormula(devices, width);
    return formula(firstPartitionOf(ring, partition));
  };
  const primariesOf = (hash: number): readonly number[] => {
    const partition = ring.partitionOf(hash);
    let owners = known.get(partition);
    if (owners === undefined) {
      owners = Object.freeze(assigned(partition));
      known.set(partition, owners);
    }
    return owners;
  };
  return {
    primariesOf,
    *handoffsOf(hash) {
      const owners = primariesOf(hash);
      const partition = firstPartitionOf(ring, ring.partitionOf(hash));
      // A device without weight is being drained, so it is not a handoff.
      yield* devices
        .filter(({ id }) => !owners.includes(id))
        .map((one) => ({
          id: one.id,
          rank: rankOf(one.id),
          lot: fragmentLot(one, partition, width),
        }))
        .sort((a, b) => a.rank - b.rank || a.lot - b.lot)
        .map(({ id }) => id);
    },
    // Fenced blobs are replicated.
    *replicaSets() {},
  };
}
