/** Completes changes of a bucket's copies when its row changes. `deferredFailure` retries. */
import { isRecent } from '#common';
import { type Container, isAtHome, regionsOf } from '#objects';
import {
  type BucketRegions,
  copyOf,
  deferredFailure,
  getRegions,
  indexDuties,
  isBeingCreated,
  isInternal,
  peersOf,
  type RegionCopy,
  readContainer,
} from '#objects/for-replicator';
import type { BucketSite } from './bucket-calls.ts';
import { detach, endCopy, finishCreation, refreshPeers } from './bucket-copies.ts';
import {
  announce,
  bucketRef,
  changeRegions,
  checkRecovered,
  fetchSettings,
  homeOf,
  isLost,
  reviseRegions,
} from './bucket-settings.ts';
import { UnderReplicatedIndex, withoutLost } from './copies/missing-copies.ts';
import { archiveOf, noteLacking } from './copies/segment-containers.ts';
import type { Upkeep } from './erase-copy.ts';
import { drain, erase } from './erase-copy.ts';
import { recoverCopy } from './rollback/recover-copy.ts';

/** A creation, deletion or policy change without progress for this long was interrupted. */
const abandonedPolls = 30;

export async function reconcileBucket(upkeep: Upkeep, known: Container): Promise<void> {
  const { site } = upkeep;
  const stored = await readContainer(site.context, known);
  // The other regions do not know that the bucket is internal, and would admit every user of its
  // project.
  if (stored !== undefined && isInternal(stored) && regionsOf(stored) !== undefined) {
    await detach(site, stored);
    return await refreshPeers(site, stored);
  }
  const container = stored && (await recoverCopy(site, stored, upkeep.signal));
  const regions = container && regionsOf(container);
  if (container === undefined || regions === undefined) return;
  const self = copyOf(regions, regions.self);
  if (self === undefined && regions.isDrained) return await erase(upkeep, container);
  checkRecovered(site, container);
  // This region was removed. It keeps its data, including unsent writes.
  if (self?.regionId !== site.link.self().id || isLost(site, self))
    return await detach(site, container);
  await indexDuties(site.context, container);
  await new UnderReplicatedIndex(site).follow(container);
  await noteLacking(site, container, archiveOf(container));
  if (isAtHome(container)) return await keepAtHome(site, container);
  if (isLost(site, homeOf(regions))) return await inherit(site, container);
  if (!site.link.isReachable(homeOf(regions).region))
    throw deferredFailure('The home is unreachable');
  const fetched = await refreshFromHome(site, container);
  if (fetched === undefined) return;
  const { awaited, isClosing } = getRegions(fetched);
  if (awaited.includes(self.tag)) await drain(upkeep, fetched);
  if (isClosing || self.isLeaving) throw deferredFailure('Waiting for the home');
}

/** Undefined if the home has deleted the bucket. */
export async function refreshFromHome(
  site: BucketSite,
  container: Container,
): Promise<Container | undefined> {
  const fetched = await fetchSettings(
    site,
    bucketRef(container),
    homeOf(getRegions(container)).region,
  );
  if (fetched !== undefined) return fetched;
  const { isDrained } = getRegions(container);
  if (isDrained)
    await changeRegions(site, container, (regions) => ({ copies: [...peersOf(regions)] }));
  else await endCopy(site, container);
  return undefined;
}

async function keepAtHome(site: BucketSite, container: Container): Promise<void> {
  const { copies, missing = [], isClosing } = getRegions(container);
  if (copies.some((copy) => isLost(site, copy))) {
    await reviseRegions(site, container, (regions) => withoutLost(site, regions));
    return;
  }
  if (!isClosing && copies.length + missing.length > 1) return;
  const { clock } = site.context;
  const abandonedUs = abandonedPolls * site.pollMs * 1000;
  if (isRecent(clock, container.modifiedUs, abandonedUs))
    throw deferredFailure('The bucket is being changed');
  if (isBeingCreated(getRegions(container))) await finishCreation(site, container);
  else if (isClosing) await reviseRegions(site, container, () => ({ isClosing: false }));
  else await detach(site, container);
}

function heirOf(site: BucketSite, regions: BucketRegions): RegionCopy | undefined {
  const successor = site.link
    .removed()
    .find(({ id }) => id === homeOf(regions).regionId)?.successor;
  const survivors = regions.copies.filter((copy) => !isLost(site, copy));
  const staying = survivors.filter(({ isLeaving }) => !isLeaving);
  return staying.find(({ region }) => region === successor) ?? staying[0] ?? survivors[0];
}

/** A new home first takes the newest settings of any surviving region. */
async function inherit(site: BucketSite, container: Container): Promise<void> {
  const known = getRegions(container);
  for (const peer of peersOf(known))
    if (!isLost(site, peer)) await fetchSettings(site, bucketRef(container), peer.region);
  if (heirOf(site, known)?.tag !== known.self) throw deferredFailure('Waiting for the new home');
  const inherited = await reviseRegions(site, container, (regions) => {
    const { self, term, revision } = regions;
    if (revision !== known.revision || term !== known.term)
      throw deferredFailure('The settings have changed');
    const left = withoutLost(site, regions);
    const copies = left.copies.map((copy) => ({
      ...copy,
      isLeaving: copy.isLeaving && copy.tag !== self,
    }));
    const awaited = copies.map(({ tag }) => tag).filter((tag) => tag !== self);
    return { ...left, home: self, term: term + 1, copies, awaited, isClosing: false };
  });
  await announce(site, inherited);
}
