/** An API node with its block gateway: production code of the volume service and the NBD server, on a disk that outlives it. */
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
  type Random,
  silentLogger,
  type VirtualClock,
} from '#common';
import type { ApiNode } from '../simulation/api-node.ts';
import { SlowDisk } from '../simulation/slow-disk.ts';
import { checkingCheckpoints } from './checkpoint-check.ts';
import { diskOf } from './process-disk.ts';
import { MemoryNet, type Party } from './wire.ts';

const socketPath = '/run/nbd.sock';
const againMs = 1000;
/** Then another controller carries on what one was doing. */
const operationLeaseMs = 10_000;

export interface GatewayParts {
  readonly front: ApiNode;
  readonly time: VirtualClock;
  readonly random: Random;
  readonly settings: BlockGatewaySettings;
  readonly fail: (error: unknown) => void;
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
  /** How often its machine lost its power: what it had not synced was lost then. */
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

  /** After so long it takes a `replicated` volume from a gateway that has not closed it, without what was not flushed there. */
  get takeOverMs(): number {
    const { idleCloseMs, leaseMs } = this.parts.settings;
    return idleCloseMs + leaseMs;
  }

  /** Undefined while it is down or starting. */
  get volumes(): VolumesOfGateway | undefined {
    return this.life?.volumes;
  }

  connect(client: Party, path = socketPath): Socket | undefined {
    return this.life?.volumes && this.life.net.accept(path, client);
  }

  /** Serves as soon as it can; whoever starts it tries again when it ends at once. */
  async start(): Promise<void> {
    while (this.volumes === undefined) {
      if (this.life === undefined) await this.begin();
      else return;
      if (this.volumes === undefined) await this.parts.time.sleep(againMs);
    }
  }

  private async begin(): Promise<void> {
    const { time, random, settings, fail } = this.parts;
    const { clock, cluster } = this.front;
    const net = new MemoryNet({ time, random }, clock);
    const life: Life = { net, volumes: undefined };
    this.life = life;
    const shared = { settings, clock, random, log: silentLogger };
    const disk = diskOf(clock, new SlowDisk(time, this.disk), { time, random });
    try {
      const volumes = await this.front.ask((cluster) =>
        createVolumes({
          memory: this.memory,
          ...shared,
          disk,
          ...(this.parts.cluster && { cluster: this.parts.cluster }),
          folder: '/gateway',
          metrics: createMetrics(),
          tables: cluster.tables,
          blobs: checkingCheckpoints(cluster.blobs, fail),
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

  /** The process is killed; what it had handed to the system is there. */
  kill(): void {
    this.end();
    this.memory = this.memory.survivors();
  }

  /** With its machine: of what was not synced anything may be lost. */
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

  /** The disk of its write log takes no writes for so long, or until the machine starts again. */
  async breakLog(forMs: number): Promise<void> {
    const { faults } = this.disk;
    faults.before = (operation) => {
      if (operation === 'write') throw new Failure('busy', 'device-full', 'The disk is full');
    };
    await this.parts.time.sleep(forMs);
    delete faults.before;
  }

  /** It stands still for so long, and does not know. */
  async stall(forMs: number): Promise<void> {
    const lease = this.parts.time.after(operationLeaseMs, () => {
      this.lease.resolve('lost');
      this.lease = Promise.withResolvers();
    });
    await this.front.stall(forMs);
    lease.cancel();
  }

  /** Resolves when others may carry on what it has under way. */
  lostLease(): Promise<'lost'> {
    return this.lease.promise;
  }

  /** Undefined when it died meanwhile, or is down. */
  async ask<T>(run: (volumes: VolumesOfGateway) => Promise<T>): Promise<T | undefined> {
    const { volumes } = this;
    if (volumes === undefined) return undefined;
    const answer = await this.front.ask(() => run(volumes));
    return answer === 'died' ? undefined : answer;
  }
}
