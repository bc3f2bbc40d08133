/** `pileus region wait`. */
import { type Clock, Failure, isFailure, isoSeconds, pollUntil } from '#common';
import type { Progress } from '#wire/operator/protocol';
import type { RegionArguments } from './call-table.ts';
import type { RegionEntry } from './directory.ts';
import type { JoinedRegions } from './joined-regions.ts';
import type { RegionStore } from './region-store.ts';

interface WaitParts {
  readonly store: RegionStore;
  readonly regions: JoinedRegions;
  readonly clock: Clock;
}

interface Obstacle {
  readonly region: string;
  readonly why: string;
  readonly pendingBytes: number;
}

const pollMs = 100;

export async function waitForRegions(
  parts: WaitParts,
  { name, timeoutS }: RegionArguments<'region-wait'>,
  report?: (progress: Progress) => void,
): Promise<void> {
  const { store, regions, clock } = parts;
  if (name !== undefined && store.get(name) === store.self) {
    const message = `${name} is the local region. Name another region, or none to wait for all`;
    throw new Failure('invalid', 'bad-arguments', message);
  }
  const startedUs = clock.nowUs();
  let total = 0;
  let message = '';
  const polling = { clock, everyMs: pollMs, limitMs: timeoutS * 1000 };
  const isCaughtUp = await pollUntil(polling, async () => {
    await regions.lag.poll();
    const peers = store.peers.filter((peer) => name === undefined || peer.name === name);
    const findBehind = () => peers.flatMap((peer) => lagOf(parts, peer, startedUs) ?? [])[0];
    // The exchange of positions may reveal a rollback, so the lag is read again afterwards.
    const obstacle = findBehind() ?? (await witnessAll(regions, peers)) ?? findBehind();
    if (obstacle === undefined) return true;
    const { region, why, pendingBytes } = obstacle;
    const state = regions.isReachable(region) ? 'still behind' : 'unreachable';
    total = Math.max(total, pendingBytes);
    const what = `waiting for ${region}, which is ${state}: ${why}`;
    report?.({ what, done: total - pendingBytes, total, unit: total > 0 ? 'bytes' : 'steps' });
    message = `Region ${region} is ${state} after ${timeoutS} s: ${why}. See pileus region status`;
    return false;
  });
  if (!isCaughtUp) throw new Failure('busy', 'region-behind', message);
}

function lagOf(
  { store, regions }: WaitParts,
  peer: RegionEntry,
  startedUs: number,
): Obstacle | undefined {
  const { unknown, syncedUntilUs, pendingBytes, resources } = regions.lag.reportOf(peer);
  const behind = { region: peer.name, pendingBytes };
  if (unknown !== undefined) return { ...behind, why: `the lag is unknown, because ${unknown}` };
  if (syncedUntilUs > startedUs) return undefined;
  const last = resources.find((resource) => resource.syncedUntilUs <= startedUs);
  const resource = last ? ` (${last.kind} ${last.name}${last.error ? `: ${last.error}` : ''})` : '';
  const why = `it has the writes of ${store.self.name} until ${isoSeconds(syncedUntilUs)}${resource}`;
  return { ...behind, why };
}

async function witnessAll(
  regions: JoinedRegions,
  peers: readonly RegionEntry[],
): Promise<Obstacle | undefined> {
  const obstacles = peers.map(async ({ name: region }) => {
    try {
      await regions.witness(region);
      return undefined;
    } catch (error) {
      if (!isFailure(error)) throw error;
      const why = `it could not be checked for a rollback (${error.message})`;
      return { region, why, pendingBytes: 0 };
    }
  });
  return (await Promise.all(obstacles)).find((obstacle) => obstacle !== undefined);
}
