/** Checks whether a dead member's devices can be removed without data loss. Pure. */

import type { Code } from '#cluster';
import type { Ring } from '#ring';
import { exposureOf } from '../../status/ring-exposure.ts';
import { losesMajority } from './loses-majority.ts';

export interface Removal {
  readonly lost: ReadonlySet<number>;
  /** Other devices that are down, failed or being refilled. */
  readonly unusable: Iterable<number>;
  readonly codes: readonly Code[];
}

export function findRemovalRisk(
  ring: Ring,
  { lost, unusable, codes }: Removal,
): string | undefined {
  const missing = new Set([...lost, ...unusable]);
  if (losesMajority(ring, { removed: [...lost], unusable: [...missing] }))
    return 'some partitions have no majority';
  const code = codes.find((one) =>
    ['lost', 'unreadable'].includes(exposureOf(ring).effectOn(one, { lost, missing }) ?? ''),
  );
  return code && `objects with the erasure code ${code.k}+${code.m} have too few fragments`;
}
