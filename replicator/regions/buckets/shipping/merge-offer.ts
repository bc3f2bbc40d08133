/**
 * Merges what another region offers into this one, by one compare-and-set of the name's row. Offers
 * may come in any order, any number of times. Blobs that end up unused are left to garbage
 * collection.
 */
import { Buffer } from 'node:buffer';
import { assert } from '#common';
import {
  type Container,
  containerNameOf,
  isLocked,
  type ObjectContext,
  type ObjectInfo,
  receiptPrefix,
  versioningOf,
} from '#objects';
import {
  borrowedField,
  compareStamps,
  compareWrites,
  copyOf,
  decodeStamp,
  deferredFailure,
  discardReplaced,
  type Entry,
  encodeStamp,
  findDeletion,
  findLockViolation,
  follows,
  getRegions,
  impliedOrder,
  insertVersion,
  isOutranked,
  justAfter,
  mergeRevisions,
  objectValue,
  recordDeletion,
  reviseVersion,
  type Stamp,
  stampNow,
  stampOf,
  swapRow,
  toVersionRow,
  uploadDeadline,
  type VersionRow,
  withActiveExpiry,
  withCurrentContainer,
  withDormantExpiry,
  withStamp,
  writtenUs,
} from '#objects/for-replicator';
import type { Offer, OfferVerdict } from '../bucket-calls.ts';
import { keepConflict } from './held-rows.ts';
import {
  type MergeTarget,
  mergeVersions,
  notingExpiry,
  recordWithdrawal,
  withdrawMarkers,
} from './merge-versions.ts';
import { type ReceivedBytes, receiveBytes, receiveFields } from './receive-content.ts';

/** After a rollback, a winner may seem to follow a version that it has not seen. */
export interface RollbackRules {
  /** This region's writes after this time may have the stamp of a lost write, or a lower stamp. */
  readonly wentBackToUs?: number;
  /**
   * Keeps a locked version as a conflict if a deletion wins over it. A home that has lost the lock
   * in a rollback may have deleted the version before it noticed the rollback.
   */
  readonly keepsLocked?: boolean;
}

export interface MergeRequest extends RollbackRules {
  readonly container: Container;
  readonly offer: Offer;
  /** Checks with the sender that it still has the offered version. */
  readonly isStillHeld: () => Promise<boolean>;
  readonly isConfirmation?: boolean;

  /** Set if this region has already stored the bytes. */
  readonly bytes?: ReceivedBytes;
}

/** Without `next` or `revised`, the version is deleted. */
type Plan =
  | { readonly verdict: OfferVerdict }
  | { readonly verdict?: never; readonly next?: Entry; readonly revised?: ObjectInfo };

type Planner = (present: VersionRow | undefined) => Promise<Plan>;

export const isLocalField = (name: string): boolean =>
  name === borrowedField || name.startsWith(receiptPrefix);

export function mergeOffer(context: ObjectContext, merging: MergeRequest): Promise<OfferVerdict> {
  const { container, offer } = merging;
  const checkDeadline = uploadDeadline(context.clock, context.settings);
  let { bytes } = merging;
  const bytesOf = async (info: ObjectInfo) => {
    checkDeadline();
    bytes ??= await receiveBytes(context, container, { ...offer, info });
    return bytes;
  };
  return withCurrentContainer(context, { container }, (now) => {
    const target = { ...now, name: offer.name };
    const planner: Planner = (present) =>
      plan(context, { ...merging, container: now.container, bytesOf }, present);
    return context.cache.writing(now.container, () =>
      versioningOf(now.container) === 'off'
        ? context.locks.within(`${now.container.id}/${offer.name}`, () =>
            mergeUnversioned(context, target, offer, planner),
          )
        : mergeVersioned(context, target, offer, planner),
    );
  });
}

async function plan(
  context: ObjectContext,
  merging: MergeRequest & {
    readonly bytesOf: (info: ObjectInfo) => Promise<ReceivedBytes | undefined>;
  },
  present: VersionRow | undefined,
): Promise<Plan> {
  const { container, offer } = merging;
  const regions = getRegions(container);
  const stamp = decodeStamp(offer.stamp);
  const ours = present ? stampOf(present.info) : await findDeletion(context, regions, offer);
  if (
    present !== undefined &&
    !offer.isDeleted &&
    compareWrites(stampOf(present.info), stamp) === 0
  )
    return await planRevision(context, merging, present);
  if (ours !== undefined && compareStamps(ours, stamp) >= 0)
    return { verdict: present || offer.isDeleted ? 'held' : { deleted: encodeStamp(ours) } };
  if (present !== undefined && offer.isDeleted && breaksLock(context, present.info, undefined))
    return outrank(context, merging, present);
  const mayBePurged = present === undefined && stamp.timeUs <= regions.floorUs;
  if (offer.isDeleted) {
    if (mayBePurged && ours === undefined && merging.isConfirmation) return { verdict: 'held' };
    await keepLoser(context, merging, present, stamp);
    await recordDeletion(context, regions, { ...offer, stamp });
    return {};
  }
  if (offer.meta === undefined) return { verdict: 'body' };
  const { info, version } = await receiveFields(context, offer.name, offer.meta);
  assert(version !== undefined, 'an offered row has a version');
  // If neither of two locked `null` versions may replace the other, each region keeps its own.
  if (present !== undefined && breaksLock(context, present.info, info))
    return breaksLock(context, info, present.info)
      ? { verdict: 'held' }
      : outrank(context, merging, present);
  const bytes = await merging.bytesOf(info);
  if (bytes === undefined) return { verdict: 'body' };
  // The object may have been deleted everywhere, and its record purged, during the offer.
  if (mayBePurged && !(await merging.isStillHeld())) return { verdict: 'later' };
  await keepLoser(context, merging, present, stamp);
  return { next: { info, version, ...bytes } };
}

/**
 * Both regions have the write. An update with a lower stamp may still have changed other registers.
 */
async function planRevision(
  context: ObjectContext,
  merging: MergeRequest,
  present: VersionRow,
): Promise<Plan> {
  const { container, offer } = merging;
  const stamp = decodeStamp(offer.stamp);
  if (stamp.revisedUs === 0 || compareStamps(stampOf(present.info), stamp) === 0)
    return { verdict: 'held' };
  if (offer.meta === undefined) return { verdict: 'fields' };
  const ours = withActiveExpiry(present);
  const theirs = (await receiveFields(context, offer.name, offer.meta)).info;
  const merged = mergeRevisions(ours, theirs, getRegions(container).self);
  if (merged === ours) return { verdict: 'held' };
  if (breaksLock(context, ours, merged)) return outrank(context, merging, present);
  const local = Object.entries(ours.system).filter(([name]) => isLocalField(name));
  return { revised: { ...merged, system: { ...merged.system, ...Object.fromEntries(local) } } };
}

function breaksLock(
  { clock }: ObjectContext,
  info: ObjectInfo,
  next: ObjectInfo | undefined,
): boolean {
  return findLockViolation(info, next, { clock, override: 'region' }) !== undefined;
}

/**
 * A home that was rolled back, or whose clock is wrong, may delete a version under compliance
 * retention or shorten the retention. The version is then written again, so that it returns to all
 * regions.
 */
function outrank(
  context: ObjectContext,
  { container, offer }: MergeRequest,
  present: VersionRow,
): Plan {
  const regions = getRegions(container);
  const { seen } = justAfter(stampOf(present.info), regions.self);
  const stamp = { ...stampNow(context, regions, decodeStamp(offer.stamp)), seen };
  context.log.warn(
    { ...containerNameOf(container), object: offer.name, version: offer.versionId },
    'another region has deleted or changed a version under compliance retention; it is restored',
  );
  return { revised: withStamp(withActiveExpiry(present), stamp) };
}

/**
 * The region that took the write keeps the loser. All regions keep it if that region has no copy
 * any more.
 */
async function keepLoser(
  context: ObjectContext,
  { container, wentBackToUs = Number.POSITIVE_INFINITY, keepsLocked = false }: MergeRequest,
  loser: VersionRow | undefined,
  winner: Stamp,
): Promise<void> {
  if (loser?.version.kind !== 'object') return;
  const [regions, stamp] = [getRegions(container), stampOf(loser.info)];
  // The home stamps a conditional write, and may lose it before the conflict reaches it.
  const takers = [stamp.origin, stamp.proposal.split(':')[0]];
  const isOurs = takers.includes(regions.self) || copyOf(regions, stamp.origin) === undefined;
  const mayBeUnseen =
    // A client can set the time of an object without a stamp.
    (stamp.origin === '' && loser.stored.version.timeUs > wentBackToUs) ||
    (stamp.origin === regions.self && writtenUs(stamp) > wentBackToUs) ||
    (keepsLocked && isLocked(loser.info, context.clock, true));
  if (mayBeUnseen || (isOurs && !follows(winner, stamp)))
    await keepConflict(context, { container, name: loser.info.name }, loser);
}

async function mergeUnversioned(
  context: ObjectContext,
  target: MergeTarget,
  offer: Offer,
  planner: Planner,
): Promise<OfferVerdict> {
  const unaware = () =>
    deferredFailure(`This region has not yet heard that ${target.container.name} keeps versions`);
  if (offer.versionId !== 'null') throw unaware();
  let verdict: OfferVerdict = 'held';
  let written: Entry | undefined;
  const previous = await notingExpiry(context, target, (willStore) =>
    swapRow(context, { ...target, needsBody: true }, async (stored) => {
      const present = stored && toVersionRow(stored);
      const planned = await planner(present);
      verdict = planned.verdict ?? 'held';
      if (planned.verdict !== undefined) return 'keep';
      written = present && planned.revised ? { ...present, info: planned.revised } : planned.next;
      if (written === undefined) return 'delete-again';
      const { version, body = Buffer.alloc(0), ...row } = written;
      if (version.order !== impliedOrder(row.info)) throw unaware();
      await willStore(written);
      return objectValue(row, body);
    }),
  );
  discardReplaced(context, target, { previous }, written);
  return verdict;
}

async function mergeVersioned(
  context: ObjectContext,
  target: MergeTarget,
  offer: Offer,
  planner: Planner,
): Promise<OfferVerdict> {
  const verdict = await mergeVersions<OfferVerdict>(context, target, async (versions, top) => {
    const present = await versions.find(offer.versionId);
    const planned = await planner(present);
    if (planned.verdict !== undefined) return { answer: planned.verdict };
    const { revised, next } = planned;
    if (present && revised) {
      const info = present === versions.head ? revised : withDormantExpiry(revised);
      return { answer: 'held', change: reviseVersion(top, present, info) };
    }
    const withdrawal =
      next && (await isOutranked(versions, next)) && (await recordWithdrawal(versions, next));
    const change = await insertVersion(versions, top, {
      add: withdrawal ? undefined : next,
      remove: present,
    });
    return change && { answer: withdrawal ? { deleted: encodeStamp(withdrawal) } : 'held', change };
  });
  // This runs even if the update was there already: an earlier merge may have ended before this
  // step.
  if (verdict === 'held' && !offer.isDeleted && decodeStamp(offer.stamp).revisedUs > 0)
    await withdrawMarkers(context, target, offer.versionId);
  return verdict;
}
