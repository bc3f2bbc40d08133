/**
 * One simulated region: three devices in memory, and one or two members that run the real cluster
 * client, object service and follower.
 */

import {
  assert,
  createMetrics,
  defaultsOf,
  Failure,
  type Logger,
  noObservers,
  type Random,
  unlimitedMemory,
  type VirtualClock,
} from '#common';
import { createObjectService, type ObjectService, objectSettings } from '#objects';
import { type Cluster, clusterSettings, createCluster, fixedPlacement } from '#quorum';
import { feedReplication } from '#replicator/feed/lazy-replication';
import { AsyncBuckets } from '#replicator/regions/buckets/async-buckets';
import type { BucketCalls } from '#replicator/regions/buckets/bucket-calls';
import type { LinkEndpoint } from '#replicator/regions/link-endpoint';
import type { Region as LinkedRegion, Regions } from '#replicator/regions/region-interfaces';
import { RegionStore } from '#replicator/regions/region-store';
import { createMemoryDevice } from '#storage-node';
import { type DeviceService, sameVersion } from '#wire';
import { MemoryStore } from '../../../block-gateway/testing/memory-store.ts';
import { decodeSummary } from '../../../objects/rows/object-row.ts';
import { copyOf, newestOf } from '../../../quorum/rows/row-key.ts';
import { FilteredDevice } from '../../../quorum/testing/filtered-device.ts';
import { HostClock } from '../simulation/host-clock.ts';
import type { RegionNetwork } from './link/network.ts';
import { type LinkHostParts, openLinkHost } from './link-host.ts';
import { copyDisks, type RegionDisks, type Snapshot } from './snapshot.ts';

export interface BucketMember {
  readonly clock: HostClock;
  readonly cluster: Cluster;
  readonly objects: ObjectService;
  readonly buckets: AsyncBuckets;
  readonly link: LinkEndpoint;
}

export interface RegionEnvironment {
  readonly time: VirtualClock;
  readonly random: Random;
  logOf(region: string): Logger;
  readonly network: RegionNetwork;
  /** Wraps the calls that `to` serves, to record them. */
  observe(from: LinkedRegion, to: Region, calls: BucketCalls): BucketCalls;
}

const settings = {
  ...defaultsOf(objectSettings),
  inlineBytesMax: 100,
  blobDeleteDelayMs: 5_000,
  partBytesMin: 1,
};

export class Region {
  /** A spare region gets its name when it joins. */
  name: string;
  readonly skew = { us: 0 };
  /** The greatest skew that its clock has had. */
  skewUsMax = Number.NEGATIVE_INFINITY;
  readonly members: BucketMember[] = [];
  /** One for each member, including a member that is still starting. */
  readonly clocks: HostClock[] = [];
  /** The ETags of all versions that it has stored as losers of conflicts. */
  readonly conflicts = new Set<string>();
  /** One member, which is the sole coordinator, or two. */
  readonly size: number;
  /** The member that acts as the controller, and so claims the sender's lease. */
  sender = 0;
  deviceDown: number | undefined;
  /** The probability that a device call or its response is lost. */
  loss = 0;
  snapshots: Snapshot[] = [];
  /** When it last started with less data than it had, or as a replacement. */
  resetMs = Number.NEGATIVE_INFINITY;
  private readonly around: RegionEnvironment;
  private readonly salt: Buffer;
  private disks: RegionDisks = {
    devices: [0, 1, 2].map(() => createMemoryDevice()),
    link: new MemoryStore(),
  };
  private starts = 0;

  constructor(name: string, around: RegionEnvironment) {
    this.name = name;
    this.salt = Buffer.from(name.padEnd(32));
    this.around = around;
    this.size = 1 + around.random.below(2);
  }

  get devices(): RegionDisks['devices'] {
    return this.disks.devices;
  }

  member(index = this.around.random.below(this.size)): BucketMember {
    const member = this.members[index];
    if (member === undefined) throw new RangeError(`${this.name} has no member ${index}`);
    return member;
  }

  setSkew(us: number): void {
    this.skew.us = us;
    this.skewUsMax = Math.max(this.skewUsMax, us);
  }

  /** Generating a key takes real time, so this must finish before virtual time starts. */
  async createRecord(): Promise<void> {
    const { time: clock, random } = this.around;
    await RegionStore.open({ tables: this.disks.link.tables, secret: this.salt, clock, random });
  }

  openLink(index: number, clock: HostClock, roles: LinkHostParts['roles'] = []) {
    const { name: region, salt, around } = this;
    const { tables } = this.disks.link;
    const { random, network } = around;
    const log = around.logOf(region);
    return openLinkHost({
      region,
      index,
      tables,
      secret: salt,
      clock,
      random,
      log,
      observers: noObservers,
      network,
      roles,
    });
  }

  async start(): Promise<void> {
    for (let index = 0; index < this.size; index++) await this.restart(index);
  }

  stop(): void {
    for (const clock of this.clocks) clock.isAlive = false;
  }

  takeSnapshot(): void {
    this.snapshots.push({ ...copyDisks(this.disks), takenMs: this.around.time.monotonicMs() });
  }

  /** Starts the stopped region from the snapshot, and drops the later snapshots. */
  async restore(snapshot: Snapshot): Promise<void> {
    this.disks = copyDisks(snapshot);
    this.snapshots = this.snapshots.filter(({ takenMs }) => takenMs <= snapshot.takenMs);
    await this.start();
  }

  /** Kills the member, if it runs, and starts it. */
  async restart(index: number): Promise<void> {
    const { time, random } = this.around;
    const old = this.clocks[index];
    if (old !== undefined) old.isAlive = false;
    const clock = new HostClock(time, this.skew);
    this.clocks[index] = clock;
    const { salt } = this;
    const common = {
      clock,
      random,
      log: this.around.logOf(this.name),
      observers: noObservers,
      memoryBudget: unlimitedMemory,
    };
    const cluster = createCluster({
      ...common,
      salt,
      ring: fixedPlacement([0, 1, 2]),
      devices: new Map(this.devices.map((device, id) => [id, this.reach(device, id, clock)])),
      coordinator: ++this.starts,
      settings: defaultsOf(clusterSettings),
      metrics: createMetrics(),
    });
    const objects = createObjectService({
      ...common,
      ...cluster,
      settings,
      replication: feedReplication({ open: cluster.openFeed, pollMs: 400 }),
      secret: salt,
      soleCoordinator: this.size === 1,
      mapLifeMs: 5_000,
    });
    let buckets: AsyncBuckets | undefined;
    const role = async (regions: Regions) => {
      buckets = this.openBuckets(objects, regions);
    };
    const link = await this.openLink(index, clock, [role]);
    assert(buckets !== undefined, 'the region has joined');
    this.members[index] = { clock, cluster, objects, buckets, link };
    const claim = () => {
      if (index === this.sender) link.regions.lag.claim();
      clock.after(1_000, claim);
    };
    claim();
  }

  private openBuckets(objects: ObjectService, regions: Regions): AsyncBuckets {
    const buckets = new AsyncBuckets(objects, {
      link: {
        self: () => regions.self,
        peers: () => regions.list(),
        removed: () => regions.removed(),
        isReachable: (region) => regions.isReachable(region),
        isStale: () => regions.isStale(),
        call: (region, urgent) => regions.of<BucketCalls>(region, 'buckets', { urgent }),
      },
      pieceBytes: 1_000,
      pollMs: 2_000,
    });
    regions.follow(() => void buckets.update(regions.isSender()));
    regions.offer('buckets', (from) => this.around.observe(from, this, buckets.calls(from)));
    regions.addLag(async () => (await buckets.lags()).map((lag) => ({ ...lag, kind: 'bucket' })));
    regions.addComparison('bucket', buckets.comparisons.compare);
    void buckets.update(regions.isSender());
    return buckets;
  }

  /** Models repair: copies the newest version of each row to all devices. */
  async repair(): Promise<void> {
    for (const key of new Map(
      (await this.rows()).map(({ key }) => [JSON.stringify(key), key]),
    ).values()) {
      const held = await Promise.all(
        this.devices.map((device) => device.readRow(key, { body: true })),
      );
      const newest = newestOf(held);
      if (newest === undefined || held.every((row) => sameVersion(row?.version, newest.version)))
        continue;
      const copy = copyOf(key, newest, newest.version);
      const outcomes = await Promise.all(this.devices.map((device) => device.acceptRow(copy)));
      if (outcomes.some(({ outcome }) => outcome !== 'ok'))
        await this.member().cluster.renew(key, newest);
    }
  }

  /** Models the replicator's purge of tombstones after a week. */
  async purgeTombstones(): Promise<void> {
    for (const { key, version, deleted } of await this.rows()) {
      if (!deleted) continue;
      const held = await Promise.all(
        this.devices.map((device) => device.readRow(key, { body: false })),
      );
      if (!held.every((row) => sameVersion(row?.version, version))) continue;
      for (const device of this.devices)
        await device.survey({ what: 'forget', rows: [{ key, version }] });
    }
  }

  /** The rows of all devices. */
  async rows() {
    const rows = [];
    const limit = 10_000;
    for (const device of this.devices)
      for (const { aggregate: _, ...of } of (
        await device.survey({ what: 'partitions', from: 0, until: 2 ** 32, limit })
      ).partitions) {
        const page = await device.scanRows({ ...of, limit });
        rows.push(...page.rows.map((row) => ({ ...row, key: { ...of, sort: row.sort } })));
      }
    return rows;
  }

  private reach(device: DeviceService, id: number, clock: HostClock): DeviceService {
    const { random } = this.around;
    const lost = () => new Failure('unreachable', 'connection-lost', 'The call was lost');
    const filtered = new FilteredDevice(device, async (_method, run) => {
      const delayMs = random.unit() * (random.unit() < this.loss ? 700 : 4);
      await new Promise<void>((resolve) => clock.after(delayMs, resolve));
      if (this.deviceDown === id || random.unit() < this.loss) throw lost();
      const answer = await run();
      if (random.unit() < this.loss) throw lost();
      return answer;
    });
    const acceptRow = filtered.acceptRow.bind(filtered);
    filtered.acceptRow = async (write) => {
      const outcome = await acceptRow(write);
      if (write.key.partition === 'conflicts' && !write.deleted)
        this.conflicts.add(decodeSummary({ ...write, ...write.key, bodyLength: 0 }).etag);
      return outcome;
    };
    return filtered;
  }
}
