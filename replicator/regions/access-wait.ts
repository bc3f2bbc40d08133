/** Tells which regions have not received the changes of users and keys that were made so far. */
import { type Clock, pollUntil } from '#common';
import type { JoinedRegions } from './joined-regions.ts';
import type { RegionStore } from './region-store.ts';

interface WaitParts {
  readonly store: RegionStore;
  readonly regions: JoinedRegions;
  readonly clock: Clock;
}

const pollMs = 100;
const waitMs = 15_000;
/** A backlog of objects or volumes does not delay these kinds. */
const accessKinds = ['identity', 'iam', 'unknown'];

/** Does not wait for a region that is known to be unreachable. */
export async function regionsBehind({ store, regions, clock }: WaitParts): Promise<string[]> {
  const startedUs = clock.nowUs();
  let behind: string[] = [];
  await pollUntil({ clock, everyMs: pollMs, limitMs: waitMs }, async () => {
    await regions.lag.poll();
    const late = store.peers.filter(
      (peer) =>
        !regions.isReachable(peer.name) ||
        regions.lag
          .reportOf(peer)
          .resources.some(
            (one) => accessKinds.includes(one.kind) && one.syncedUntilUs <= startedUs,
          ),
    );
    behind = late.map(({ name }) => name);
    return !behind.some((name) => regions.isReachable(name));
  });
  return behind;
}
