/** The fragment tables of a cloud's first ring. */
import type { CodingPolicy } from '#objects';
import { type Ring, tableOf, withBalancedTable } from '#ring';
import { weightedDevices, widthOf } from './code-width.ts';

/** With one device for each fragment, the formula is balanced. */
export const lacksTable = (ring: Ring, width: number): boolean =>
  tableOf(ring, width) === undefined && weightedDevices(ring) > width;

export function withPolicyTables(first: Ring, policies: readonly CodingPolicy[]): Ring {
  return policies
    .map(({ code }) => widthOf(code))
    .reduce(
      (ring, width) => (lacksTable(ring, width) ? withBalancedTable(ring, width) : ring),
      first,
    );
}
