/**
 * One simulated region: three devices in memory, and one or two members that run the real cluster
 * client, object service and follower.
 */
import { type Cluster, clusterSettings, createCluster, fixedPlacement } from '#cluster';
import {
  createMetrics,
  defaultsOf,
  Failure,
  type Logger,
  type Random,
  type VirtualClock,
} from '#common';
import {
  type AsyncBuckets,
  createObjectService,
  type ObjectService,
  objectSettings,
  type RegionLink,
} from '#objects';
import { createMemoryDevice } from '#storage-node';
import { type DeviceService, sameVersion } from '#wire';
import { copyOf, newestOf } from '../../../cluster/rows/row-key.ts';
import { FilteredDevice } from '../../../cluster/testing/filtered-device.ts';
import { decodeSummary } from '../../../objects/rows/object-row.ts';
import { HostClock } from '../simulation/host-clock.ts';

export interface Member {
  readonly clock: HostClock;
  readonly cluster: Cluster;
  readonly objects: ObjectService;
  readonly buckets: AsyncBuckets;
}

export interface Surroundings {
  readonly time: VirtualClock;
  readonly random: Random;
  logOf(region: string): Logger;
  linkOf(region: Region, clock: HostClock): RegionLink;
}

const settings = {
  ...defaultsOf(objectSettings),
  inlineBytesMax: 100,
  blobDeleteDelayMs: 5_000,
  partBytesMin: 1,
};

export class Region {
  readonly name: string;
  readonly id: string;
  readonly skew = { us: 0 };
  /** The greatest skew that its clock has had. */
  skewUsMax = Number.NEGATIVE_INFINITY;
  readonly devices = [0, 1, 2].map(() => createMemoryDevice());
  readonly members: Member[] = [];
  /** The ETags of all versions that it has stored as losers of conflicts. */
  readonly conflicts = new Set<string>();
  /** One member, which is the sole coordinator, or two. */
  readonly size: number;
  sender = 0;
  deviceDown: number | undefined;
  /** The probability that a device call or its response is lost. */
  loss = 0;
  private readonly around: Surroundings;
  private starts = 0;

  constructor(name: string, around: Surroundings) {
    this.name = name;
    this.id = `id-${name}`;
    this.around = around;
    this.size = 1 + around.random.below(2);
    for (const device of this.devices) {
      const accept = device.acceptRow.bind(device);
      device.acceptRow = (write) => {
        if (write.key.partition === 'conflicts' && !write.deleted)
          this.conflicts.add(decodeSummary({ ...write, ...write.key, bodyLength: 0 }).etag);
        return accept(write);
      };
    }
  }

  member(index = this.around.random.below(this.size)): Member {
    const member = this.members[index];
    if (member === undefined) throw new RangeError(`${this.name} has no member ${index}`);
    return member;
  }

  setSkew(us: number): void {
    this.skew.us = us;
    this.skewUsMax = Math.max(this.skewUsMax, us);
  }

  /** Kills the member, if it runs, and starts it. */
  async restart(index: number): Promise<void> {
    const { time, random } = this.around;
    const old = this.members[index];
    if (old !== undefined) old.clock.isAlive = false;
    const clock = new HostClock(time, this.skew);
    const salt = Buffer.from(this.name.padEnd(32));
    const common = { clock, random, log: this.around.logOf(this.name) };
    const cluster = createCluster({
      ...common,
      salt,
      ring: fixedPlacement([0, 1, 2]),
      devices: new Map(this.devices.map((device, id) => [id, this.reach(device, id, clock)])),
      coordinator: ++this.starts,
      settings: defaultsOf(clusterSettings),
      metrics: createMetrics(),
    });
    const feed = { open: cluster.openFeed, pollMs: 400 };
    const objects = createObjectService({
      ...common,
      ...cluster,
      settings,
      feed,
      secret: salt,
      soleCoordinator: this.size === 1,
      mapLifeMs: 5_000,
    });
    const buckets = await objects.joinRegions({
      link: this.around.linkOf(this, clock),
      pieceBytes: 1_000,
      pollMs: 2_000,
    });
    this.members[index] = { clock, cluster, objects, buckets };
    this.update();
  }

  update(): void {
    for (const [index, { buckets }] of this.members.entries())
      void buckets.update(index === this.sender);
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
    return new FilteredDevice(device, async (_method, run) => {
      const delayMs = random.unit() * (random.unit() < this.loss ? 700 : 4);
      await new Promise<void>((resolve) => clock.after(delayMs, resolve));
      if (this.deviceDown === id || random.unit() < this.loss) throw lost();
      const answer = await run();
      if (random.unit() < this.loss) throw lost();
      return answer;
    });
  }
}
