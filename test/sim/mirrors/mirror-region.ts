/** One region's volume API over a real gateway, with fault injection between regions. */
import { expect } from 'vitest';
import { mirrorCalls, type VolumesOfGateway, volumeExports } from '#block-gateway';
import type { MirrorLink, VolumeEngine } from '#cloud/volume';
import { Failure } from '#common';
import { invoke, remoteCalls } from '#replicator/regions/link/remote-calls';
import { MemoryStore } from '../../../block-gateway/testing/memory-store.ts';
import { testKeys } from '../../../block-gateway/testing/volumes-fixture.ts';
import {
  newVolumeTestStorage,
  type ServiceResponse,
  type VolumeCloud,
} from '../../../cloud/volume/testing/cloud.ts';
import { gatewayOver } from '../gateway-cloud.ts';
import type { Scheduler } from '../volume-service/scheduler.ts';
import { startSimulatedCloud } from '../volume-service/simulated-cloud.ts';

const pollMs = 50;
const reachMsMax = 20_000;

export class MirrorNetwork {
  readonly scheduler: Scheduler;
  readonly regions = new Map<string, MirrorRegion>();
  isCut = false;
  /** Data bytes of all batches. */
  sentBytes = 0;
  /** Consulted before each call is delivered, and again before its reply is. */
  loses: (method: string) => boolean = () => false;

  constructor(scheduler: Scheduler) {
    this.scheduler = scheduler;
  }

  /** Polls `read` on virtual time until `holds` accepts it, and returns its last result. */
  async reach<T>(read: () => Promise<T> | T, holds: (value: T) => boolean): Promise<T> {
    for (let waitedMs = 0; ; waitedMs += pollMs) {
      const value = await read();
      if (holds(value) || waitedMs >= reachMsMax) return value;
      await this.scheduler.clock.sleep(pollMs);
    }
  }
}

export class MirrorRegion {
  readonly name: string;
  readonly store: MemoryStore;
  readonly volumes: VolumesOfGateway;
  readonly remains = newVolumeTestStorage();
  private readonly gateway: VolumeEngine;
  private readonly network: MirrorNetwork;
  private running: VolumeCloud | undefined;

  private constructor(
    name: string,
    network: MirrorNetwork,
    storage: { store: MemoryStore; volumes: VolumesOfGateway; gateway: VolumeEngine },
  ) {
    this.name = name;
    this.network = network;
    this.store = storage.store;
    this.volumes = storage.volumes;
    this.gateway = storage.gateway;
  }

  static async start(name: string, network: MirrorNetwork): Promise<MirrorRegion> {
    const store = new MemoryStore();
    const region = new MirrorRegion(name, network, {
      store,
      ...(await gatewayOver(store, testKeys, network.scheduler)),
    });
    await region.restart();
    network.regions.set(name, region);
    return region;
  }

  get cloud(): VolumeCloud {
    if (this.running === undefined) throw unreachable();
    return this.running;
  }

  async restart(): Promise<void> {
    await this.stop();
    const { scheduler } = this.network;
    const life = { gateway: this.gateway, remains: this.remains, regions: this.link() };
    this.running = await startSimulatedCloud(scheduler, {
      ...life,
      settings: { mirrorIntervalMs: 100 },
    });
    await this.running.mirrors();
  }

  call(method: string, path: string, body?: object): Promise<ServiceResponse> {
    return this.cloud.call('admin', method, path, body, '3.70');
  }

  async ok(method: string, path: string, body?: object): Promise<ServiceResponse['body']> {
    const answer = await this.call(method, path, body);
    expect(answer.status, answer.text).toBeLessThan(300);
    await this.cloud.settled();
    return answer.body;
  }

  /** Its `status` and `replication_status`. */
  async stateOf(id: string): Promise<string> {
    const { volume } = (await this.call('GET', `/volumes/${id}`)).body;
    return volume === undefined ? 'missing' : `${volume.status} ${volume.replication_status}`;
  }

  async write(id: string, offset: number, data: Buffer): Promise<void> {
    const { volume, release } = await this.volumes.open(id);
    await volume.write(offset, data, 0, data.length).finally(release);
  }

  /** Connects by volume ID, as on the operator's socket, until the gateway disconnects it. */
  async connect(id: string): Promise<{ readonly readOnly: boolean; isCut: boolean }> {
    const cut = () => {
      connection.isCut = true;
      release();
    };
    const options = { client: { local: true, tls: false }, contexts: [], cut };
    const { readOnly, release } = await volumeExports(this.volumes).attach(id, options);
    const connection = { readOnly, isCut: false };
    return connection;
  }

  /** The first 32-bit integer of the sector at each offset. */
  async read(id: string, offsets: readonly number[], snapshot?: string): Promise<number[]> {
    const { volume, release } = await this.volumes.openReadOnly(
      id,
      snapshot === undefined ? undefined : { snapshot },
    );
    const word = async (offset: number) => {
      const sector = Buffer.alloc(512);
      await volume.read(offset, 512, sector, 0);
      return sector.readUInt32LE();
    };
    return Promise.all(offsets.map(word)).finally(release);
  }

  async syncedUntilUs(): Promise<number> {
    return Math.min(...(await (await this.cloud.mirrors()).lag()).map((lag) => lag.syncedUntilUs));
  }

  async synced(): Promise<void> {
    const nowUs = this.network.scheduler.clock.nowUs();
    const syncedUs = await this.network.reach(
      () => this.syncedUntilUs(),
      (atUs) => atUs > nowUs,
    );
    expect(syncedUs).toBeGreaterThan(nowUs);
  }

  async reaches(id: string, ...states: string[]): Promise<void> {
    const state = await this.network.reach(
      () => this.stateOf(id),
      (now) => states.includes(now),
    );
    expect(states).toContain(state);
  }

  async stop(): Promise<void> {
    const { running } = this;
    this.running = undefined;
    await running?.close();
  }

  async remove(): Promise<void> {
    await this.stop();
    await this.volumes.close();
    await this.network.scheduler.paused(() => this.remains.database.remove());
  }

  private link(): MirrorLink {
    const { network, volumes, name: self } = this;
    const cross = (method: string) => {
      if (network.isCut || network.loses(method)) throw unreachable();
    };
    return {
      engine: {
        ...mirrorCalls(volumes),
        listAttachments: (id) => volumes.listAttachments(id),
        reconnect: (id) => volumes.reconnect(id),
      },
      isJoined: () => true,
      view: async () => ({
        self,
        peers: [...network.regions.keys()]
          .filter((name) => name !== self)
          .map((name) => ({ name, isReachable: !network.isCut })),
      }),
      peer: (name) =>
        remoteCalls('mirrors', async (call) => {
          cross(call.method);
          if (call.method === 'write')
            network.sentBytes += (call.args[0] as { data: Buffer }).data.length;
          const result = await invoke(
            (await network.regions.get(name)?.cloud.mirrors())?.peer(self),
            call,
          );
          cross(call.method);
          return result;
        }),
    };
  }
}

const unreachable = () => new Failure('unreachable', 'region-unreachable', 'The link is cut');
