/** The replication lag of each bucket to each peer. */
import {
  type Container,
  createWorkIndex,
  type FeedProgress,
  jobIdOf,
  type ObjectInfo,
  regionsOf,
  replicationWorkKind,
} from '#objects';
import { getRegions, peersOf, type RegionCopy, stampOf } from '#objects/for-replicator';
import type { Lag } from '../region-interfaces.ts';
import type { BucketSite } from './bucket-calls.ts';
import type { ComparisonLog } from './comparison/comparison-log.ts';

export interface BucketLag extends Omit<Lag, 'kind'> {
  /** `ACCOUNT/CONTAINER`, or `*` for buckets that the follower has not read yet. */
  readonly name: string;
  readonly pendingObjects: number;
  readonly pendingBytes: number;
}

export const consumerName = 'region replication';
/** An object is stamped before it is acknowledged. */
const writeUsMax = 1_500_000;

function jobOf({ behind }: FeedProgress, container: Container, { tag }: RegionCopy) {
  const jobId = jobIdOf(container, consumerName, tag);
  return behind.find(({ id }) => id === jobId);
}

export const throughUsOf = (
  progress: FeedProgress,
  container: Container,
  peer: RegionCopy,
): number =>
  progress.consumers.includes(consumerName)
    ? (jobOf(progress, container, peer) ?? progress).throughUs
    : 0;

export async function bucketLags(
  { context, link, replication }: BucketSite,
  comparisons: ComparisonLog,
): Promise<readonly BucketLag[]> {
  const progress = await replication.progress();
  const { containers, behind, throughUs } = progress;
  if (
    containers === undefined &&
    (await createWorkIndex(context).list(replicationWorkKind, undefined, 1)).entries.length === 0
  )
    return [];
  await comparisons.refresh();
  const lags = (containers ?? []).flatMap((container) => {
    const regions = regionsOf(container);
    return (regions ? peersOf(regions) : []).map((to) => {
      const lag = lagOf(progress, container, to);
      const { verifiedAtUs, failure } = comparisons.cached({ container, to });
      return {
        ...lag,
        ...(verifiedAtUs !== undefined && { verifiedAtUs }),
        ...(failure && {
          unknown: `its last comparison failed, and is being repeated: ${failure.reason}`,
        }),
      };
    });
  });
  const unread = containers === undefined ? behind.map((job) => job.throughUs) : [];
  const syncedUntilUs = progress.consumers.includes(consumerName)
    ? Math.min(throughUs, ...unread)
    : 0;
  const others = link.peers().filter(({ name }) => !lags.some(({ region }) => region === name));
  return [
    ...lags,
    ...others.map(({ name: region }) => ({
      region,
      name: '*',
      syncedUntilUs,
      pendingObjects: 0,
      pendingBytes: 0,
    })),
  ];
}

function lagOf(progress: FeedProgress, container: Container, peer: RegionCopy): BucketLag {
  const {
    pendingObjects = 0,
    pendingBytes = 0,
    errors = [],
  } = jobOf(progress, container, peer) ?? {};
  return {
    region: peer.region,
    name: `${container.account}/${container.name}`,
    syncedUntilUs: throughUsOf(progress, container, peer) || container.createdUs,
    pendingObjects,
    pendingBytes,
    ...(errors.length > 0 && { error: errors.join('; ') }),
  };
}

export function objectStatus(
  progress: FeedProgress | undefined,
  container: Container,
  info: ObjectInfo,
): 'PENDING' | 'COMPLETED' | 'REPLICA' {
  const regions = getRegions(container);
  const { origin, timeUs, revisedUs } = stampOf(info);
  if ((origin || regions.home) !== regions.self) return 'REPLICA';
  // The container's last change may have added a copy that the progress does not cover.
  const writtenUs = Math.max(
    Math.max(timeUs, revisedUs) + writeUsMax,
    progress && progress.throughUs < container.modifiedUs ? container.modifiedUs : 0,
  );
  const hasArrived = (peer: RegionCopy) =>
    progress !== undefined && throughUsOf(progress, container, peer) > writtenUs;
  return peersOf(regions).every(hasArrived) ? 'COMPLETED' : 'PENDING';
}
