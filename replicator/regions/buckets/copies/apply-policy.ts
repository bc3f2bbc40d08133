/** Gives a policy to a bucket, and to the containers that hold its segments and versions. */
import { isFailure } from '#common';
import {
  type Container,
  type ContainerName,
  type ContainerService,
  type CreateContainer,
  isAtHome,
  regionsOf,
} from '#objects';
import { defaultPolicy, readContainer, sharedOf } from '#objects/for-replicator';
import type { AppliedPolicy, BucketSite, RegionPolicy } from '../bucket-calls.ts';
import { createBucket, setRegions } from '../bucket-copies.ts';
import {
  bucketRef,
  callHome,
  fetchSettings,
  homeOf,
  isLost,
  isNameTaken,
} from '../bucket-settings.ts';
import { joinedOf, type RegionPolicies } from '../region-policies.ts';
import { missingOf, regionNamesOf, UnderReplicatedIndex } from './missing-copies.ts';
import {
  archiveOf,
  findParent,
  searchManifests,
  usualSegmentContainers,
} from './segment-containers.ts';

/** A container as it was, and the policy that it is given. */
interface Change {
  readonly container: Container;
  readonly policy: RegionPolicy;
}

/** A segment container that cannot get the policy is named in the result, and stays listed. */
export async function applyPolicy(
  site: BucketSite,
  container: Container,
  policy: RegionPolicy,
): Promise<AppliedPolicy> {
  if (!isAtHome(container))
    return await callHome(site, container).setRegions(bucketRef(container), policy);
  await setRegions(site, container, policy);
  await new UnderReplicatedIndex(site).clearNote(container);
  return await includeSegments(site, { container, policy });
}

/** Creates any container. A container for segments gets the regions of its bucket by default. */
export async function createContainer(
  site: BucketSite,
  policies: RegionPolicies,
  request: CreateContainer,
): ReturnType<ContainerService['create']> {
  if (site.link.isStale()) await regainBucket(site, request);
  const isRegional = policies.cached.some(({ name }) => name === request.policy);
  const parent = isRegional ? undefined : await findParent(site, request);
  const policy = isRegional ? await policies.get(request.policy ?? '') : policyOf(site, parent);
  if (policy === undefined || !policy.regions.includes(site.link.self().name))
    return await site.containers.create(request);
  // Quotas count a container under this name, which also selects its erasure code.
  const isCoded = site.context.coding.codeOf(request.policy ?? '') !== undefined;
  const stored = isCoded ? request : { ...request, policy: policy.name };
  const creation = await createBucket(site, stored, policy).catch((error: unknown) => {
    // The client has not asked for copies. The first manifest lists the container.
    if (!isRegional && isNameTaken(error)) return site.containers.create(request);
    throw error;
  });
  const { container, created } = creation;
  if (created && isRegional) await includeSegments(site, { container, policy });
  return creation;
}

/**
 * Swift clients create the container before each upload. In a region that has lost the bucket by a
 * rollback, that would put an ordinary container in the way of the refill.
 */
async function regainBucket(site: BucketSite, { account, name }: ContainerName): Promise<void> {
  const { context, link } = site;
  const named = { account, name };
  for (const peer of link.peers().filter((one) => link.isReachable(one.name))) {
    if ((await readContainer(context, named)) !== undefined) return;
    const settings = await link
      .call(peer.name, true)
      .settings(named)
      .catch((error: unknown) => {
        // Ordinary containers must not depend on another region.
        if (!isFailure(error) || error.kind === 'bug') throw error;
      });
    const shared = settings && sharedOf(settings.system);
    if (shared?.copies.some(({ regionId }) => regionId === link.self().id) !== true) continue;
    const home = homeOf(shared);
    const isHomeAway = home.regionId !== link.self().id && !isLost(site, home);
    await fetchSettings(site, { ...named, ...shared }, isHomeAway ? home.region : peer.name);
  }
}

/** The regions that an asynchronous bucket asks for. */
export function policyOf(
  site: BucketSite,
  container: Container | undefined,
): RegionPolicy | undefined {
  const name = container && regionsOf(container)?.policy;
  if (container === undefined || name === undefined || name === defaultPolicy) return undefined;
  const missing = missingOf(site, container);
  return { name, regions: [...regionNamesOf(site, container), ...missing], missing };
}

/** The policy with the container's own regions added, because other buckets may depend on them. */
export function widened(
  site: BucketSite,
  container: Container,
  policy: RegionPolicy,
): RegionPolicy {
  const own = policyOf(site, container);
  const others = own?.regions.filter((region) => !policy.regions.includes(region)) ?? [];
  if (own === undefined || others.length === 0) return policy;
  const missing = own.missing?.filter((region) => others.includes(region)) ?? [];
  return {
    name: own.name,
    regions: [...policy.regions, ...others],
    missing: [...(policy.missing ?? []), ...missing],
  };
}

async function includeSegments(site: BucketSite, first: Change): Promise<AppliedPolicy> {
  const { account } = first.container;
  const segments: AppliedPolicy['segments'][number][] = [];
  const [queue, seen] = [[first], new Set([first.container.name])];
  let isPartial = false;
  for (const { container: parent, policy } of queue) {
    const isShrinking = policy.regions.length === 0;
    const found = isShrinking ? undefined : await searchManifests(site, parent);
    isPartial ||= found?.isPartial === true;
    const usual = usualSegmentContainers(parent.name);
    for (const name of [...usual, ...archiveOf(parent), ...(found?.names ?? [])]) {
      if (seen.has(name)) continue;
      seen.add(name);
      const container = await readContainer(site.context, { account, name });
      if (container === undefined) continue;
      // Only a container that has followed the bucket so far also loses copies with it.
      const follows =
        usual.includes(name) && regionsOf(container)?.policy === regionsOf(parent)?.policy;
      if (isShrinking && !follows) continue;
      const change = { container, policy: follows ? policy : widened(site, container, policy) };
      queue.push(change);
      segments.push({ container: name, error: await applyToSegments(site, change, parent) });
    }
  }
  return { segments, isPartial };
}

/** Returns why the policy could not be applied, or null. */
async function applyToSegments(
  site: BucketSite,
  { container, policy }: Change,
  parent: Container,
): Promise<string | null> {
  const isDone =
    regionsOf(container)?.policy === policy.name &&
    regionNamesOf(site, container).sort().join() === joinedOf(policy).sort().join();
  try {
    if (!isDone) await setRegions(site, container, policy);
    return null;
  } catch (error) {
    if (!isFailure(error)) throw error;
    const note = { segmentsOf: parent.name, error: error.sentence };
    await new UnderReplicatedIndex(site).note(container, () => note);
    return error.sentence;
  }
}
