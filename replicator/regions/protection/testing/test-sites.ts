/** Regions in memory, on a virtual clock, that share one directory and call each other directly. */
import '../../../feed/follower-election.ts';
import { defaultsOf, Failure, noObservers, silentLogger, unlimitedMemory } from '#common';
import { type Container, createObjectService, type ObjectService, objectSettings } from '#objects';
import { createMemoryCluster } from '../../../../objects/testing/memory-cluster.ts';
import { TestReplicas } from '../../../../quorum/testing/world.ts';
import { feedReplication } from '../../../feed/lazy-replication.ts';
import { AsyncBuckets } from '../../buckets/async-buckets.ts';
import type { BucketCalls } from '../../buckets/bucket-calls.ts';
import { invoke, remoteCalls } from '../../link/remote-calls.ts';
import type { LocalRegion, Region, RemovedRegion } from '../../region-interfaces.ts';
import type { ProtectArguments } from '../call-table.ts';
import { ProtectionBoard } from '../protection-board.ts';
import { protectionCalls } from '../protection-calls.ts';
import type { Protection } from '../protection-interfaces.ts';
import type { ProtectionOutcome } from '../protection-status.ts';

export const account = 'AUTH_a';

type Entry = LocalRegion & { readonly joinedAtUs: number };

const noVolumes: Protection = {
  list: async () => ({ total: 0, resources: [] }),
  restore: async () => {},
};

export class TestSites {
  readonly world = new TestReplicas();
  readonly directory = { regions: [] as Entry[], removed: [] as RemovedRegion[] };
  readonly sites = new Map<string, TestSite>();
  /** Runs before each call between regions. */
  beforeCall: (method: string) => unknown = () => {};

  async join(name: string): Promise<TestSite> {
    const { clock } = this.world;
    await clock.sleep(10);
    const self = {
      name,
      id: `${name}-${clock.nowUs()}`,
      epoch: '',
      wentBackToUs: 0,
      joinedAtUs: clock.nowUs(),
    };
    this.directory.regions.push(self);
    const site = new TestSite(this, self);
    this.sites.set(name, site);
    await site.buckets.update(true);
    return site;
  }

  /** The oldest of the other regions succeeds it. */
  async lose(name: string): Promise<void> {
    const { directory, sites, world } = this;
    const lost = sites.get(name);
    sites.delete(name);
    await lost?.close();
    directory.regions = directory.regions.filter((region) => region.name !== name);
    const successor = directory.regions[0]?.name ?? '';
    if (lost) directory.removed.push({ ...lost.self, successor, atUs: world.clock.nowUs() });
    for (const site of sites.values()) await site.buckets.update(true);
  }
}

export class TestSite {
  /** What a check of any of its copies finds. */
  unreadable: string | undefined;
  readonly self: Entry;
  readonly objects: ObjectService;
  readonly board: ProtectionBoard;
  buckets: AsyncBuckets;
  private readonly openBuckets: () => AsyncBuckets;
  private readonly services = new Map<string, (from: Region) => object>();
  private readonly commands: ReturnType<typeof protectionCalls>;

  constructor(all: TestSites, self: Entry) {
    const { clock, random } = all.world;
    const common = {
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
    };
    const cluster = createMemoryCluster(random, clock);
    this.self = self;
    this.objects = createObjectService({
      ...cluster,
      ...common,
      settings: defaultsOf(objectSettings),
      soleCoordinator: true,
      replication: feedReplication({ open: cluster.openFeed, pollMs: 500 }),
    });
    const regions = {
      self,
      list: () => all.directory.regions.filter(({ id }) => id !== self.id),
      isReachable: (region: string) => all.sites.has(region),
      announce: async () => {},
      offer: (service: string, calls: (from: Region) => object) =>
        void this.services.set(service, calls),
      of: <Calls extends object>(region: string, service: string) =>
        remoteCalls<Calls>(service, async (invocation) => {
          await all.beforeCall(invocation.method);
          const calls = all.sites.get(region)?.services.get(service)?.(self);
          if (calls !== undefined) return await invoke(calls, invocation);
          throw new Failure('unreachable', 'region-unreachable', `Region ${region} is unreachable`);
        }),
    };
    const link = {
      self: () => self,
      peers: regions.list,
      removed: () => all.directory.removed,
      isReachable: regions.isReachable,
      isStale: () => false,
      call: (region: string) => regions.of<BucketCalls>(region, 'buckets'),
    };
    this.openBuckets = () =>
      new AsyncBuckets(this.objects, {
        link,
        accountNames: async () => [account],
        findUnreadable: async () => this.unreadable,
      });
    this.buckets = this.openBuckets();
    regions.offer('buckets', (from) => this.buckets.calls(from));
    const kinds = () => ({ bucket: this.buckets.protection, volume: noVolumes });
    this.board = new ProtectionBoard({ ...common, store: all, kinds });
    this.commands = protectionCalls({ ...common, store: all, kinds, regions, board: this.board });
  }

  async restart(): Promise<void> {
    await this.buckets.close();
    this.buckets = this.openBuckets();
    await this.buckets.update(true);
  }

  async close(): Promise<void> {
    await this.buckets.close();
    await this.objects.close();
  }

  async create(name: string, policy?: string, owner = account): Promise<Container> {
    const request = { account: owner, name, ...(policy !== undefined && { policy }) };
    return (await this.objects.containers.create(request)).container;
  }

  open(name: string): Promise<Container> {
    this.objects.containers.forget();
    return this.objects.containers.open(account, name);
  }

  async put(bucket: string, name: string, more: object = {}): Promise<void> {
    const container = await this.open(bucket);
    await this.objects.objects.put({ container, name, body: Buffer.from(name), ...more });
  }

  async keys(bucket: string): Promise<(string | undefined)[]> {
    const { entries } = await this.objects.containers.list(await this.open(bucket), { limit: 100 });
    return entries.map(({ name }) => name);
  }

  async bucketNames(): Promise<(string | undefined)[]> {
    const { entries } = await this.objects.accounts.listContainers(account, { limit: 100 });
    return entries.map(({ name }) => name);
  }

  /** The under-replicated buckets, each with the regions that it lacks. */
  async listed(): Promise<string[]> {
    const { resources } = await this.buckets.protection.list('', 100);
    return resources.map(({ name, missing }) => `${name.slice(account.length + 1)} ${missing}`);
  }

  /** `pileus region protect`. */
  async protect(args: ProtectArguments = {}): Promise<ProtectionOutcome> {
    for (let resumes = false; ; resumes = true) {
      const outcome = await this.commands['region-protect']({ ...args, resumes }, () => {});
      if (outcome.state !== 'restoring') return outcome;
    }
  }
}
