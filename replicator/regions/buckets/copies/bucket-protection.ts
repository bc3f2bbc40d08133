/** Lists the buckets that have fewer copies than they asked for, and restores the copies. */
import { inParallel, isFailure } from '#common';
import {
  type Container,
  type ContainerName,
  createWorkIndex,
  type FeedProgress,
  isAtHome,
  jobIdOf,
  regionsOf,
  replicationWorkKind,
} from '#objects';
import {
  copyOf,
  getRegions,
  peersOf,
  readContainer,
  type SharedRegionState,
} from '#objects/for-replicator';
import type {
  Protection,
  Replacement,
  UnderReplicated,
  UnderReplicatedPage,
} from '../../protection/protection-interfaces.ts';
import type { BucketSite, RegionPolicy } from '../bucket-calls.ts';
import { setRegions } from '../bucket-copies.ts';
import { consumerName, throughUsOf } from '../bucket-lag.ts';
import { announce, homeOf, isLost, reviseRegions } from '../bucket-settings.ts';
import { joinedOf, type RegionPolicies, replaceMissing } from '../region-policies.ts';
import { policyOf, widened } from './apply-policy.ts';
import { type FormerCopiesParts, findFormerCopies } from './former-copies.ts';
import {
  fillingOf,
  type IndexEntry,
  missingOf,
  pathOf,
  regionNamesOf,
  UnderReplicatedIndex,
  withoutLost,
} from './missing-copies.ts';
import { lackedBy } from './segment-containers.ts';

const pageRows = 1_000;
const readsInFlightMax = 32;
/** In a cluster each change mostly waits, for the leases on the container's row to expire. */
const changesInFlightMax = 64;

interface Restoration {
  readonly replacements: readonly Replacement[];
  readonly abandoned: readonly string[];
}

export class BucketProtection implements Required<Protection> {
  private readonly site: BucketSite;
  private readonly policies: RegionPolicies;
  private readonly index: UnderReplicatedIndex;
  /** Runs once in a region. */
  readonly findFormerCopies: (signal?: AbortSignal) => Promise<void>;

  constructor(parts: FormerCopiesParts) {
    this.site = parts.site;
    this.policies = parts.policies;
    this.index = new UnderReplicatedIndex(parts.site);
    this.findFormerCopies = (signal) => findFormerCopies(parts, signal);
  }

  /** Reads one page of the index, and the rows of those buckets. */
  async list(after: string, limit: number): Promise<UnderReplicatedPage> {
    if ((await this.index.count()) === 0) return { total: 0, resources: [] };
    const progress = await this.site.replication.progress();
    const resources: UnderReplicated[] = [];
    for (let marker = after; resources.length < limit;) {
      const entries = await this.index.list(marker, limit - resources.length);
      const last = entries.at(-1);
      if (last === undefined) break;
      const found = new Map<IndexEntry, UnderReplicated | undefined>();
      await inParallel(entries, readsInFlightMax, async (entry) =>
        found.set(entry, await this.describeOrDrop(entry, progress)),
      );
      resources.push(...entries.flatMap((entry) => found.get(entry) ?? []));
      marker = pathOf(last);
    }
    return { total: Math.max(resources.length, await this.index.count()), resources };
  }

  async survey(): Promise<void> {
    const workIndex = createWorkIndex(this.site.context);
    for (let after: ContainerName | undefined; ;) {
      const { entries, more } = await workIndex.list(replicationWorkKind, after, pageRows);
      await inParallel(entries, readsInFlightMax, async (named) => {
        const container = await readContainer(this.site.context, named);
        if (container !== undefined) await this.index.addIfMissing(container);
      });
      if (!more) return;
      after = entries.at(-1);
    }
  }

  async restore(
    replacements: readonly Replacement[],
    abandoned: readonly string[] = [],
  ): Promise<void> {
    // The step may still be waiting for a retry, and finds nothing once the policies are repaired.
    await this.findFormerCopies();
    await this.survey();
    await this.policies.repair(replacements, abandoned);
    // Segment containers come second, because they follow the regions of their buckets.
    for (const restoreOne of [this.restoreLost, this.restoreSegments])
      for (let marker = ''; ;) {
        const entries = await this.index.list(marker, pageRows);
        await inParallel(entries, changesInFlightMax, (entry) =>
          this.recordingFailure(entry, restoreOne.call(this, entry, { replacements, abandoned })),
        );
        const last = entries.at(-1);
        if (last === undefined) break;
        marker = pathOf(last);
      }
  }

  /** The copies as they will be once the bucket's upkeep has seen every removal. */
  withoutLost(regions: SharedRegionState): ReturnType<typeof withoutLost> {
    return withoutLost(this.site, regions);
  }

  /** The sender's background work. */
  async step(): Promise<void> {
    if (this.site.link.isStale()) return;
    const progress = await this.site.replication.localProgress();
    if (progress !== undefined) await this.finishFills(progress);
  }

  /** Records which new copies are complete. No row is read, because the follower has all rows. */
  private async finishFills(progress: FeedProgress): Promise<void> {
    const { site } = this;
    const filled = (container: Container) => {
      const regions = regionsOf(container);
      if (regions?.filling === undefined || !isAtHome(container)) return [];
      return regions.filling.filter((tag) => {
        const copy = copyOf(regions, tag);
        if (tag === regions.self) return regions.awaited.length === 0;
        return copy === undefined || throughUsOf(progress, container, copy) > 0;
      });
    };
    const due = (progress.containers ?? []).filter((container) => filled(container).length > 0);
    await inParallel(due, changesInFlightMax, async (container) => {
      const tags = filled(container);
      const revised = await reviseRegions(site, container, ({ filling = [] }) => ({
        filling: filling.filter((tag) => !tags.includes(tag)),
      })).catch((error: unknown) => {
        if (!isFailure(error, 'missing')) throw error;
      });
      if (revised) await announce(site, revised);
    });
  }

  private async restoreLost(entry: IndexEntry, how: Restoration): Promise<void> {
    const { site } = this;
    const container = await readContainer(site.context, entry);
    const before = container === undefined ? [] : missingOf(site, container);
    if (container === undefined || before.length === 0 || !isAtHome(container)) return;
    const { policy: name } = getRegions(container);
    const present = regionNamesOf(site, container);
    const replacements = [...how.replacements];
    // The policy may have been repaired or redefined earlier.
    const declared = this.policies.cached.find((policy) => policy.name === name);
    for (const by of declared === undefined ? [] : joinedOf(declared)) {
      const lost = before.find((region) => !replacements.some((one) => one.lost === region));
      const isUsed = replacements.some((one) => one.by === by && before.includes(one.lost));
      if (lost !== undefined && !present.includes(by) && !isUsed) replacements.push({ lost, by });
    }
    const { added, missing } = replaceMissing(present, before, replacements, how.abandoned);
    const policy = { name, regions: [...present, ...added, ...missing], missing };
    if (missing.length < before.length) await setRegions(site, container, policy);
    const error = `No region without a copy was named to replace ${missing.join(' and ')}`;
    await this.index.note(entry, ({ error: _, ...note }) =>
      missing.length === 0 ? note : { ...note, error },
    );
  }

  private async restoreSegments(entry: IndexEntry): Promise<void> {
    const { site } = this;
    if (entry.note.segmentsOf === undefined) return;
    const [container, parent] = await this.read(entry);
    const policy: RegionPolicy | undefined = policyOf(site, parent);
    if (container === undefined || parent === undefined || policy === undefined) return;
    if (lackedBy(site, container, parent).length === 0) return;
    await setRegions(site, container, widened(site, container, policy));
    await this.index.clearNote(entry);
  }

  /** One bucket's failure must not stop the others. */
  private async recordingFailure(entry: IndexEntry, work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      await this.index.note(entry, (note) => ({ ...note, error: error.sentence }));
    }
  }

  private read({ account, name, note }: IndexEntry): Promise<(Container | undefined)[]> {
    const names = [name, ...(note.segmentsOf === undefined ? [] : [note.segmentsOf])];
    return Promise.all(
      names.map((one) => readContainer(this.site.context, { account, name: one })),
    );
  }

  private async describeOrDrop(
    entry: IndexEntry,
    progress: FeedProgress,
  ): Promise<UnderReplicated | undefined> {
    const described = await this.describe(entry, progress);
    if (described !== undefined) return described;
    await this.index.drop(entry);
    // The bucket may have lost a copy just now, and found the entry still present.
    const again = await this.describe(entry, progress);
    if (again !== undefined) await this.index.note(entry, () => entry.note);
    return again;
  }

  private async describe(
    entry: IndexEntry,
    progress: FeedProgress,
  ): Promise<UnderReplicated | undefined> {
    const { site } = this;
    const [container, parent] = await this.read(entry);
    if (container === undefined) return undefined;
    const regions = regionsOf(container);
    const lacked = parent && regionsOf(parent) ? lackedBy(site, container, parent) : [];
    const absent = [...new Set([...missingOf(site, container), ...lacked])];
    const filling = regions ? fillingOf({ ...regions, ...withoutLost(site, regions) }) : [];
    if (absent.length + filling.length === 0) return undefined;
    const isRestoring = absent.length === 0;
    const error = isRestoring
      ? fillError(progress, container)
      : (entry.note.error ?? this.whyNotRestored(container, lacked.length > 0));
    return {
      name: pathOf(entry),
      policy: (regions ?? (parent && regionsOf(parent)) ?? container).policy,
      missing: [...absent, ...filling],
      isRestoring,
      ...(lacked.length > 0 && parent !== undefined && { segmentsOf: parent.name }),
      ...(error !== undefined && { error }),
    };
  }

  /** Undefined if this region can restore the copy, or is about to become the bucket's home. */
  private whyNotRestored(container: Container, isSegments: boolean): string | undefined {
    const { site } = this;
    if (isSegments || isAtHome(container)) return undefined;
    const regions = getRegions(container);
    const home = homeOf(regions);
    if (!isLost(site, home)) return `Its home, region ${home.region}, restores the copy`;
    const silent = peersOf(regions).find(
      (copy) => !isLost(site, copy) && !site.link.isReachable(copy.region),
    );
    return silent && `It gets a new home when region ${silent.region} is reachable or removed`;
  }
}

function fillError({ behind }: FeedProgress, container: Container): string | undefined {
  const jobs = getRegions(container).filling?.map((tag) => jobIdOf(container, consumerName, tag));
  return behind.find(({ id, errors }) => errors.length > 0 && jobs?.includes(id))?.errors[0];
}
