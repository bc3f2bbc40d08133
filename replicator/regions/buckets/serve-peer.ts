/** Serves the bucket calls of one peer region. */
import { type Gate, isFailure } from '#common';
import { type Container, isAtHome, regionsOf } from '#objects';
import {
  checkName,
  compareRevisions,
  compareWrites,
  copyOf,
  decodeStamp,
  deferredFailure,
  getRegions,
  type RegionCopy,
  readContainer,
} from '#objects/for-replicator';
import type { PolledJobs } from '../polled-jobs.ts';
import type { Region } from '../region-interfaces.ts';
import type {
  BucketCalls,
  BucketRef,
  BucketSite,
  CheckedCopy,
  MergeMode,
  Offer,
  OfferVerdict,
} from './bucket-calls.ts';
import { deleteAtHome, isEmptyHere } from './bucket-copies.ts';
import {
  bucketRef,
  changeSettings,
  checkRecovered,
  epochOf,
  mayHaveLost,
  openForPeer,
  reviseRegions,
  rollbackRulesOf,
  rolledBack,
  settingsOf,
} from './bucket-settings.ts';
import { refreshFromHome } from './bucket-upkeep.ts';
import { answerRange } from './comparison/compare-names.ts';
import { applyPolicy } from './copies/apply-policy.ts';
import type { HomeDecisions } from './home-decisions.ts';
import { readVersion } from './region-copies.ts';
import type { RegionPolicies } from './region-policies.ts';
import { recordEnd } from './rollback/ended-copies.ts';
import { hasPurged } from './rollback/purged-deletions.ts';
import { reportCopy } from './rollback/report-copy.ts';
import { mergeOffer } from './shipping/merge-offer.ts';
import { readName } from './shipping/name-state.ts';
import { endTransfer, stagedPieces, stagePiece } from './shipping/receive-content.ts';
import type { Shipper } from './shipping/shipper.ts';

export interface ServePeerParts {
  readonly site: BucketSite;
  readonly shipper: Shipper;
  readonly home: HomeDecisions;
  readonly policies: RegionPolicies;
  /** Limits the merges of all peers. */
  readonly merges: Gate;
  readonly checks: PolledJobs<CheckedCopy>;
}

type Opened = { readonly container: Container; readonly to: RegionCopy };
type HomeCall =
  | 'propose'
  | 'deleteObject'
  | 'setLock'
  | 'changeSettings'
  | 'setRegions'
  | 'deleteBucket'
  | 'drained';

export function servePeer(parts: ServePeerParts, from: Region): BucketCalls {
  const { site, shipper, policies, merges, checks } = parts;
  const { context } = site;
  const open = (bucket: BucketRef) => openForPeer(site, bucket, from);
  const containerOf = async (bucket: BucketRef) => (await open(bucket)).container;
  return {
    ...answerAtHome(parts, from),
    merge: async (bucket, offers, mode) => {
      if (mode === 'confirm') site.containers.forget(bucket.account, bucket.name);
      const opened = await open(bucket);
      // With an older revision, the caller may miss a copy that still needs the deletion.
      if (mode === 'confirm' && compareRevisions(getRegions(opened.container), bucket) !== 0)
        return offers.map(() => 'later');
      // The caller has been rolled back since. Its refill may have passed the name already, and
      // the feed would not return its own write to it.
      const isOutdated = () => from.epoch !== epochOf(site, opened.to);
      const merge = async (offer: Offer): Promise<OfferVerdict> =>
        isOutdated() ? 'later' : await receive(site, opened, offer, mode);
      const one = (offer: Offer) =>
        mode === 'forced' ? merge(offer) : merges.within(() => merge(offer));
      const verdicts = await Promise.all(offers.map(one));
      site.stored(bucket.account);
      return verdicts;
    },
    staged: async (bucket, transfer) => stagedPieces(context, await containerOf(bucket), transfer),
    stage: async (bucket, piece) => stagePiece(context, await containerOf(bucket), piece),
    holds: async (bucket, { name, versionId, stamp }) => {
      const { held } = await readName(context, { container: await containerOf(bucket), name });
      return held.some(
        (ours) =>
          ours.row !== undefined &&
          ours.versionId === versionId &&
          compareWrites(ours.stamp, decodeStamp(stamp)) === 0,
      );
    },
    hasPurged: async (bucket, offer) => hasPurged(site, await containerOf(bucket), offer),
    compareNames: async (bucket, range) => answerRange(context, await containerOf(bucket), range),
    readVersion: async (bucket, range) => readVersion(context, await containerOf(bucket), range),
    checkCopy: (bucket, job) =>
      checks.poll(job, async (signal) => ({
        unreadable: await site.findUnreadable(await containerOf(bucket), signal),
      })),
    report: (bucket) => reportCopy(site, bucket, from),
    flush: async (bucket, name) => {
      await shipper.ship({ ...(await open(bucket)), name, isForced: true });
    },
    settings: async (named, uid) => {
      const container = await readContainer(context, named);
      const regions = container && regionsOf(container);
      // The caller would take a missing bucket for a deleted bucket, and stale settings for new
      // settings.
      const isMissing = regions === undefined || (uid ?? regions.uid) !== regions.uid;
      if (isMissing && (await mayHaveLost(site, uid ?? ''))) throw rolledBack(site, named);
      if (container === undefined || regions === undefined) return undefined;
      if (isAtHome(container)) checkRecovered(site, container);
      return settingsOf(container);
    },
    isNameFree: async ({ account, name }, isGlobal) => {
      site.containers.forget(account, name);
      const finding = isGlobal
        ? site.containers.resolve(name, account)
        : site.containers.open(account, name);
      return await finding.then(
        () => false,
        (error: unknown) => isFailure(error, 'missing') || Promise.reject(error),
      );
    },
    isEmpty: async (bucket) => isEmptyHere(site, await containerOf(bucket)),
    refresh: async (named) => {
      const container = await readContainer(context, named);
      if (container !== undefined && !isAtHome(container)) await refreshFromHome(site, container);
    },
    setPolicy: (policy) => policies.store(policy),
    policies: () => policies.list(),
  };
}

/** One object's failure is its verdict, so that the other objects of the batch succeed. */
async function receive(
  site: BucketSite,
  { container, to }: Opened,
  offer: Offer,
  mode: MergeMode,
): Promise<OfferVerdict> {
  const { context, link } = site;
  const { name, versionId, stamp } = offer;
  const isStillHeld = () =>
    link.call(to.region, true).holds(bucketRef(container), { name, versionId, stamp });
  try {
    checkName(name);
    const verdict = await mergeOffer(context, {
      container,
      offer,
      isStillHeld,
      isConfirmation: mode === 'confirm',
      ...rollbackRulesOf(site, offer),
    });
    await endTransfer(context, container, offer.transfer);
    if (verdict !== 'body' || mode === 'forced') return verdict;
    const regions = getRegions(container);
    const origin = copyOf(regions, decodeStamp(stamp).origin) ?? copyOf(regions, regions.home);
    const isThird = origin !== undefined && origin.tag !== to.tag && origin.tag !== regions.self;
    return isThird && link.isReachable(origin.region) ? 'later' : verdict;
  } catch (error) {
    if (!isFailure(error)) throw error;
    return error.facts.isDeferred === true ? 'later' : { error: error.sentence };
  }
}

function answerAtHome({ site, home }: ServePeerParts, from: Region): Pick<BucketCalls, HomeCall> {
  const open = async (bucket: BucketRef, name = '') => {
    const opened = await openForPeer(site, bucket, from);
    if (!isAtHome(opened.container))
      throw deferredFailure(`The home of container ${bucket.name} is moving. Retry the request`);
    return { ...opened, name };
  };
  return {
    propose: async (bucket, proposed) => home.accept(await open(bucket, proposed.name), proposed),
    deleteObject: async (bucket, name, options) => {
      const request = await open(bucket, name);
      return await home.answer(request, home.delete(request, options));
    },
    setLock: async (bucket, version, lock) => {
      const request = await open(bucket, version.name);
      return await home.answer(request, home.setLock(request, version, lock));
    },
    changeSettings: async (bucket, { metadata, system }) => {
      const stale = deferredFailure('The settings have changed');
      const changing = changeSettings(site, (await open(bucket)).container, (present) => {
        if (compareRevisions(getRegions(present), bucket) !== 0) throw stale;
        return { metadata, system };
      });
      return await changing.then(
        () => true,
        (error: unknown) => (error === stale ? false : Promise.reject(error)),
      );
    },
    setRegions: async (bucket, policy) => applyPolicy(site, (await open(bucket)).container, policy),
    deleteBucket: async (bucket) => deleteAtHome(site, (await open(bucket)).container),
    drained: async (bucket, isLeaving) => {
      const { container, to } = await open(bucket);
      // Only the caller may know which of this region's objects were deleted since its snapshot.
      if (site.link.isStale()) throw deferredFailure('The home is being refilled');
      await reviseRegions(site, container, (regions) => {
        if (regions.term !== bucket.term || copyOf(regions, to.tag)?.isLeaving !== isLeaving)
          throw deferredFailure('The copies have changed');
        const awaited = regions.awaited.filter((tag) => tag !== to.tag);
        return {
          awaited,
          copies: regions.copies.filter(({ tag }) => !isLeaving || tag !== to.tag),
        };
      });
      const { uid, policy } = getRegions(container);
      if (isLeaving) await recordEnd(site.context, { uid, tag: to.tag, policy });
    },
  };
}
