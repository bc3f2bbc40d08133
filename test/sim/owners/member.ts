/** A member with one device in memory, and the calls between members. */
import {
  createMetrics,
  defaultsOf,
  type Failure,
  type Random,
  silentLogger,
  unlimitedMemory,
  type VirtualClock,
} from '#common';
import { type Cluster, clusterSettings, type Placement } from '#quorum';
import type { MemoryDevice } from '#storage-node';
import type { DeviceService, RowAttempt } from '#wire';
import { FilteredDevice } from '../../../quorum/testing/filtered-device.ts';
import { HostClock } from '../simulation/host-clock.ts';
import { type Release, workingTree } from './release.ts';

export interface Mesh {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly members: Member[];
  /** The newest ring. Members refuse callers whose ring is older than `leastEpoch`. */
  ring: { readonly epoch: number; readonly placement: Placement };
  leastEpoch: number;
  /** The share of the calls to owners, and to devices, whose request or reply is lost. */
  readonly loss: { readonly hops: number; readonly devices: number };
  /** Called before a member sends a message, and may kill that member. */
  onSend(from: Member, what: string): void;
}

interface Life {
  readonly clock: HostClock;
  readonly cluster: Cluster;
  readonly devices: ReadonlyMap<number, DeviceService>;
  readonly died: PromiseWithResolvers<'died'>;
  ringEpoch: number;
}

const salt = Buffer.alloc(16, 7);
/** The real ratios, on the scale of a round. */
const settings = { ...defaultsOf(clusterSettings), rowTimeoutMs: 500, stragglerWaitMs: 100 };

export class Member {
  readonly id: number;
  readonly release: Release;
  life: Life;
  /** The members that this one does not take for owners, so that rows have several. */
  readonly distrusted = new Set<number>();
  private readonly mesh: Mesh;
  private readonly device: MemoryDevice;
  private readonly skew: { us: number };
  private diedMs = Number.NEGATIVE_INFINITY;

  constructor(mesh: Mesh, id: number, release: Release) {
    this.mesh = mesh;
    this.id = id;
    this.release = release;
    this.device = release.createMemoryDevice();
    this.skew = { us: mesh.random.below(2) * (mesh.random.below(60_000) - 30_000) };
    this.life = this.begin();
  }

  get isAlive(): boolean {
    return this.life.clock.isAlive;
  }

  kill(): void {
    this.life.clock.isAlive = false;
    this.life.died.resolve('died');
    this.diedMs = this.mesh.time.monotonicMs();
    if (this.release === workingTree) this.device.restart();
  }

  start(): void {
    this.life = this.begin();
  }

  /** Resolves when no operation of an earlier ring runs here. */
  async follow(): Promise<void> {
    const { life } = this;
    const { epoch, placement } = this.mesh.ring;
    await Promise.race([life.cluster.follow(placement, life.devices), life.died.promise]);
    life.ringEpoch = epoch;
  }

  private begin(): Life {
    const { time, random, ring } = this.mesh;
    const clock = new HostClock(time, this.skew);
    const ids = [0, 1, 2, 3];
    const devices = new Map(ids.map((id) => [id, this.link(id, () => life)]));
    const cluster = this.release.createCluster({
      ...{ ring: ring.placement, devices, salt, clock, random, settings },
      ...{
        coordinator: random.below(2 ** 31),
        log: silentLogger,
        memoryBudget: unlimitedMemory,
        metrics: createMetrics(),
      },
    });
    const died = Promise.withResolvers<'died'>();
    const life: Life = { clock, cluster, devices, died, ringEpoch: ring.epoch };
    return life;
  }

  private link(id: number, own: () => Life): DeviceService {
    const { mesh } = this;
    const peer = () => mesh.members[id] ?? this;
    const device = new Proxy({} as DeviceService, {
      get: (_, name) => Reflect.get(peer().device, name).bind(peer().device),
    });
    const loss = id === this.id ? 0 : mesh.loss.devices;
    const service = new FilteredDevice(device, (what, run) =>
      this.call({ from: own(), to: peer(), what, loss }, run),
    );
    if (id === this.id) return service;
    const writeRow = (attempt: RowAttempt) =>
      this.call({ from: own(), to: peer(), what: 'writeRow', loss: mesh.loss.hops }, () =>
        peer().life.cluster.rowOwner.writeRow(attempt),
      );
    const contact = () => ({
      isResponsive: peer().isAlive,
      sinceUs: own().clock.nowUs() - 1000 * (mesh.time.monotonicMs() - peer().diedMs),
      roundTripMs: 1,
    });
    const isOwner = () => peer().release === workingTree && !this.distrusted.has(id);
    return Object.defineProperties(service, {
      contact: { get: contact },
      rowOwner: { get: () => (isOwner() ? { writeRow } : undefined) },
    });
  }

  private call<T>(
    message: { from: Life; to: Member; what: string; loss: number },
    run: () => Promise<T>,
  ): Promise<T> {
    const { mesh } = this;
    const { time, random } = mesh;
    const { from, to, what, loss } = message;
    const { life } = to;
    const { ringEpoch } = from;
    if (from.clock.isAlive) mesh.onSend(this, `${what} ${to.id}`);
    // One message in twenty is slow, which reorders them.
    const delayMs = () => random.unit() * (random.below(20) === 0 ? 30 : 2);
    return new Promise((resolve, reject) => {
      if (!from.clock.isAlive) return;
      const fail = ({ kind, code, message }: Pick<Failure, 'kind' | 'code' | 'message'>) =>
        from.clock.after(delayMs(), () => reject(new this.release.Failure(kind, code, message)));
      const lose = () => fail({ kind: 'unreachable', code: 'connection-lost', message: 'Lost' });
      const arrive = () => {
        if (ringEpoch < mesh.leastEpoch) return void lose();
        run().then(
          (value) => {
            if (random.unit() < loss) lose();
            else life.clock.run(() => from.clock.after(delayMs(), () => resolve(value)));
          },
          (error: unknown) => (error instanceof to.release.Failure ? fail(error) : reject(error)),
        );
      };
      void life.died.promise.then(lose);
      const isLost = random.unit() < loss;
      if (isLost) lose();
      // A request that its sender has given up may still arrive, and much later.
      if (!isLost || random.below(2) === 0)
        time.after(delayMs() + (isLost ? random.unit() * 100 : 0), () => life.clock.run(arrive));
    });
  }
}
