/** Gives an erasure code a balanced table before its first blob, when that moves nothing. */
import { pollUntil } from '#common';
import type { Code } from '#quorum';
import type { Replicator } from '#replicator';
import { withBalancedTable } from '#ring';
import type { Membership } from '../membership.ts';
import { removedDevices } from '../removed-devices.ts';
import { type CodeSources, findGrowth, widthOf } from '../ring/code-width.ts';
import { lacksTable } from '../ring/first-table.ts';
import type { RingChange } from '../ring/ring-change.ts';
import { withoutAsking } from '../status/survival.ts';

interface TableParts extends CodeSources {
  readonly membership: Membership;
  readonly replicator: Pick<Replicator, 'status' | 'learnCodes'>;
  readonly change: RingChange;
}

const waitMsMax = 30_000;

/**
 * Does nothing during an upgrade, or while a ring change runs or is due. The ring change adds the
 * table.
 */
export async function ensureTable(parts: TableParts, code: Code): Promise<void> {
  const { membership, replicator, change } = parts;
  const width = widthOf(code);
  const isNeeded = () => {
    const { map, isFollower } = membership;
    if (isFollower || change.isRunning) return false;
    if (removedDevices(map).some((id) => map.ring.devices[id] !== undefined)) return false;
    const isStored = replicator.status().fragments.codes.some((one) => widthOf(one) === width);
    return !isStored && lacksTable(map.ring, width);
  };
  if (!isNeeded() || (await findGrowth(parts, [])) === undefined || !isNeeded()) return;
  const { ring } = membership.map;
  change.begin(withoutAsking(withBalancedTable(ring, width)), 0, {
    partitionsMax: ring.partitionCount,
  });
  const polling = { clock: membership.clock, everyMs: 50, limitMs: waitMsMax };
  await pollUntil(polling, () => !change.isRunning);
}
