/** One region's volume API over a real gateway, with fault injection between regions. */
import * as fs from 'node:fs';
import { expect } from 'vitest';
import { mirrorCalls, type VolumesOfGateway, volumeExports } from '#block-gateway';
import { Failure } from '#common';
import type { MirrorLink, VolumeEngine, VolumeMirrors } from '#core/volume';
import { invoke, remoteCalls } from '#replicator/regions/link/remote-calls';
import { mirrorRecords } from '#server/control-plane/recovery/mirror-records';
import { MemoryStore } from '../../../block-gateway/testing/memory-store.ts';
import { testKeys } from '../../../block-gateway/testing/volumes-fixture.ts';
import {
  newVolumeTestStorage,
  type ServiceResponse,
  type VolumeCloud,
} from '../../../core/volume/testing/cloud.ts';
import { gatewayOver } from '../gateway-cloud.ts';
import type { Scheduler } from '../volume-service/scheduler.ts';
import { startSimulatedCloud } from '../volume-service/simulated-cloud.ts';

const pollMs = 50;
const reachMsMax = 20_000;

export interface MachineSnapshot {
  readonly database: Buffer;
  readonly store: MemoryStore;
  readonly keys: readonly string[];
}

export class MirrorNetwork {
  readonly scheduler: Scheduler;
  /** The joined regions. */
  readonly regions = new Map<string, MirrorRegion>();
  /** Including those that were lost. */
  readonly started: MirrorRegion[] = [];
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
  readonly id: string;
  readonly remains = newVolumeTestStorage();
  private readonly network: MirrorNetwork;
  private storage: Storage;
  private running: VolumeCloud | undefined;

  private constructor(name: string, network: MirrorNetwork, storage: Storage) {
    this.name = name;
    this.id = `region-${network.started.push(this)}`;
    this.network = network;
    this.storage = storage;
  }

  static async start(name: string, network: MirrorNetwork): Promise<MirrorRegion> {
    const region = new MirrorRegion(name, network, await storageOver(new MemoryStore(), network));
    await region.restart();
    network.regions.set(name, region);
    return region;
  }

  get store(): MemoryStore {
    return this.storage.store;
  }

  get volumes(): VolumesOfGateway {
    return this.storage.volumes;
  }

  mirrors(): Promise<VolumeMirrors> {
    return this.cloud.mirrors();
  }

  /** A cold copy of the database and the store. */
  async snapshot(): Promise<MachineSnapshot> {
    await this.stop();
    await this.volumes.close();
    const database = fs.readFileSync(this.remains.database.path);
    const snapshot = { database, store: this.store.survivors(), keys: [...this.remains.keys] };
    await this.rollBack(snapshot);
    return snapshot;
  }

  async rollBack(snapshot: MachineSnapshot): Promise<void> {
    if (this.running !== undefined) {
      await this.stop();
      await this.volumes.close();
    }
    this.storage = await storageOver(snapshot.store.survivors(), this.network);
    await this.restoreDatabase(snapshot);
  }

  /** Leaves the store as it is. */
  async restoreDatabase({ database, keys }: MachineSnapshot): Promise<void> {
    await this.stop();
    fs.writeFileSync(this.remains.database.path, database);
    this.remains.keys.clear();
    for (const key of keys) this.remains.keys.add(key);
    await this.restart();
  }

  /** As after `pileus region remove --lost`. */
  async lose(): Promise<void> {
    await this.stop();
    this.network.regions.delete(this.name);
  }

  get cloud(): VolumeCloud {
    if (this.running === undefined) throw unreachable();
    return this.running;
  }

  async restart(): Promise<void> {
    await this.stop();
    const { scheduler } = this.network;
    const life = { gateway: this.storage.gateway, remains: this.remains, regions: this.link() };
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
    const lags = await (await this.mirrors()).lag();
    return Math.min(...lags.map((lag) => (lag.unknown === undefined ? lag.syncedUntilUs : 0)));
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
    if (running === undefined) return;
    await running.close();
    // Closing moves the write-ahead log into the file.
    await this.network.scheduler.paused(() => running.state.close());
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
      records: mirrorRecords(this.store.tables),
      isJoined: () => true,
      view: async () => ({
        self,
        peers: [...network.regions.values()]
          .filter(({ name }) => name !== self)
          .map(({ name, id }) => ({ name, id, isReachable: !network.isCut })),
      }),
      peer: (name) =>
        remoteCalls('mirrors', async (call) => {
          cross(call.method);
          if (call.method === 'write')
            network.sentBytes += (call.args[0] as { data: Buffer }).data.length;
          const calls = (await network.regions.get(name)?.mirrors())?.peer(self);
          const result = await invoke(calls, call);
          cross(call.method);
          return result;
        }),
    };
  }
}

interface Storage {
  readonly store: MemoryStore;
  readonly volumes: VolumesOfGateway;
  readonly gateway: VolumeEngine;
}

async function storageOver(store: MemoryStore, { scheduler }: MirrorNetwork): Promise<Storage> {
  return { store, ...(await gatewayOver(store, testKeys, scheduler)) };
}

const unreachable = () => new Failure('unreachable', 'region-unreachable', 'The link is cut');
