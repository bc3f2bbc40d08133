/** Which devices hold a key: the little that the cluster needs to know of a ring. */
import type { FailureDomains } from './failure-domains.ts';

export interface Placement {
  /** Device numbers of the primaries of a hash (its upper bits are the ring partition). */
  primariesOf(hash: number): readonly number[];
  /** Device numbers that stand in for primaries, best first, primaries left out. */
  handoffsOf(hash: number): Iterable<number>;
  /** Every distinct set of primaries that anybody may write to, to know which devices must hear of a fence. */
  replicaSets(): Iterable<readonly number[]>;
  /**
   * While a replica of this hash's partition moves: how many of its last primaries are being filled, so that readers ask them last. Undefined
   * while none moves.
   */
  newcomersOf?(hash: number): number | undefined;
  /** While a replica moves: the primaries that stay, if a majority of them is also a majority before and after the move. */
  stayingOf?(hash: number): readonly number[] | undefined;
  /** Without it, all devices are on one machine. */
  readonly domains?: FailureDomains;
}

/** Every key on the same devices; the others stand in. For tests and clouds of a few devices. */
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
