/** Gives an erasure code a balanced table before its first blob, when that moves nothing. */
import { pollUntil } from '#common';
import type { CodingPolicy } from '#objects';
import type { Code } from '#quorum';
import type { Replicator } from '#replicator';
import { type Ring, tableOf, withBalancedTable } from '#ring';
import type { Membership } from '../membership.ts';
import { type CodeSources, findGrowth, weightedDevices, widthOf } from './code-width.ts';
import type { RingChange } from './ring-change.ts';

interface TableParts extends CodeSources {
  readonly membership: Membership;
  readonly replicator: Pick<Replicator, 'status' | 'learnCodes'>;
  readonly change: RingChange;
}

const waitMsMax = 30_000;

/** With one device for each fragment, the formula is balanced. */
const lacksTable = (ring: Ring, width: number): boolean =>
  tableOf(ring, width) === undefined && weightedDevices(ring) > width;

/** For the first ring of a cloud. */
export function withPolicyTables(first: Ring, policies: readonly CodingPolicy[]): Ring {
  return policies
    .map(({ code }) => widthOf(code))
    .reduce(
      (ring, width) => (lacksTable(ring, width) ? withBalancedTable(ring, width) : ring),
      first,
    );
}

/** Does nothing during a ring change or an upgrade. The next change then adds the table. */
export async function ensureTable(parts: TableParts, code: Code): Promise<void> {
  const { membership, replicator, change } = parts;
  const width = widthOf(code);
  const isNeeded = () => {
    const isStored = replicator.status().fragments.codes.some((one) => widthOf(one) === width);
    return !isStored && lacksTable(membership.map.ring, width);
  };
  if (membership.isFollower || change.isRunning || !isNeeded()) return;
  if ((await findGrowth(parts, [])) === undefined || !isNeeded()) return;
  await change.beginWave((ring) => withBalancedTable(ring, width));
  const polling = { clock: membership.clock, everyMs: 50, limitMs: waitMsMax };
  await pollUntil(polling, () => membership.map.next === undefined);
}
