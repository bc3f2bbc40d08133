/**
 * A region that was rolled back has objects whose deletion the others no longer remember. Those
 * objects look like writes that the region has not sent yet, and must be told apart without
 * comparing two clocks.
 *
 * With its floor, each copy stores until when it had received each other copy's writes, by that
 * copy's clock. If it once had a write, and has neither the version nor a record of its deletion,
 * then it has purged that record.
 */
import type { Container } from '#objects';
import {
  type BucketRegions,
  copyOf,
  decodeStamp,
  encodeStamp,
  getRegions,
  justAfter,
  peersOf,
  type Stamp,
  writtenUs,
} from '#objects/for-replicator';
import type { BucketSite, Offer } from '../bucket-calls.ts';
import { bucketRef, isDisplaced } from '../bucket-settings.ts';
import { mergeOffer } from '../shipping/merge-offer.ts';
import { readName } from '../shipping/name-state.ts';
import { wasLost } from './ended-copies.ts';

/** Whether this copy has had the write, and may have purged a record of its deletion. */
export function hasReceived(regions: BucketRegions, stamp: Stamp): boolean {
  const { floorUs, receivedUs, self, home } = regions;
  if (stamp.timeUs > floorUs) return false;
  const origin = stamp.origin || home;
  if (origin === self) return true;
  if (receivedUs === undefined) return false;
  const untilUs = receivedUs[origin];
  // The other copies had forwarded the writes of a copy that was gone by then.
  if (untilUs === undefined) return copyOf(regions, origin) === undefined;
  return writtenUs(stamp) < untilUs;
}

/** A complete copy got everything that the container had when it became the bucket. */
const predatesCopies = ({ convertedUs = 0, filling = [], self }: BucketRegions, stamp: Stamp) =>
  stamp.origin === '' && stamp.timeUs < convertedUs && !filling.includes(self);

/** Also true of an object that was deleted without a record, before the bucket had copies. */
export async function hasPurged(
  { context, link }: BucketSite,
  container: Container,
  { name, versionId, stamp: text }: Offer,
): Promise<boolean> {
  const [regions, stamp] = [getRegions(container), decodeStamp(text)];
  // A copy that was created again after the refill does not know when it is complete.
  const isComplete = async () =>
    !link.isStale() &&
    !(await wasLost(context, { uid: regions.uid, role: 'home' })) &&
    !(await wasLost(context, { uid: regions.uid, role: 'other' }));
  const wasDue =
    hasReceived(regions, stamp) || (predatesCopies(regions, stamp) && (await isComplete()));
  if (!wasDue) return false;
  const { held } = await readName(context, { container, name });
  return !held.some((ours) => ours.versionId === versionId);
}

/** Asks all reachable peers, because a new copy knows nothing of earlier deletions. */
export async function isPurgedElsewhere(
  { link }: BucketSite,
  container: Container,
  offer: Offer,
): Promise<boolean> {
  const peers = peersOf(getRegions(container)).filter(({ region }) => link.isReachable(region));
  const answers = await Promise.all(
    peers.map(({ region }) =>
      link
        .call(region, true)
        .hasPurged(bucketRef(container), offer)
        .catch((error: unknown) => (isDisplaced(error) ? false : Promise.reject(error))),
    ),
  );
  return answers.includes(true);
}

/**
 * Deletes a version that is inferred to have been deleted. A clock that went back with the snapshot
 * can make a new write look old, so `mergeOffer` keeps a version that may be new as a conflict.
 */
export async function dropVersion(
  { context, link }: BucketSite,
  container: Container,
  offer: Offer,
): Promise<void> {
  const stamp = encodeStamp(justAfter(decodeStamp(offer.stamp), getRegions(container).self));
  await mergeOffer(context, {
    container,
    offer: { name: offer.name, versionId: offer.versionId, stamp, isDeleted: true },
    isStillHeld: async () => true,
    wentBackToUs: link.self().wentBackToUs,
  });
}
