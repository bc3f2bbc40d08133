/**
 * The first step of a copy after its region was rolled back. The comparisons then refill it.
 *
 * 1. Ask each peer for its settings, and for the copies that have ended.
 * 2. If the bucket was deleted or this copy has left, delete what it had then.
 * 3. Otherwise take the peers' settings. The home merges them with its own.
 * 4. Once the home has heard all peers, it starts a new term, so that no revision which it has lost
 *    outranks the merged settings. Until then it serves no settings and decides nothing.
 */
import { inParallel } from '#common';
import { type Container, containerNameOf, isAtHome } from '#objects';
import {
  type BucketRegions,
  copyOf,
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
  ifKnown,
  isLost,
  isUnrecovered,
  settingsOfBucket,
  waitForStaleWriters,
} from '../bucket-settings.ts';
import { readDigests } from '../comparison/name-digests.ts';
import { readName } from '../shipping/name-state.ts';
import { offerOf } from '../shipping/shipper.ts';
import { findEnd, listEnded, recordEnd } from './ended-copies.ts';
import { copiesKey, nextRevision } from './merge-settings.ts';
import { dropVersion } from './purged-deletions.ts';

type Report = Pick<CopyReport, 'settings' | 'ended'>;

const inFlightMax = 32;

/** Returns the container as it is then. It stays unrecovered while a needed peer is unreachable. */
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
  const gone = ended.map(({ tag }) => tag);
  const recovered = await changeRegions(site, container, (regions) =>
    regions.home !== self || regions.epoch === epoch
      ? { epoch }
      : { epoch, ...nextTerm(regions, gone, site.context.clock.latestUs()) },
  );
  if (isAtHome(recovered)) await announce(site, recovered);
}

function nextTerm(
  regions: BucketRegions,
  gone: readonly string[],
  nowUs: number,
): Partial<BucketRegions> {
  const stays = (tag: string) => !gone.includes(tag);
  return {
    ...nextRevision(regions, [copiesKey], nowUs),
    term: regions.term + 1,
    copies: regions.copies.filter(({ tag }) => stays(tag)),
    awaited: regions.awaited.filter(stays),
  };
}

async function askPeer(site: BucketSite, container: Container, peer: RegionCopy): Promise<Report> {
  const [calls, bucket] = [site.link.call(peer.region, true), bucketRef(container)];
  return (
    (await ifKnown(calls.report(bucket))) ?? {
      settings: settingsOfBucket(bucket, await calls.settings(containerNameOf(container))),
      ended: [],
    }
  );
}

/** Step 2. What clients wrote here after the rollback stays, in an ordinary container. */
async function retire(
  site: BucketSite,
  known: Container,
  { end, signal }: { readonly end: EndedCopy; readonly signal: AbortSignal },
): Promise<void> {
  const { context } = site;
  const endedUs = context.clock.latestUs() - end.ageUs;
  await recordEnd(context, { uid: getRegions(known).uid, tag: end.tag }, endedUs);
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
  for (let from: string | undefined = ''; from !== undefined; ) {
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
