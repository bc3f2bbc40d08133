/**
 * The first step of a copy after its region was rolled back. The comparisons then refill it.
 *
 * 1. Ask each peer for its settings, and for the copies that have ended.
 * 2. If the bucket was deleted or this copy has left, delete what the copy had then.
 * 3. Otherwise take the peers' settings. The home merges them with its own.
 * 4. Once the home has heard all peers, it starts a new term, so that no revision which it has lost
 *    outranks the merged settings. Until then the home serves no settings and decides nothing.
 */
import { inParallel } from '#common';
import { type Container, containerNameOf, isAtHome } from '#objects';
import {
  type BucketRegions,
  copyOf,
  defaultPolicy,
  getRegions,
  peersOf,
  type RegionCopy,
  readContainer,
  writtenUs,
} from '#objects/for-replicator';
import type { BucketSite, CopyReport, EndedCopy } from '../bucket-calls.ts';
import { endCopy } from '../bucket-copies.ts';
import {
  adoptSettings,
  announce,
  bucketRef,
  changeRegions,
  isLost,
  isUnrecovered,
  regainedEpoch,
  waitForStaleWriters,
} from '../bucket-settings.ts';
import { readDigests } from '../comparison/name-digests.ts';
import { newCopy } from '../copies/add-copies.ts';
import { readName } from '../shipping/name-state.ts';
import { offerOf } from '../shipping/shipper.ts';
import { findEnd, listEnded, recordEnd } from './ended-copies.ts';
import { copiesKey, nextRevision, policyKey } from './merge-settings.ts';
import { dropVersion } from './purged-deletions.ts';

type Report = Pick<CopyReport, 'settings' | 'ended'>;

const inFlightMax = 32;

/**
 * Returns the container as it is then. The copy stays unrecovered while a needed peer is
 * unreachable.
 */
export async function recoverCopy(
  site: BucketSite,
  known: Container,
  signal: AbortSignal,
): Promise<Container | undefined> {
  if (!isUnrecovered(site, known)) return known;
  return await site.context.locks.within(`recovery ${known.id}`, async () => {
    const container = await readContainer(site.context, known);
    if (container === undefined || !isUnrecovered(site, container)) return container;
    await recover(site, container, signal);
    return await readContainer(site.context, known);
  });
}

async function recover(site: BucketSite, initial: Container, signal: AbortSignal): Promise<void> {
  const { epoch } = site.link.self();
  const { self, uid, isDrained } = getRegions(initial);
  if (isDrained && copyOf(getRegions(initial), self) === undefined) return;
  const reports = new Map<string, Report>();
  let container = initial;
  const unheard = () =>
    peersOf(getRegions(container)).filter((peer) => !isLost(site, peer) && !reports.has(peer.tag));
  const reachable = () => unheard().find(({ region }) => site.link.isReachable(region));
  // A peer's settings may name copies that this region had not known.
  for (let peer = reachable(); peer !== undefined; peer = reachable()) {
    const report = await askPeer(site, container, peer);
    reports.set(peer.tag, report);
    if (report.settings) container = await adoptSettings(site, container, report.settings);
  }
  const ended = [
    ...(await listEnded(site.context, uid)),
    ...[...reports.values()].flatMap((report) => report.ended),
  ];
  const end = findEnd(ended, self);
  if (end !== undefined) return await retire(site, container, { end, signal });
  const { home } = getRegions(container);
  if (unheard().some(({ tag }) => isAtHome(container) || tag === home)) return;
  const recovered = await changeRegions(site, container, (regions) =>
    regions.home !== self || regions.epoch === epoch
      ? { epoch }
      : { epoch, ...nextTerm(site, regions, ended) },
  );
  if (isAtHome(recovered)) await announce(site, recovered);
}

/**
 * A copy that has ended, and that the home still wants, left under a policy that the home has lost.
 * That policy returns. If the home was given a policy since, the region gets a new copy instead.
 */
function nextTerm(
  site: BucketSite,
  regions: BucketRegions,
  ended: readonly EndedCopy[],
): Partial<BucketRegions> {
  const nowUs = site.context.clock.latestUs();
  const stays = (tag: string) => !ended.some((end) => end.tag === tag);
  const wanted = regions.copies.filter(({ tag, isLeaving }) => !isLeaving && !stays(tag));
  const [last] = ended
    .filter((end) => wanted.some(({ tag }) => tag === end.tag))
    .sort((one, other) => one.ageUs - other.ageUs);
  const isLater = last !== undefined && nowUs - last.ageUs > (regions.changedUs?.[policyKey] ?? 0);
  const policy = (isLater ? last.policy : undefined) ?? regions.policy;
  const kept = regions.copies.filter(({ tag }) => stays(tag));
  // A home that starts empty queries its peers until they have sent everything, like a new home.
  const awaited =
    regions.epoch === regainedEpoch ? peersOf(regions).map(({ tag }) => tag) : regions.awaited;
  const renewed = (policy === regions.policy ? wanted : [])
    .filter(({ regionId }) => !kept.some((copy) => copy.regionId === regionId))
    .map(({ region, regionId }) => newCopy(site, { name: region, id: regionId }));
  return {
    ...nextRevision(regions, [copiesKey], nowUs),
    term: regions.term + 1,
    policy,
    copies: [...kept, ...renewed],
    awaited: awaited.filter(stays),
    filling: [...(regions.filling ?? []).filter(stays), ...renewed.map(({ tag }) => tag)],
    ...(policy === defaultPolicy && { missing: [] }),
  };
}

async function askPeer(site: BucketSite, container: Container, peer: RegionCopy): Promise<Report> {
  return await site.link.call(peer.region, true).report(bucketRef(container));
}

/** Step 2. What clients wrote here after the rollback stays, in an ordinary container. */
async function retire(
  site: BucketSite,
  known: Container,
  { end, signal }: { readonly end: EndedCopy; readonly signal: AbortSignal },
): Promise<void> {
  const { context } = site;
  const endedUs = context.clock.latestUs() - end.ageUs;
  await recordEnd(context, { ...end, uid: getRegions(known).uid }, endedUs);
  const container = await changeRegions(site, known, (regions) => ({
    copies: [...peersOf(regions)],
    isDrained: false,
    isClosing: false,
  }));
  await waitForStaleWriters(site, container);
  const { self } = getRegions(container);
  const dropOld = async (name: string) => {
    for (const held of (await readName(context, { container, name })).held.toReversed()) {
      const isNew = held.stamp.origin === self && writtenUs(held.stamp) > endedUs;
      if (held.row !== undefined && !(isNew && held.row.version.kind === 'object'))
        await dropVersion(site, container, offerOf(held));
    }
  };
  for (let from: string | undefined = ''; from !== undefined;) {
    signal.throwIfAborted();
    const page = await readDigests(context, container, { from, windows: 1 });
    await inParallel(page.names, inFlightMax, ({ name }) => dropOld(name));
    from = page.next;
  }
  await endCopy(site, container);
  const left = await readContainer(context, container);
  if (left?.id === container.id)
    context.log.warn(
      containerNameOf(container),
      'a bucket had ended here before the rollback; later writes stay in an ordinary container',
    );
}
