/** Creates and deletes asynchronous buckets, and changes their regions. All must be reachable. */
import { Failure, isFailure, pollUntil, randomHex } from '#common';
import {
  type Container,
  type ContainerService,
  type CreateContainer,
  containerNameOf,
  createWorkIndex,
  importRefused,
  isAtHome,
  isImporting,
  regionsOf,
} from '#objects';
import { objectFailure } from '#objects/failures';
import {
  type BucketRegions,
  checkCreated,
  copyOf,
  countContainer,
  defaultPolicy,
  deferredFailure,
  getRegions,
  isBeingCreated,
  isEmpty,
  peersOf,
  type RegionCopy,
  readContainer,
  type SharedRegionState,
  withRegions,
} from '#objects/for-replicator';

import type { BucketSite, RegionPolicy } from './bucket-calls.ts';
import {
  announce,
  bucketRef,
  callHome,
  isNameTaken,
  reviseRegions,
  updateBucket,
  waitForStaleWriters,
} from './bucket-settings.ts';
import { createCopies, isCopyRefused, newCopy, planCopies } from './copies/add-copies.ts';
import { UnderReplicatedIndex, withoutLost } from './copies/missing-copies.ts';
import { joinedOf } from './region-policies.ts';
import { everyCopy, recordEnd } from './rollback/ended-copies.ts';
import { policyKey } from './rollback/merge-settings.ts';

/** The work index of former copies whose deletion records are still to be removed. */
export const cleanupWorkKind = 'region-cleanup';
/** How long a deletion waits for the last deletions of objects to arrive everywhere. */
const emptyPolls = 10;

function newRegions(
  site: BucketSite,
  policy: string,
  others: readonly RegionCopy[],
): BucketRegions {
  const self = newCopy(site, site.link.self());
  const shared = {
    uid: randomHex(site.context.random, 8),
    policy,
    home: self.tag,
    term: 0,
    revision: 0,
  };
  return {
    ...shared,
    copies: [self, ...others],
    awaited: [],
    isClosing: false,
    self: self.tag,
    floorUs: 0,
    isDrained: false,
    epoch: site.link.self().epoch,
  };
}

const missingFrom = (copies: readonly RegionCopy[], targets: readonly string[]): string[] =>
  targets.filter((name) => !copies.some(({ region }) => region === name));

/** A bucket whose policy has lost a region is listed as under-replicated from the start. */
export async function createBucket(
  site: BucketSite,
  request: CreateContainer,
  policy: RegionPolicy,
): ReturnType<ContainerService['create']> {
  const present = await readContainer(site.context, request);
  if (present !== undefined) checkCreated(present);
  if (present !== undefined && request.exclusive === true)
    throw objectFailure('container-exists', 'The container already exists. Choose another name', {
      facts: { container: request.name },
    });
  if (present !== undefined) return { container: present, created: false };
  const { added, ownsName } = await planCopies(site, request, joinedOf(policy));
  const regions = newRegions(site, policy.name, added);
  const missing = missingFrom(regions.copies, policy.regions);
  await site.replication.follow(request);
  const creation = await site.containers.create({
    ...request,
    globalName: ownsName || request.globalName === true,
    system: withRegions(request.system ?? {}, { ...regions, missing, ownsName, isClosing: true }),
  });
  await new UnderReplicatedIndex(site).addIfMissing(creation.container);
  if (creation.created)
    return { ...creation, container: await finishCreation(site, creation.container) };
  checkCreated(creation.container);
  return creation;
}

/**
 * Opens a new bucket once every region has its copy. Until then the bucket is empty, so it can be
 * deleted if another region has created the same name meanwhile. After any other failure, the
 * bucket's upkeep tries again.
 */
export async function finishCreation(site: BucketSite, container: Container): Promise<Container> {
  const failures = await announce(site, container);
  const taken = failures.find(isCopyRefused);
  if (taken !== undefined) await endEverywhere(site, container);
  if (failures.length > 0) throw taken ?? failures[0];
  const opened = await reviseRegions(site, container, (regions) =>
    isBeingCreated(regions) ? { isClosing: false } : {},
  );
  await announce(site, opened);
  return opened;
}

/**
 * A policy without regions leaves only the home's copy. Copies leave only after the new copies were
 * created, so that a refusal changes nothing.
 */
export async function setRegions(
  site: BucketSite,
  initial: Container,
  policy: RegionPolicy,
): Promise<void> {
  if (!isAtHome(initial)) {
    await callHome(site, initial).setRegions(bucketRef(initial), policy);
    return;
  }
  checkCreated(initial);
  const home = site.link.self().name;
  const targets = policy.regions.length === 0 ? [home] : policy.regions;
  const refusal = (why: string) =>
    new Failure(
      'conflict',
      'policy-unavailable',
      `Container ${initial.name} cannot have policy ${policy.name}: ${why}`,
    );
  if (!targets.includes(home))
    throw refusal(`its home is region ${home}. Choose a policy with that region`);
  const known = regionsOf(initial);
  if (known === undefined && targets.length === 1) return;
  const before = known && withoutLost(site, known);
  const wanted = missingFrom(before?.copies ?? [], joinedOf(policy));
  const { added, ownsName } = await planCopies(site, initial, wanted);
  const container = await stampWrites(site, initial, policy.name);
  const index = new UnderReplicatedIndex(site);
  await index.addIfMissing(container);
  const isExtra = ({ region }: RegionCopy) => !targets.includes(region);
  const grow = (regions: BucketRegions) => {
    const live = withoutLost(site, regions);
    const leaving = live.copies.find((copy) => copy.isLeaving && !isExtra(copy));
    if (leaving !== undefined)
      throw refusal(`its copy in region ${leaving.region} is still being removed. Retry later`);
    const left = before?.copies.find((copy) => !isExtra(copy) && !copyOf(regions, copy.tag));
    if (left !== undefined)
      throw refusal(`its copy in region ${left.region} has just been removed. Retry the request`);
    const fresh = added.filter(({ region }) => !live.copies.some((copy) => copy.region === region));
    const copies = [...live.copies, ...fresh];
    return {
      ...withLeaving({ ...live, copies }, (copy) => added.length === 0 && isExtra(copy)),
      policy: policy.name,
      missing: missingFrom(copies, targets),
      filling: [...live.filling, ...fresh.map(({ tag }) => tag)],
      ownsName,
    };
  };
  const grown = await reviseRegions(site, container, grow, [policyKey]);
  const failures = await createCopies(site, grown, added);
  const refused = failures.filter(({ error }) => isCopyRefused(error));
  const undo = (regions: SharedRegionState) => {
    const isKept = (tag: string) => !refused.some((failure) => failure.tag === tag);
    const copies = regions.copies.filter(({ tag }) => isKept(tag));
    const isAdded = (copy: RegionCopy) => added.some(({ tag }) => tag === copy.tag);
    return {
      ...withLeaving({ copies, awaited: regions.awaited.filter(isKept) }, isAdded),
      policy: known?.policy ?? defaultPolicy,
      missing: before?.missing ?? [],
    };
  };
  let revised = grown;
  if (refused.length > 0) revised = await reviseRegions(site, container, undo);
  else if (getRegions(grown).copies.some((copy) => isExtra(copy) && !copy.isLeaving))
    revised = await reviseRegions(site, container, (regions) => withLeaving(regions, isExtra));
  await index.addIfMissing(revised);
  await announce(site, revised);
  if (refused.length > 0) throw refused[0]?.error;
}

function withLeaving(
  { copies: before, awaited }: Pick<SharedRegionState, 'copies' | 'awaited'>,
  leaves: (copy: RegionCopy) => boolean,
): Pick<SharedRegionState, 'copies' | 'awaited'> {
  const copies = before.map((copy) => ({ ...copy, isLeaving: copy.isLeaving || leaves(copy) }));
  const owing = copies.filter(({ tag, isLeaving }) => isLeaving || awaited.includes(tag));
  return { copies, awaited: owing.map(({ tag }) => tag) };
}

/** All writers must stamp before anything is shipped. */
async function stampWrites(
  site: BucketSite,
  opened: Container,
  policy: string,
): Promise<Container> {
  const { account, name } = opened;
  await site.replication.follow({ account, name });
  const fresh = newRegions(site, policy, []);
  const container = await site.containers.update(opened, (present) => {
    if (isImporting(present))
      throw importRefused(`Container ${name} is being imported. Wait until the import has ended`);
    const convertedUs = site.context.clock.latestUs();
    const regions = regionsOf(present) ?? { ...fresh, containerId: present.id, convertedUs };
    return { system: withRegions(present.system, regions) };
  });
  await waitForStaleWriters(site, container);
  return container;
}

export async function isEmptyHere(site: BucketSite, container: Container): Promise<boolean> {
  if (getRegions(container).isClosing) await waitForStaleWriters(site, container);
  return await isEmpty(site.context, container, await countContainer(site.context, container));
}

export async function deleteBucket(site: BucketSite, container: Container): Promise<void> {
  if (!(await isEmptyHere(site, container))) throw notEmpty(container, site.link.self().name);
  if (isAtHome(container)) await deleteAtHome(site, container);
  else await callHome(site, container).deleteBucket(bucketRef(container));
}

/**
 * Blocks writers everywhere, checks that all copies are empty, and deletes the home's copy first.
 */
export async function deleteAtHome(site: BucketSite, container: Container): Promise<void> {
  checkCreated(container);
  const polling = {
    clock: site.context.clock,
    everyMs: site.pollMs,
    limitMs: emptyPolls * site.pollMs,
  };
  let occupied: string | undefined;
  await pollUntil(polling, async () => {
    occupied = await findNotEmpty(site, container);
    return occupied === undefined;
  });
  if (occupied !== undefined) throw notEmpty(container, occupied);
  const busy = () =>
    deferredFailure(`Another request is changing container ${container.name}. Retry the request`);
  // Of two deletions, one that fails would admit writers again while the other goes on.
  const closing = await reviseRegions(site, container, ({ isClosing }) => {
    if (isClosing) throw busy();
    return { isClosing: true };
  });
  try {
    const region = await findNotEmpty(site, closing);
    if (region !== undefined) throw notEmpty(container, region);
    // The upkeep reopens a bucket whose deletion takes too long.
    const present = await readContainer(site.context, container);
    if (present && regionsOf(present)?.revision !== getRegions(closing).revision) throw busy();
    await site.containers.delete(container.account, container.name);
  } catch (error) {
    await announce(site, await reviseRegions(site, container, () => ({ isClosing: false })));
    throw error;
  }
  await endEverywhere(site, closing);
}

async function findNotEmpty(site: BucketSite, container: Container): Promise<string | undefined> {
  const { copies, self } = getRegions(container);
  const hasNoCopy = (error: unknown) => isNameTaken(error) || Promise.reject(error);
  const answers = await Promise.all(
    copies.map(({ tag, region }) =>
      tag === self
        ? isEmptyHere(site, container)
        : site.link.call(region, true).isEmpty(bucketRef(container)).catch(hasNoCopy),
    ),
  );
  return copies[answers.indexOf(false)]?.region;
}

const notEmpty = ({ name }: Container, region: string): Error =>
  objectFailure(
    'container-not-empty',
    `The container is not empty in region ${region}. Delete its objects first`,
    { facts: { container: name } },
  );

async function endEverywhere(site: BucketSite, container: Container): Promise<void> {
  await endCopy(site, container);
  await refreshPeers(site, container);
}

/** A peer that misses the call checks with the home later. */
export async function refreshPeers(site: BucketSite, container: Container): Promise<void> {
  await Promise.allSettled(
    peersOf(getRegions(container)).map(({ region }) =>
      site.link.call(region, true).refresh(containerNameOf(container)),
    ),
  );
}

/**
 * Deletes this region's copy. A copy that holds objects after all becomes an ordinary container.
 */
export async function endCopy(site: BucketSite, container: Container): Promise<void> {
  try {
    if ((await readContainer(site.context, container))?.id === container.id)
      await site.containers.delete(container.account, container.name);
  } catch (error) {
    if (isFailure(error) && error.code === 'container-not-empty')
      return await detach(site, container);
    if (!isFailure(error, 'missing')) throw error;
  }
  const regions = getRegions(container);
  if (regions.isClosing && copyOf(regions, regions.self) !== undefined)
    await recordEnd(site.context, { uid: regions.uid, tag: everyCopy });
  await cleanUpLater(site, container);
}

export async function detach(site: BucketSite, container: Container): Promise<void> {
  const { revision } = getRegions(container);
  const left = await updateBucket(
    site,
    container,
    (regions, { system }) =>
      regions.revision === revision ? { system: withRegions(system, undefined) } : {},
    { isOwner: true },
  );
  if (regionsOf(left) !== undefined) return;
  site.context.log.info(
    containerNameOf(container),
    'a container no longer has copies in other regions',
  );
  await cleanUpLater(site, container);
}

async function cleanUpLater(site: BucketSite, container: Container): Promise<void> {
  await createWorkIndex(site.context).ensure(cleanupWorkKind, {
    account: container.account,
    name: getRegions(container).self,
  });
  await new UnderReplicatedIndex(site).drop(container);
}
