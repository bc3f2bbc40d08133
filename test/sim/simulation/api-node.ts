/** A simulated API node: the production cluster client and replicator, with its own clock. */

import {
  assert,
  type Clock,
  createMetrics,
  defaultsOf,
  isFailure,
  MemoryDisk,
  noObservers,
  type Random,
  silentLogger,
  type ThreadCalls,
  unlimitedMemory,
  type VirtualClock,
} from '#common';
import type { ClusterMap } from '#membership/cluster-map';
import { Membership } from '#membership/membership';
import { type Cluster, clusterSettings, createCluster, type Referrers, type Tables } from '#quorum';
import {
  createReplicator,
  type Replicator,
  type ReplicatorParts,
  replicatorSettings,
} from '#replicator';
import { HostClock } from './host-clock.ts';
import type { Machine } from './machine.ts';
import type { Caller, Network } from './network.ts';
import { Bodies } from './registers.ts';
import { defaultIntervals, type SimIntervals } from './timing-profiles.ts';
import { anyOf, oneWorker, scaleAtTimes, startThreads, type WorkerCounts } from './workers.ts';

export const salt = Buffer.alloc(16, 7);
const refillEveryMs = 5000;
const moveEveryMs = 10_000;

/** Devices are reachable only through the simulated network. */
function noNodes(): never {
  throw new Error('there are no nodes');
}

/** Every row lists its blobs in its metadata. */
const ofRegisters: Referrers = {
  object: (row, found) => {
    for (const id of Bodies.idsIn(row.meta.toString())) found(id);
  },
};

export interface ApiNodeParts {
  readonly name: string;
  readonly time: VirtualClock;
  readonly random: Random;
  readonly network: Network;
  /** The initial map. Later ones persist across restarts. */
  readonly map: ClusterMap;
  readonly machines: ReadonlyMap<number, Machine>;
  /** The default handles the rows of `Register`. */
  readonly referrers?: Referrers;
  /** How garbage collection finds the references that move between rows. */
  readonly movingReferences?: (
    tables: Tables,
    clock: Clock,
  ) => Pick<ReplicatorParts, 'movingRows' | 'stillNeeded'>;
  readonly paces?: SimIntervals;
  readonly workers?: WorkerCounts;
}

/** One of a process's threads, with its own cluster client. */
export interface ApiWorker {
  /** Undefined if the process has no others. */
  readonly threads: ThreadCalls | undefined;
  readonly cluster: Pick<Cluster, 'tables' | 'blobs'>;
}

interface Life {
  readonly membership: Membership;
  readonly clock: HostClock;
  readonly cluster: Cluster;
  readonly workers: readonly ApiWorker[];
  readonly replicator: Replicator;
  readonly died: Promise<'died'>;
  readonly die: () => void;
  /** The replicator's running pass. */
  turn: Promise<void>;
}

export class ApiNode {
  readonly name: string;
  readonly skew = { us: 0 };
  private readonly parts: ApiNodeParts;
  private readonly paces: SimIntervals;
  /** The replicator's cursors, which survive restarts. */
  private readonly kept = new Map<string, string | number>();
  /** Holds the scratch files of garbage collection. It loses power at every restart. */
  private disk = new MemoryDisk();
  private map: ClusterMap;
  private life: Life;
  /** Set during a ring change, including the final draining of devices. */
  isMoving = false;
  /** Called at each restart. */
  onBegin: () => void = () => undefined;

  constructor(parts: ApiNodeParts) {
    this.parts = parts;
    this.paces = parts.paces ?? defaultIntervals;
    this.name = parts.name;
    this.map = parts.map;
    this.life = this.begin();
  }

  get membership(): Membership {
    return this.life.membership;
  }

  /** The main thread's client. */
  get cluster(): Cluster {
    return this.life.cluster;
  }

  get workers(): readonly ApiWorker[] {
    return this.life.workers;
  }

  get replicator(): Replicator {
    return this.life.replicator;
  }

  /** The current process's clock. */
  get clock(): HostClock {
    return this.life.clock;
  }

  /** Runs a request on a random worker. Returns `died` if the process dies first. */
  async request<T>(run: (cluster: ApiWorker['cluster']) => Promise<T>): Promise<T | 'died'> {
    const { died, workers } = this.life;
    const threads = workers.flatMap((worker) => worker.threads ?? []);
    scaleAtTimes(threads, this.parts.random, (active, main) => {
      main.active = active;
    });
    return await Promise.race([run(anyOf(workers, this.parts.random).cluster), died]);
  }

  /** Pauses the process. */
  async stall(forMs: number): Promise<void> {
    const { clock } = this.life;
    clock.stall();
    await this.parts.time.sleep(forMs);
    clock.wake();
  }

  restart(): void {
    this.life.die();
    this.life = this.begin();
    this.onBegin();
  }

  /** Resolves once the node uses this map or a later one, across restarts. */
  async adopt(map: ClusterMap): Promise<void> {
    while (this.membership.map.epoch < map.epoch)
      await this.orDies((membership) => membership.adopt(map));
  }

  async orDies(run: (membership: Membership) => Promise<void>): Promise<void> {
    await Promise.race([run(this.life.membership), this.life.died]);
  }

  private begin(): Life {
    const {
      time,
      random,
      network,
      machines,
      referrers = ofRegisters,
      movingReferences,
    } = this.parts;
    const clock = new HostClock(time, this.skew);
    const ringEpoch = () => membership.map.epoch;
    const caller: Caller = {
      name: this.name,
      isAlive: () => clock.isAlive,
      deliver: (answer) => clock.run(answer),
      ringEpoch,
    };
    const membership = new Membership({
      map: this.map,
      saveMap: (map) => {
        this.map = map;
      },
      local: new Map([...machines].map(([id, machine]) => [id, network.link(caller, machine)])),
      connect: noNodes,
      clock,
      log: silentLogger,
    });
    const { view: ring, devices } = membership;
    const common = {
      ring,
      devices,
      clock,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
    };
    const settings = defaultsOf(clusterSettings);
    const openCluster = (threads: ThreadCalls) =>
      createCluster({
        ...common,
        salt,
        random,
        coordinator: random.below(2 ** 32),
        blobSlice: () => threads.self,
        threads: threads.count === 1 ? undefined : threads,
        settings,
        metrics: createMetrics(),
      });
    const started = startThreads(this.parts.workers ?? oneWorker, clock, random);
    const workers = started.map((threads) => ({
      threads: threads.count === 1 ? undefined : threads,
      cluster: openCluster(threads),
    }));
    const clusters = workers.map((worker) => worker.cluster);
    const [cluster] = clusters;
    assert(cluster !== undefined, 'a process has a worker');
    const { orphanGraceMs, tombstoneAgeMs, tombstoneSettleMs } = this.paces;
    this.disk = this.disk.crash(random);
    const replicator = createReplicator({
      ...common,
      scratch: { disk: this.disk, path: '/garbage' },
      cursors: {
        load: async (name) => this.kept.get(name),
        save: async (name, text) => {
          if (text === undefined) this.kept.delete(name);
          else this.kept.set(name, text);
        },
      },
      settings: {
        ...defaultsOf(replicatorSettings),
        enabled: false,
        restRatio: 0,
        scrubRestRatio: 0,
        reclaimRestRatio: 0,
        orphanGraceMs,
        orphanKeepMs: orphanGraceMs,
        tombstoneAgeMs,
        tombstoneSettleMs,
      },
      metrics: createMetrics(),
      referrers,
      ...movingReferences?.(cluster.tables, clock),
      hasFragments: true,
      renew: (key, held) => cluster.renew(key, held),
    });
    membership.followedBy([...clusters, replicator]);
    let die: () => void = () => undefined;
    const died = new Promise<'died'>((resolve) => {
      die = () => {
        clock.isAlive = false;
        resolve('died');
      };
    });
    this.keepWhole(clock, replicator);
    return { membership, clock, cluster, workers, replicator, died, die, turn: Promise.resolve() };
  }

  /** Serializes passes, as the replicator's single worker does. */
  async pass(run: (replicator: Replicator) => Promise<void>): Promise<void> {
    const { life } = this;
    const turn = life.turn.then(() => run(life.replicator));
    life.turn = turn.catch(() => undefined);
    await turn;
  }

  /** Runs the replicator's passes at the intervals of a small cloud. */
  private keepWhole(clock: HostClock, replicator: Replicator): void {
    const { random } = this.parts;
    const { repairEveryMs, reclaimEveryMs } = this.paces;
    const every = async (restMs: () => number, run: () => Promise<void>) => {
      for (;;) {
        await clock.sleep(restMs());
        try {
          await run();
        } catch (error) {
          if (!isFailure(error)) throw error;
        }
      }
    };
    const usual = (ms: number) => ms * (0.5 + random.unit());
    // Like the real worker, repair runs more often during a refill or a move.
    const untilRepair = () => {
      const { refilling, moves } = replicator.status();
      if (refilling.length > 0) return refillEveryMs;
      return moves.partitions > 0 || this.isMoving ? moveEveryMs : usual(repairEveryMs);
    };
    const endless = [
      every(untilRepair, () =>
        this.pass((one) => {
          const duty = random.below(4);
          if (duty === 0) return one.runOnce();
          return duty === 1 ? one.rebuildOnce() : one.repairOnce();
        }),
      ),
      every(
        () => usual(reclaimEveryMs),
        () => this.pass((one) => one.reclaimOnce()),
      ),
    ];
    for (const one of endless) one.catch((error: unknown) => this.parts.network.fail(error));
  }
}
