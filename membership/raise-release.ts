/**
 * Ends a rolling upgrade: once no machine is older than a release, the map refuses older machines.
 */
import { admitsOnly } from './map-release.ts';
import type { Membership } from './membership.ts';
import { isOlder } from './version.ts';

/** No map lists the API nodes, so they get this long to connect after a start. */
const checkMs = 10_000;

/**
 * Resolves when the map has the new `releaseMin`. Every member runs this, since any may become the
 * controller.
 */
export async function raiseReleaseMin(
  membership: Pick<Membership, 'map' | 'clock' | 'isFollower' | 'peerReleases' | 'change'>,
  release: string,
  signal: AbortSignal,
): Promise<void> {
  const isDue = () =>
    !membership.isFollower &&
    !membership.peerReleases.some((list) => list().some((one) => isOlder(one, release)));
  while (!admitsOnly(membership.map, release)) {
    await membership.clock.sleep(checkMs, signal);
    if (!isDue()) continue;
    // A change waits for earlier changes, and an older machine may have joined meanwhile.
    await membership.change((map) => (isDue() ? { ...map, releaseMin: release } : map), signal);
  }
}
