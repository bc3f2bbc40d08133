/**
 * Ends the IAM keys that a Keystone key created while another region had revoked it.
 *
 * Identity's home judges such a key when it arrives (`reconcile.ts`). That misses a key which never
 * arrives at a home that knows better: a key from a forced home, from a home that was rolled back,
 * or from a removed region that joins again. So the region that created the key also keeps it under
 * review, until it has heard from all other regions. If the Keystone key ends just after a region
 * has returned, that region had revoked it. If it ends at any other time, it was revoked here,
 * after the creation.
 */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Clock, isRecent } from '#common';
import { listAll } from '../../list-records.ts';
import type { IamSite } from './iam-site.ts';
import { endingWrites } from './key-origins.ts';
import type { NamedRegister } from './registers.ts';

const Review = Type.Object({
  account: Type.String(),
  /** The ID of the IAM key's user. */
  user: Type.String(),
  keystoneKey: Type.String(),
  /** The IDs of the regions that have been reachable since the creation. */
  heard: Type.Array(Type.String()),
  /** When the last of those regions returned. */
  returnedUs: Type.Optional(Type.Number()),
});
type Review = Static<typeof Review>;

export interface ReviewParts {
  readonly site: IamSite;
  readonly clock: Clock;
  reconcile(account: string, incoming: readonly NamedRegister[]): Promise<unknown>;
}

const reviews = { kind: 'iam-key-review', owner: '' };
/** Leaves time for the returning region's control plane to start, and for identity to merge. */
const mergeUs = 600_000_000;

export const beginReview = ({ records }: IamSite, key: string, review: Review): Promise<void> =>
  records.update({ ...reviews, name: key }, (text) => text ?? JSON.stringify(review), {
    frees: true,
  });

export async function reviewKeys(parts: ReviewParts): Promise<void> {
  const { records } = parts.site;
  for (const [key, text] of await listAll(records, reviews)) {
    const review = Value.Parse(Review, JSON.parse(text));
    const next = await reviewKey(parts, key, review);
    if (next === review) continue;
    await records.update({ ...reviews, name: key }, () => next && JSON.stringify(next), {
      frees: true,
    });
  }
}

/** Undefined when the review has ended. */
async function reviewKey(
  { site, clock, reconcile }: ReviewParts,
  key: string,
  review: Review,
): Promise<Review | undefined> {
  const { account, user, keystoneKey, heard, returnedUs } = review;
  // Read first, so that a region whose revocation this shows counts as returned.
  const isValid = await site.isKeystoneKeyValid(keystoneKey);
  const peers = site.peers();
  const unheard = peers.filter(({ id }) => !heard.includes(id));
  const returned = unheard.flatMap(({ id, isReachable }) => (isReachable ? id : []));
  const isMerging =
    returned.length > 0 || (returnedUs !== undefined && isRecent(clock, returnedUs, mergeUs));
  if (!isValid && isMerging) {
    await reconcile(account, endingWrites({ key, user }, site.nextStamp()));
    logEnded(site, account, key);
  }
  if (!isValid) return undefined;
  if (returned.length > 0)
    return { ...review, heard: [...heard, ...returned], returnedUs: clock.latestUs() };
  // A region without peers may have been removed, and may join again.
  return isMerging || unheard.length > 0 || peers.length === 0 ? review : undefined;
}

export function logEnded({ log }: IamSite, account: string, accessKey: string): void {
  log.warn(
    { account, accessKey },
    'deactivated an IAM access key: another region had revoked the permission that created it',
  );
}
