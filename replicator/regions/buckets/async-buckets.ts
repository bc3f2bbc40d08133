/** Assembles asynchronous buckets in each member of a joined region. See DESIGN.md. */
import { Gate, KeyedLocks, type RunningJob, type StepOutcome, startJob } from '#common';
import {
  type Container,
  type ContainerName,
  createWorkIndex,
  type FeedProgress,
  indexedContainers,
  type ObjectRef,
  type ObjectService,
  type Page,
} from '#objects';
import { defaultPolicy, deleteRows, deletionsOf } from '#objects/for-replicator';
import { PolledJobs } from '../polled-jobs.ts';
import type { Region } from '../region-interfaces.ts';
import { BackgroundDecisions } from './background-decisions.ts';
import type { AppliedPolicy, BucketCalls, BucketSite, RegionOptions } from './bucket-calls.ts';
import { cleanupWorkKind, deleteBucket } from './bucket-copies.ts';
import { type BucketLag, bucketLags, objectStatus } from './bucket-lag.ts';
import { changeSettings } from './bucket-settings.ts';
import { Comparisons } from './comparison/comparisons.ts';
import { applyPolicy, createContainer } from './copies/apply-policy.ts';
import { BucketProtection } from './copies/bucket-protection.ts';
import { HomeDecisions } from './home-decisions.ts';
import { regionConsumer } from './region-consumer.ts';
import { RegionPolicies } from './region-policies.ts';
import { type ServePeerParts, servePeer } from './serve-peer.ts';
import {
  type Conflict,
  expireHeldRows,
  listConflicts,
  restoreConflict,
} from './shipping/held-rows.ts';
import { restoreAsCopy } from './shipping/newest-is-current.ts';
import { Shipper } from './shipping/shipper.ts';

const defaults = {
  pollMs: 1_000,
  pieceBytes: 4 * 1024 * 1024,
  stored: () => undefined,
  accountNames: async () => [],
  findUnreadable: async () => undefined,
};
const sweepPolls = 600;

export class AsyncBuckets {
  readonly policies: RegionPolicies;
  readonly protection: BucketProtection;
  readonly comparisons: Comparisons;
  readonly site: BucketSite;
  private readonly parts: ServePeerParts;
  private readonly jobs: readonly RunningJob[];
  private readonly changes = new KeyedLocks();
  private sending: { readonly regions: string; stop(): Promise<void> } | undefined;
  private progress: FeedProgress | undefined;

  constructor({ internals, replication, accounts }: ObjectService, options: RegionOptions) {
    const { context, localContainers: containers } = internals;
    const site = { ...defaults, ...options, context, containers, replication };
    const [shipper, policies] = [new Shipper(site), new RegionPolicies(site)];
    const background = new BackgroundDecisions(site, shipper);
    const home = new HomeDecisions(site, shipper, background);
    const merges = new Gate({ name: 'region merges', inFlightMax: 128, waitingMax: 10_000 });
    this.site = site;
    this.policies = policies;
    this.comparisons = new Comparisons(site, shipper);
    this.protection = new BucketProtection({ site, policies, accounts });
    this.parts = { site, shipper, home, policies, merges, checks: new PolledJobs(context.clock) };
    const { pollMs } = site;
    context.regions.joined = {
      regionNames: () => [site.link.self(), ...site.link.peers()].map(({ name }) => name),
      policyNames: () => policies.cached.map(({ name }) => name),
      linkState: () => linkStateOf(site),
      statusOf: (container, info) => objectStatus(this.progress, container, info),
      createBucket: (request) => createContainer(site, policies, request),
      changeBucket: (container, change) => changeSettings(site, container, change),
      deleteBucket: (container) => deleteBucket(site, container),
      currentSettings: (container) => background.currentSettings(container),
      propose: (proposal) => home.propose(proposal),
      deleteAtHome: (ref, options) => home.delete(ref, options),
      lockAtHome: (ref, change, options) => home.lock(ref, change, options),
      restore: (ref, choice) => restoreAsCopy(context, { ...ref, ...choice }),
    };
    const pace = {
      clock: context.clock,
      log: context.log,
      observers: context.observers,
      restRatio: 1,
    };
    this.jobs = [
      startJob({ name: 'region policies', step: () => this.poll() }, { ...pace, idleMs: pollMs }),
      startJob(
        { name: 'region protection', step: () => this.protect() },
        { ...pace, idleMs: pollMs },
      ),
      startJob(
        { name: 'region cleanup', step: (signal) => this.sweep(signal) },
        { ...pace, idleMs: sweepPolls * pollMs },
      ),
    ];
  }

  calls(from: Region): BucketCalls {
    return servePeer(this.parts, from);
  }

  /** Call when the sender or the regions change. A removal or rollback restarts all upkeep. */
  update(isSender: boolean): Promise<void> {
    const { site, comparisons } = this;
    const upkeep = { site, shipper: this.parts.shipper, comparisons };
    return this.changes.within('', async () => {
      const { link } = site;
      const epochs = [link.self(), ...link.peers()].flatMap(({ epoch }) => epoch || []);
      const regions = [...[link.self(), ...link.removed()].map(({ id }) => id), ...epochs].join();
      if (isSender && this.sending?.regions === regions) return;
      await this.sending?.stop();
      this.sending = isSender
        ? { regions, stop: site.replication.register(regionConsumer(upkeep)) }
        : undefined;
    });
  }

  lags(): Promise<readonly BucketLag[]> {
    return bucketLags(this.site, this.comparisons.log);
  }

  /**
   * The policy `default` leaves only the home's copy. The operator names the bucket, so a copy also
   * goes to a region that has taken the name of a removed one.
   */
  async setPolicy(container: Container, name: string): Promise<AppliedPolicy> {
    const regions = name === defaultPolicy ? [] : (await this.policies.get(name)).regions;
    return await applyPolicy(this.site, container, { name, regions });
  }

  conflicts(
    container: ContainerName,
    page: { readonly prefix: string; readonly limit: number },
  ): Promise<Page<Conflict>> {
    return listConflicts(this.site.context, container, page);
  }

  restoreConflict(
    ref: ObjectRef,
    which: { readonly id: string; readonly as: string },
  ): Promise<void> {
    return restoreConflict(this.site.context, ref, which);
  }

  async close(): Promise<void> {
    this.parts.checks.close();
    await Promise.all([this.update(false), ...this.jobs.map((job) => job.stop())]);
    this.site.context.regions.joined = undefined;
  }

  private async poll(): Promise<StepOutcome> {
    await this.policies.list();
    this.progress = await this.site.replication.progress();
    return 'idle';
  }

  private async protect(): Promise<StepOutcome> {
    if (this.sending !== undefined) await this.protection.step();
    return 'idle';
  }

  private async sweep(signal: AbortSignal): Promise<StepOutcome> {
    if (this.sending === undefined) return 'idle';
    const { context } = this.site;
    const workIndex = createWorkIndex(context);
    await expireHeldRows(context, signal);
    const followed = (await this.site.replication.localProgress())?.containers;
    if (followed !== undefined) await this.comparisons.log.retain(followed);
    for await (const entry of indexedContainers(workIndex, cleanupWorkKind)) {
      const records = deletionsOf({ self: entry.name });
      await deleteRows(context.tables, records, { signal });
      await workIndex.drop(cleanupWorkKind, entry);
    }
    return 'idle';
  }
}

const linkStateOf = ({ link }: BucketSite): string =>
  `${link.self().epoch} ${link.peers().some(({ name }) => link.isReachable(name))}`;
