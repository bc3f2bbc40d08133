/** A region whose members run the real link. Its storage and the replicated data are models. */

import { assert, Failure, isFailure, type Logger, noObservers, silentLogger } from '#common';
import { ownRelease } from '#membership/version';
import type { Rows } from '#quorum';
import { ControlRecords } from '#quorum/control-records';
import { type LinkEndpoint, openLinkEndpoint } from '#replicator/regions/link-endpoint';
import type { IdentityControl, Regions } from '#replicator/regions/region-interfaces';
import { RegionRecord, RegionStore } from '#replicator/regions/region-store';
import { MemoryStore } from '../../../../block-gateway/testing/memory-store.ts';
import type { SimulationRun } from '../../failover/scene.ts';
import { HostClock } from '../../simulation/host-clock.ts';
import type { NetworkHost, RegionNetwork } from './network.ts';
import { ReplicatedWrites } from './replicated-writes.ts';

export interface LinkEnvironment {
  readonly scene: SimulationRun;
  readonly network: RegionNetwork;
}

/** The disks of all members at one instant. */
export interface RegionSnapshot {
  readonly atMs: number;
  readonly rows: MemoryStore['rows'];
  readonly writes: ReplicatedWrites;
}

interface WriteCalls {
  /** Returns whether earlier writes had been missing. */
  receive(sinceUs: number, untilUs: number): Promise<boolean>;
}

const secret = Buffer.alloc(32, 1);
const port = 8096;

export class SimRegion {
  readonly name: string;
  readonly world: LinkEnvironment;
  readonly storage = new MemoryStore();
  readonly tables: Rows = this.storage.tables;
  writes = new ReplicatedWrites();
  /** The last rollback, until every member of every region has had time to notice it. */
  rolledBackAtMs: number | undefined;
  /** The epoch at the end of the last episode. */
  settledEpoch = '';
  readonly skew: { us: number };
  readonly members: RegionMember[] = [];
  /** The last crash, restart or loss of quorum. A takeover is timed from here. */
  disturbedAtMs = 0;
  /** The last moment at which a controller claimed the sender's lease. */
  claimedAtMs = Number.NEGATIVE_INFINITY;

  constructor(name: string, world: LinkEnvironment) {
    this.name = name;
    this.world = world;
    this.skew = { us: world.scene.pick([0, 0.3, -2, 600, -86_400]) * 1e6 };
  }

  get running(): RunningMember[] {
    return this.members.filter((one): one is RunningMember => one.clock.isAlive && !!one.link);
  }

  /** Generating a key takes real time, so this must finish before virtual time starts. */
  async createRecord(): Promise<void> {
    const { clock, random } = this.world.scene;
    const { tables, skew } = this;
    await RegionStore.open({ tables, secret, clock: new HostClock(clock, skew), random });
  }

  async storedRecord(): Promise<RegionRecord> {
    const record = await new ControlRecords(this.tables, 'region', RegionRecord).find('self');
    assert(record !== undefined, 'the record was created');
    return record;
  }

  snapshot(): RegionSnapshot {
    const atMs = this.world.scene.clock.monotonicMs();
    return { atMs, rows: new Map(this.storage.rows), writes: this.writes.copy() };
  }

  /** Stops all members, and replaces their disks. */
  rollBack({ rows, writes }: RegionSnapshot): void {
    for (const member of this.members) member.crash();
    this.storage.rows = new Map(rows);
    this.writes = writes.copy();
    this.rolledBackAtMs = this.world.scene.clock.monotonicMs();
  }

  start(index: number): Promise<void> {
    const member = new RegionMember(this, `${this.name}-${index}`);
    this.members[index] = member;
    return member.open();
  }
}

export type RunningMember = RegionMember & { readonly link: LinkEndpoint };

/** One process, from its start to its crash. */
export class RegionMember implements NetworkHost {
  readonly region: string;
  readonly address: string;
  readonly clock: HostClock;
  link: LinkEndpoint | undefined;
  hasQuorum = true;
  lagSource: 'working' | 'failing' | 'slow' = 'working';
  private readonly owner: SimRegion;
  private readonly host: string;

  constructor(owner: SimRegion, host: string) {
    this.owner = owner;
    this.host = host;
    this.region = owner.name;
    this.address = `${host}:${port}`;
    this.clock = new HostClock(owner.world.scene.clock, owner.skew);
  }

  crash(): void {
    this.clock.isAlive = false;
  }

  async open(): Promise<void> {
    const { scene, network } = this.owner.world;
    const { clock, address, host } = this;
    const open = async () => {
      this.link = await openLinkEndpoint({
        release: ownRelease,
        tables: this.tables(),
        secret,
        clock,
        random: scene.random,
        log: this.log(),
        observers: noObservers,
        transport: network.transportOf(this),
        member: address,
        listenAddress: { host, port },
        advertisedAddress: address,
        endpoints: { api: `https://${host}`, dashboard: '' },
        identity: this.identity(),
        controlPlane: {
          compareIdentity: async () => [],
          compareVolumes: async () => [],
          answer: async () => undefined,
          identityLag: async () => [],
          volumeLag: async () => [],
        },
        roles: [async (regions) => this.replicateWrites(regions)],
      });
    };
    while ((await scene.attempt(open)) !== undefined) await clock.sleep(2_000);
  }

  /** Like the real senders, it never resends what a peer has confirmed. Only a comparison does. */
  private replicateWrites(regions: Regions): void {
    const { scene } = this.owner.world;
    const { writes } = this.owner;
    const confirmedUs = (id: string) => writes.confirmedUs.get(`${regions.self.id} ${id}`) ?? 0;
    regions.offer<WriteCalls>('writes', (from) => ({
      receive: async (sinceUs, untilUs) => writes.receive(from.name, sinceUs, untilUs),
    }));
    regions.addComparison('bucket', async ({ region, name = 'writes' }) => {
      if (name !== 'writes') return [];
      await this.clock.sleep(scene.random.below(3_000));
      if (this.lagSource === 'failing') return [{ name, differences: 0, error: 'it is down' }];
      const hadGap = await regions.of<WriteCalls>(region, 'writes').receive(0, this.clock.nowUs());
      return [{ name, differences: Number(hadGap) }];
    });
    regions.addLag(async () => {
      if (this.lagSource === 'failing') throw new Error('the source is down');
      if (this.lagSource === 'slow') await this.clock.sleep(5_000);
      return regions.list().map(({ name, id }) => {
        const syncedUntilUs = confirmedUs(id);
        return { region: name, kind: 'bucket', name: 'writes', syncedUntilUs };
      });
    });
    const send = () => {
      this.clock.after(2_000, send);
      const untilUs = this.clock.nowUs();
      for (const { name, id } of regions.isSender() ? regions.list() : [])
        void scene.attempt(async () => {
          const key = `${regions.self.id} ${id}`;
          await regions.of<WriteCalls>(name, 'writes').receive(confirmedUs(id), untilUs);
          writes.confirmedUs.set(key, Math.max(untilUs, writes.confirmedUs.get(key) ?? 0));
        });
    };
    send();
  }

  /** Quorum is checked before and after a request, so a failed write may have taken effect. */
  private tables(): Rows {
    const { tables, world } = this.owner;
    const travel = async () => {
      await this.clock.sleep(1 + 100 * world.scene.random.unit() ** 8);
      if (!this.hasQuorum) throw new Failure('unreachable', 'no-quorum', 'There is no quorum');
    };
    const request = async <T>(run: () => Promise<T>) => {
      await travel();
      const result = await run();
      await travel();
      return result;
    };
    return Object.assign(Object.create(tables), {
      get: (...args) => request(() => tables.get(...args)),
      update: (...args) => request(() => tables.update(...args)),
    } satisfies Pick<Rows, 'get' | 'update'>);
  }

  private identity(): IdentityControl {
    const work = () => this.clock.sleep(this.owner.world.scene.random.below(1_000));
    return {
      beginJoin: () => work().then(() => Buffer.alloc(0)),
      completeJoin: work,
      endJoin: async () => {},
      isFollowing: async () => true,
      admit: () => work().then(() => []),
      handOver: async (region) => this.link?.controlPlaneCalls.moveHome(region),
    };
  }

  /** Background work may fail only in the ways that faults cause. */
  private log(): Logger {
    const { scene } = this.owner.world;
    const write = (fields: string | { err?: unknown; region?: string }, message = fields) => {
      const { err, region = '' } = typeof fields === 'string' ? {} : fields;
      const isExpected = err === undefined || (isFailure(err) && err.kind !== 'bug');
      scene.check(isExpected, `${this.host} failed with ${err}`);
      scene.note(`${this.host}: ${message} ${region}`);
    };
    return Object.assign(Object.create(silentLogger), { error: write, warn: write, info: write });
  }
}
