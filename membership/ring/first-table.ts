/** Gives an erasure code a balanced table before its first blob, when that moves nothing. */
import { pollUntil } from '#common';
import type { Code } from '#quorum';
import type { Replicator } from '#replicator';
import { tableOf, withBalancedTable } from '#ring';
import type { Membership } from '../membership.ts';
import { type CodeSources, findGrowth, weightedDevices, widthOf } from './code-width.ts';
import type { RingChange } from './ring-change.ts';

interface TableParts extends CodeSources {
  readonly membership: Membership;
  readonly replicator: Pick<Replicator, 'status' | 'learnCodes'>;
  readonly change: RingChange;
}

const waitMsMax = 30_000;

/** Does nothing during a ring change or an upgrade. The next change then adds the table. */
export async function ensureTable(parts: TableParts, code: Code): Promise<void> {
  const { membership, replicator, change } = parts;
  const width = widthOf(code);
  const isNeeded = () => {
    const { ring } = membership.map;
    const isStored = replicator.status().fragments.codes.some((one) => widthOf(one) === width);
    // With one device for each fragment, the formula is balanced.
    return !isStored && tableOf(ring, width) === undefined && weightedDevices(ring) > width;
  };
  if (membership.isFollower || change.isRunning || !isNeeded()) return;
  if ((await findGrowth(parts, [])) === undefined || !isNeeded()) return;
  await change.beginWave((ring) => withBalancedTable(ring, width));
  const polling = { clock: membership.clock, everyMs: 50, limitMs: waitMsMax };
  await pollUntil(polling, () => membership.map.next === undefined);
}
