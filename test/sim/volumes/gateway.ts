/** A simulated API node with the production volume service and NBD server. */
import type { Socket } from 'node:net';
import { zstdCompressSync } from 'node:zlib';
import {
  type BlockGatewaySettings,
  type ClusterTraits,
  createNbdServer,
  createVolumes,
  type NbdServer,
  type VolumesOfGateway,
  volumeExports,
} from '#block-gateway';
import {
  createMetrics,
  Failure,
  isFailure,
  MemoryDisk,
  MemoryKept,
  noObservers,
  type Random,
  silentLogger,
  unlimitedMemory,
  type VirtualClock,
} from '#common';
import type { ApiNode } from '../simulation/api-node.ts';
import { SlowDisk } from '../simulation/slow-disk.ts';
import { checkingCheckpoints } from './checkpoint-check.ts';
import type { DeletionWatch } from './deletion-watch.ts';
import { diskOf } from './process-disk.ts';
import { MemoryNet, type SimProcess } from './wire.ts';

const socketPath = '/run/nbd.sock';
const retryMs = 1000;
/** After this time, another controller takes over a paused one's operations. */
const operationLeaseMs = 10_000;

export interface GatewayParts {
  readonly front: ApiNode;
  readonly time: VirtualClock;
  readonly random: Random;
  readonly settings: BlockGatewaySettings;
  readonly fail: (error: unknown) => void;
  readonly deletions: DeletionWatch;
  readonly cluster?: ClusterTraits;
  readonly onStart?: (started: Started) => void;
}

export interface Started {
  readonly volumes: VolumesOfGateway;
  readonly server: NbdServer;
  readonly net: MemoryNet;
}

interface Life {
  readonly net: MemoryNet;
  volumes: VolumesOfGateway | undefined;
}

export class Gateway {
  readonly name: string;
  readonly front: ApiNode;
  powerLosses = 0;
  private readonly parts: GatewayParts;
  private disk = new MemoryDisk();
  private memory = new MemoryKept();
  private life: Life | undefined;
  private lease = Promise.withResolvers<'lost'>();

  constructor(parts: GatewayParts) {
    this.parts = parts;
    this.front = parts.front;
    this.name = parts.front.name;
  }

  /** After this time it takes over a `replicated` volume, losing the unflushed writes. */
  get takeOverMs(): number {
    const { idleCloseMs, leaseMs } = this.parts.settings;
    return idleCloseMs + leaseMs;
  }

  get offersMultiConn(): boolean {
    return this.parts.settings.nbdMultiConn;
  }

  /** Undefined while it is down or starting. */
  get volumes(): VolumesOfGateway | undefined {
    return this.life?.volumes;
  }

  connect(client: SimProcess, path = socketPath): Socket | undefined {
    return this.life?.volumes && this.life.net.accept(path, client);
  }

  /** Retries until the process has started, as a supervisor would. */
  async start(): Promise<void> {
    while (this.volumes === undefined) {
      if (this.life === undefined) await this.begin();
      else return;
      if (this.volumes === undefined) await this.parts.time.sleep(retryMs);
    }
  }

  private async begin(): Promise<void> {
    const { time, random, settings, fail } = this.parts;
    const { clock, cluster } = this.front;
    const net = new MemoryNet({ time, random }, clock);
    const life: Life = { net, volumes: undefined };
    this.life = life;
    const shared = {
      settings,
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
    };
    const disk = diskOf(clock, new SlowDisk(time, this.disk), { time, random });
    try {
      const volumes = await this.front.request((cluster) =>
        createVolumes({
          memory: this.memory,
          ...shared,
          disk,
          ...(this.parts.cluster && { cluster: this.parts.cluster }),
          folder: '/gateway',
          metrics: createMetrics(),
          ...this.parts.deletions.over({
            tables: cluster.tables,
            blobs: checkingCheckpoints(cluster.blobs, fail),
          }),
          gateway: `cloud/${this.name}`,
          secret: Buffer.alloc(32, 5),
          compress: async (line) => zstdCompressSync(line),
        }),
      );
      if (volumes === 'died' || cluster !== this.front.cluster) return;
      const exports = volumeExports(volumes, { trustsLocalGuests: () => true });
      const server = createNbdServer({ ...shared, net, exports });
      this.parts.onStart?.({ volumes, server, net });
      await server.listen({ path: socketPath });
      life.volumes = volumes;
      volumes.closeLeft().catch(fail);
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') fail(error);
      this.end();
    }
  }

  /** Kills the process. Its page cache and shared memory survive. */
  kill(): void {
    this.end();
    this.memory = this.memory.survivors();
  }

  /** Any unsynced write may be lost. */
  powerOff(): void {
    this.powerLosses += 1;
    this.end();
    this.disk = this.disk.crash(this.parts.random);
    this.memory = new MemoryKept();
  }

  private end(): void {
    const { life } = this;
    this.life = undefined;
    this.front.restart();
    life?.net.hangUp();
  }

  /** Fails writes to the gateway's own disk for `forMs`, or until the next power loss. */
  async breakLog(forMs: number): Promise<void> {
    const { faults } = this.disk;
    faults.before = (operation) => {
      if (operation === 'write') throw new Failure('busy', 'device-full', 'The disk is full');
    };
    await this.parts.time.sleep(forMs);
    delete faults.before;
  }

  /** Pauses the process. */
  async stall(forMs: number): Promise<void> {
    const lease = this.parts.time.after(operationLeaseMs, () => {
      this.lease.resolve('lost');
      this.lease = Promise.withResolvers();
    });
    await this.front.stall(forMs);
    lease.cancel();
  }

  /** Resolves when other controllers may take over its operations. */
  lostLease(): Promise<'lost'> {
    return this.lease.promise;
  }

  /** Undefined if the process is down, or dies during the call. */
  async ask<T>(run: (volumes: VolumesOfGateway) => Promise<T>): Promise<T | undefined> {
    const { volumes } = this;
    if (volumes === undefined) return undefined;
    const answer = await this.front.request(() => run(volumes));
    return answer === 'died' ? undefined : answer;
  }
}
