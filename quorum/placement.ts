/** Maps keys to devices: the part of a ring that the cluster client needs. */
import type { DiskClass } from '#ring';
import type { FailureDomains } from './failure-domains.ts';

export interface Placement {
  /** The device IDs of a hash's primaries. The hash's upper bits are the ring partition. */
  primariesOf(hash: number): readonly number[];
  handoffsOf(hash: number): Iterable<number>;
  /** Every distinct set of primaries that any writer may use, all of which a fence must cover. */
  replicaSets(): Iterable<readonly number[]>;
  /** How many of the last primaries are being filled by a move. Undefined without a move. */
  newcomersOf?(hash: number): number | undefined;
  /** During a move: the primaries that stay, if their majority is also one before and after. */
  stayingOf?(hash: number): readonly number[] | undefined;
  /** The ring's classes of disks, if it has bulk partitions. */
  readonly classes?: readonly DiskClass[] | undefined;
  /** The devices of the class `ssd`, while both classes are used. */
  readonly ssds?: ReadonlySet<number> | undefined;
  /** If absent, all devices are on one machine. */
  readonly domains?: FailureDomains;
}

/** Places every key on the same devices. For tests and benchmarks. */
export function fixedPlacement(
  primaries: readonly number[],
  handoffs: readonly number[] = [],
): Placement {
  return {
    primariesOf: () => primaries,
    handoffsOf: () => handoffs,
    replicaSets: () => [primaries],
  };
}
