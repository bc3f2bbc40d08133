/**
 * A bucket's settings change at its home, under a rising revision. A region that sees a newer
 * revision fetches it from the region that has it.
 */
import { isDeepStrictEqual } from 'node:util';
import { Failure, isFailure } from '#common';
import {
  type Container,
  type ContainerChange,
  type ContainerName,
  containerNameOf,
  isAtHome,
  regionsOf,
} from '#objects';
import { objectFailure } from '#objects/failures';
import {
  type BucketRegions,
  type ContainerUpdate,
  checkBucketChange,
  checkCreated,
  compareRevisions,
  containerMissing,
  copyOf,
  deferredFailure,
  getRegions,
  leaseWaitMs,
  localField,
  peersOf,
  type RegionCopy,
  readContainer,
  type SharedRegionState,
  sharedField,
  sharedOf,
  withRegions,
} from '#objects/for-replicator';
import type { Region } from '../region-interfaces.ts';
import type { BucketCalls, BucketRef, BucketSettings, BucketSite, Offer } from './bucket-calls.ts';
import { listEnded, recordLoss, wasLost } from './rollback/ended-copies.ts';
import { changedKeys, copiesKey, mergeSettings, nextRevision } from './rollback/merge-settings.ts';
import type { RollbackRules } from './shipping/merge-offer.ts';

const attemptsMax = 10;

export function bucketRef(container: Container): BucketRef {
  const { uid, term, revision } = getRegions(container);
  return { ...containerNameOf(container), uid, term, revision };
}

export function settingsOf({
  policy,
  metadata,
  system: { [localField]: _, ...system },
}: Container): BucketSettings {
  return { policy, metadata: { ...metadata }, system };
}

export function homeOf(regions: SharedRegionState): RegionCopy {
  const home = copyOf(regions, regions.home);
  if (home === undefined)
    throw new Failure('bug', 'invariant-broken', 'A bucket has no home. Report this as a bug');
  return home;
}

export const callHome = ({ link }: BucketSite, container: Container, urgent = true): BucketCalls =>
  link.call(homeOf(getRegions(container)).region, urgent);

export const isLost = ({ link }: BucketSite, { regionId }: RegionCopy): boolean =>
  link.removed().some(({ id }) => id === regionId);

export const epochOf = ({ link }: BucketSite, { regionId }: RegionCopy): string =>
  link.peers().find(({ id }) => id === regionId)?.epoch ?? '';

/** The epoch of a home's copy that was lost and created again, possibly after the refill. */
export const regainedEpoch = 'regained';

/** The region was rolled back, and this copy has not taken its peers' settings since. */
export function isUnrecovered({ link }: BucketSite, container: Container): boolean {
  const regions = regionsOf(container);
  if (regions === undefined) return false;
  return regions.epoch === regainedEpoch || (link.isStale() && regions.epoch !== link.self().epoch);
}

export function checkRecovered(site: BucketSite, container: Container): void {
  if (isUnrecovered(site, container)) throw rolledBack(site, container);
}

export const rolledBack = ({ link }: BucketSite, { name }: ContainerName): Error =>
  deferredFailure(
    `Region ${link.self().name} was rolled back, and needs the settings of container ${name} from its other regions. Retry the request`,
  );

/** This region lacks the bucket, and may have had it before a rollback. */
export const mayHaveLost = async ({ context, link }: BucketSite, uid: string): Promise<boolean> =>
  (link.isStale() || (await wasLost(context, { uid, role: 'home' }))) &&
  (await listEnded(context, uid)).length === 0;

/** The further losing versions that the merge of this offer keeps as conflicts after a rollback. */
export const rollbackRulesOf = (
  { link }: BucketSite,
  { versionId, isDeleted }: Offer,
): RollbackRules => ({
  // Only a `null` version can be replaced by a write that never saw it.
  ...(link.isStale() && versionId === 'null' && { wentBackToUs: link.self().wentBackToUs }),
  keepsLocked: isDeleted === true && link.peers().some(({ epoch }) => epoch !== ''),
});

/** Undefined unless the settings are of this bucket, and not of another with its name. */
const settingsOfBucket = (
  { uid }: BucketRef,
  settings: BucketSettings | undefined,
): BucketSettings | undefined =>
  settings?.system[sharedField] !== undefined && sharedOf(settings.system).uid === uid
    ? settings
    : undefined;

export const nameTaken = (name: string, region: string): Error =>
  objectFailure(
    'container-name-taken',
    `Region ${region} has another container named ${name}. Delete that one or choose another name`,
  );

export const isNameTaken = (error: unknown): boolean =>
  isFailure(error) && error.code === 'container-name-taken';

/**
 * The region has nothing of the bucket, and cannot get a copy until another container is deleted.
 */
export const isDisplaced = (error: unknown): boolean =>
  isFailure(error) && error.facts.isDisplaced === true;

/** The refill ends without this bucket, so the region must remember that it has deleted nothing. */
async function displaced(site: BucketSite, name: string, shared: SharedRegionState) {
  const { context, link } = site;
  const role = homeOf(shared).regionId === link.self().id ? 'home' : 'other';
  if (link.isStale()) await recordLoss(context, { uid: shared.uid, role });
  return objectFailure(
    'container-name-taken',
    `Region ${link.self().name} has another container named ${name} in the place of its copy. Save its objects and delete it`,
    { facts: { isDisplaced: true } },
  );
}

/** The bucket that a peer's call is about, and the peer's copy. */
export async function openForPeer(
  site: BucketSite,
  ref: BucketRef,
  from: Region,
): Promise<{ readonly container: Container; readonly to: RegionCopy }> {
  const current = (container: Container | undefined) => {
    const regions = container && regionsOf(container);
    return regions?.uid === ref.uid && compareRevisions(regions, ref) >= 0 ? container : undefined;
  };
  const cached = await site.containers.open(ref.account, ref.name).catch((error: unknown) => {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  });
  const container =
    current(cached) ??
    (await site.context.locks.within(`settings ${ref.uid}`, async () => {
      site.containers.forget(ref.account, ref.name);
      return (
        current(await readContainer(site.context, ref)) ??
        (await fetchSettings(site, ref, from.name))
      );
    }));
  if (container === undefined) throw containerMissing(ref.account, ref.name);
  const regions = getRegions(container);
  const to = regions.copies.find(({ regionId }) => regionId === from.id);
  if (to === undefined || copyOf(regions, regions.self) === undefined)
    throw deferredFailure(
      `Regions ${from.name} and ${site.link.self().name} do not both have a copy of ${ref.name}`,
    );
  return { container, to };
}

/** Undefined if that region does not have the bucket. */
export async function fetchSettings(
  site: BucketSite,
  bucket: BucketRef,
  region: string,
): Promise<Container | undefined> {
  const { account, name, uid } = bucket;
  const named = { account, name };
  const settings = settingsOfBucket(
    bucket,
    await site.link.call(region, true).settings(named, uid),
  );
  if (settings === undefined) return undefined;
  const present = await readContainer(site.context, named);
  const container =
    present === undefined
      ? await createCopy(site, { ...named, ...settings }, region)
      : await reattach(site, present, settings);
  const regions = regionsOf(container);
  const shared = sharedOf(settings.system);
  if (regions?.uid !== uid) {
    // Such a container is about to be deleted, or to become the copy again.
    const isInDoubt = isUnrecovered(site, container) || container.id === shared.containerId;
    throw isInDoubt ? nameTaken(name, site.link.self().name) : await displaced(site, name, shared);
  }
  if (compareRevisions(regions, shared) >= 0) return container;
  return await adoptSettings(site, container, settings);
}

/** Takes a peer's settings if they are newer. After a rollback, they merge with this copy's. */
export function adoptSettings(
  site: BucketSite,
  container: Container,
  settings: BucketSettings,
): Promise<Container> {
  const theirs = { ...settings, shared: sharedOf(settings.system) };
  return updateBucket(site, container, (ours, present) => {
    const merges = isUnrecovered(site, present);
    if (!merges && compareRevisions(ours, theirs.shared) >= 0) return {};
    const { metadata, system, shared } = merges
      ? mergeSettings({ ...present, shared: sharedOf(present.system) }, theirs)
      : theirs;
    const isDrained =
      ours.isDrained && (ours.term === shared.term || copyOf(shared, ours.self) === undefined);
    const regions = { ...ours, ...shared, isDrained };
    return { metadata, system: withRegions(system, regions), isAdopted: true };
  });
}

/** A rollback may have taken the home back to when the bucket was an ordinary container. */
async function reattach(
  site: BucketSite,
  container: Container,
  settings: BucketSettings,
): Promise<Container> {
  const theirs = { ...settings, shared: sharedOf(settings.system) };
  const { containerId, uid, home } = theirs.shared;
  const isSame = regionsOf(container) === undefined && container.id === containerId;
  if (!isSame || !(await mayHaveLost(site, uid))) return container;
  await site.replication.follow(containerNameOf(container));
  const attached = await site.containers.update(container, (present) => {
    if (regionsOf(present) !== undefined) return {};
    const before = { ...theirs.shared, term: 0, revision: -1, changedUs: {} };
    const { metadata, system, shared } = mergeSettings({ ...present, shared: before }, theirs);
    const local = { self: home, floorUs: 0, isDrained: false };
    return { metadata, system: withRegions(system, { ...shared, ...local }), isAdopted: true };
  });
  await waitForStaleWriters(site, attached);
  return attached;
}

/** Takes the newest settings of the copies that answer. */
export async function fetchNewestSettings(
  site: BucketSite,
  container: Container,
  copies: readonly RegionCopy[],
): Promise<{ readonly newest: Container; readonly answered: readonly RegionCopy[] }> {
  let newest = container;
  const answered: RegionCopy[] = [];
  const fetch = async (copy: RegionCopy) => {
    try {
      const fetched = (await fetchSettings(site, bucketRef(container), copy.region)) ?? newest;
      if (compareRevisions(getRegions(fetched), getRegions(newest)) > 0) newest = fetched;
      answered.push(copy);
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
    }
  };
  await Promise.all(copies.map(fetch));
  return { newest, answered };
}

/**
 * Creates a copy only with the home's confirmation: another copy may have missed the bucket's
 * deletion. A home that has lost the bucket by a rollback takes the bucket from any copy.
 */
async function createCopy(
  site: BucketSite,
  bucket: ContainerName & BucketSettings,
  region: string,
): Promise<Container> {
  const shared = sharedOf(bucket.system);
  const self = shared.copies.find(({ regionId }) => regionId === site.link.self().id);
  const home = homeOf(shared);
  const isRestored = self === home && (await mayHaveLost(site, shared.uid));
  if (self === undefined || (home.region !== region && !isLost(site, home) && !isRestored))
    throw deferredFailure(`Region ${site.link.self().name} has no copy of ${bucket.name}`);
  await site.replication.follow(bucket);
  const system = withRegions(bucket.system, {
    ...shared,
    self: self.tag,
    floorUs: 0,
    isDrained: false,
    epoch: isRestored ? regainedEpoch : site.link.self().epoch,
  });
  const registry = {
    globalName: shared.ownsName === true,
    skipsRegistry: shared.ownsName === false,
  };
  const creation = await site.containers
    .create({ ...bucket, ...registry, system, isAdopted: true })
    .catch(async (error: unknown) => {
      throw isNameTaken(error) ? await displaced(site, bucket.name, shared) : error;
    });
  return creation.container;
}

export function updateBucket(
  { containers }: BucketSite,
  container: Container,
  change: (regions: BucketRegions, present: Container) => ContainerChange,
  { isOwner = false } = {},
): Promise<Container> {
  const { account, name } = container;
  const ifSame: ContainerUpdate = (present) => {
    const regions = regionsOf(present);
    if (regions?.self !== getRegions(container).self) throw containerMissing(account, name);
    return change(regions, present);
  };
  return containers.update(container, ifSame, { frees: true, isOwner });
}

export const changeRegions = (
  site: BucketSite,
  container: Container,
  change: (regions: BucketRegions) => Partial<BucketRegions>,
): Promise<Container> =>
  updateBucket(site, container, (regions, { system }) => ({
    system: withRegions(system, { ...regions, ...change(regions) }),
  }));

/** Runs at the home. */
export const reviseRegions = (
  site: BucketSite,
  container: Container,
  change: (regions: BucketRegions) => Partial<SharedRegionState>,
  keys: readonly string[] = [],
): Promise<Container> =>
  changeRegions(site, container, (regions) => {
    checkRecovered(site, container);
    const nowUs = site.context.clock.latestUs();
    return { ...change(regions), ...nextRevision(regions, [copiesKey, ...keys], nowUs) };
  });

/** Notifies the peers at once. Failures are only returned, because each peer's job retries. */
export async function announce(
  { link }: BucketSite,
  container: Container,
): Promise<readonly unknown[]> {
  const notify = ({ region }: RegionCopy) =>
    link.call(region, true).merge(bucketRef(container), [], 'forced');
  const outcomes = await Promise.allSettled(peersOf(getRegions(container)).map(notify));
  return outcomes.flatMap((outcome) => (outcome.status === 'rejected' ? [outcome.reason] : []));
}

export async function changeSettings(
  site: BucketSite,
  opened: Container,
  change: ContainerUpdate,
): Promise<Container> {
  const requestedOf = (present: Container) => settingsOf({ ...present, ...change(present) });
  const { setsVersioning = false, isBinding = false } = change(opened);
  if (isAtHome(opened)) checkRecovered(site, opened);
  // Swift clients PUT the container before each upload, which must not wait for another region.
  if (!setsVersioning && !isBinding && isDeepStrictEqual(requestedOf(opened), settingsOf(opened)))
    return opened;
  // A home that was restored from a snapshot must not overwrite the changes that it has lost.
  const peers = isAtHome(opened) ? peersOf(getRegions(opened)) : [];
  const { newest: container } = await fetchNewestSettings(site, opened, peers);
  if (isAtHome(container)) {
    const changed = await updateBucket(site, container, (regions, present) => {
      checkCreated(present);
      checkRecovered(site, present);
      const requested = change(present);
      const keys = changedKeys(present, { ...present, ...requested });
      const revision = nextRevision(regions, keys, site.context.clock.latestUs());
      return {
        ...requested,
        system: withRegions(requested.system ?? present.system, { ...regions, ...revision }),
      };
    });
    await announce(site, changed);
    return changed;
  }
  const { region } = homeOf(getRegions(container));
  const fetch = async () => {
    const fetched = await fetchSettings(site, bucketRef(container), region);
    if (fetched === undefined) throw containerMissing(container.account, container.name);
    return fetched;
  };
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const present = await fetch();
    const requested = requestedOf(present);
    if (isDeepStrictEqual(requested, settingsOf(present))) return present;
    // The home checks this too, unless it runs 0.4 or 0.5, which the link cannot tell from 0.6.
    checkBucketChange(present.name, present.system, requested.system);
    if (await callHome(site, present).changeSettings(bucketRef(present), requested))
      return await fetch();
  }
  throw deferredFailure(
    `Too many concurrent changes to container ${container.name}. Retry the request`,
  );
}

/** On return, no write in this region uses an earlier row of the container. */
export async function waitForStaleWriters(
  { context }: BucketSite,
  container: Container,
): Promise<void> {
  if (!context.sole.isActive) await context.fences.raise(container.id);
  await context.clock.sleep(context.sole.isActive ? 0 : leaseWaitMs);
}
