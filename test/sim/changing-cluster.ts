/**
 * Memory devices under the real ring calls, ring change and replicator, with checked data. Nothing
 * runs in the background: the test takes each pass and each step.
 */

import { setImmediate } from 'node:timers/promises';
import { expect } from 'vitest';
import { isFailure, noObservers, silentLogger, systemClock } from '#common';
import type { RingChangeRequest } from '#membership/call-types';
import { type RingCallsParts, ringCalls } from '#membership/disks/ring-calls';
import type { ChangeFile } from '#membership/folder/change-file';
import { Membership } from '#membership/membership';
import { RingChange } from '#membership/ring/ring-change';
import type { Cluster } from '#quorum';
import type { Replicator } from '#replicator';
import { buildRing, parseRingSpec } from '#ring';
import { ReplicatorFixture } from '../../replicator/devices/testing/world.ts';

export const code = { k: 4, m: 2 };
const partitionsMax = 8;

export class ChangingCluster {
  readonly world: ReplicatorFixture;
  readonly cluster: Cluster;
  readonly replicator: Replicator;
  readonly membership: Membership;
  change: RingChange;
  /** What the ring change has stored. */
  file: ChangeFile | undefined;
  readonly data: Buffer;
  readonly ids: string[] = [];
  /** The releases of the other machines. */
  releases: string[] = [];
  private nowMs = 0;

  /** Each machine is a zone, and by default has one device. */
  constructor(weights: readonly number[], machineOf = (id: number) => id, replicas = 3) {
    const devices = weights.map((weight, id) => ({
      ...{ id, weight, device: `d${id + 1}` },
      ...{ region: 1, zone: machineOf(id), ip: `10.0.0.${machineOf(id)}`, port: 1 },
    }));
    const { ring } = buildRing(parseRingSpec({ part_power: 4, replicas, overload: 0, devices }));
    this.world = new ReplicatorFixture({ devices: weights.length, ring });
    this.data = this.world.random.bytes(5_000);
    [this.cluster, this.replicator] = [this.world.cluster(), this.world.replicator()];
    this.membership = new Membership({
      map: { clusterId: 'some-cluster', epoch: 1, ring, nodes: [] },
      saveMap: () => undefined,
      local: new Map(this.world.devices),
      clock: { ...systemClock, monotonicMs: () => this.nowMs, sleep: () => setImmediate() },
      log: silentLogger,
      connect: () => {
        throw new Error('there are no nodes');
      },
    });
    const { membership, replicator } = this;
    membership.followedBy([this.cluster, replicator]);
    membership.peerReleases.push(() => this.releases);
    this.change = this.restart();
  }

  /** The ring change forgets all that it has not stored. */
  restart(): RingChange {
    const { membership, replicator } = this;
    const store = { load: () => this.file, save: (change: ChangeFile) => (this.file = change) };
    const log = silentLogger;
    this.change = new RingChange({
      store,
      membership,
      replicator,
      partitionsMax,
      log,
      observers: noObservers,
    });
    return this.change;
  }

  get parts(): RingCallsParts {
    const { membership, replicator, change } = this;
    const parts: Omit<RingCallsParts, 'folder' | 'deviceIds' | 'openDevice'> = {
      ...{ membership, replicator, change },
      ...{ policies: [], partitionsMax, bytesPerSecond: 1 },
    };
    // The others serve only the addition of a device.
    return parts as RingCallsParts;
  }

  plan(request: RingChangeRequest) {
    return ringCalls(this.parts)['ring-plan'](request, () => {});
  }

  undo() {
    return ringCalls(this.parts)['ring-undo']({ force: true }, () => {});
  }

  apply(request: Partial<RingChangeRequest>) {
    const whole = { weights: {}, remove: [], force: true, ...request };
    return ringCalls(this.parts)['ring-apply'](whole, () => {});
  }

  /** Each round stores a blob in replicas and one in fragments. */
  async write(rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++)
      for (const options of [{}, { code }])
        this.ids.push((await this.cluster.blobs.put([this.data], options)).id);
  }

  async expectReadable(ids: readonly string[] = this.ids): Promise<void> {
    for (const id of ids)
      expect((await this.cluster.blobs.read(id, 0, this.data.length)).equals(this.data)).toBe(true);
  }

  /** A step of the ring change, which takes ten seconds on its clock. */
  async step(): Promise<void> {
    this.nowMs += 10_000;
    await this.change.advance(new AbortController().signal);
  }

  /** Until a wave runs or the change has ended. No pass runs but those of the change itself. */
  async untilWave(): Promise<void> {
    while (this.change.isRunning && this.membership.map.next === undefined) await this.step();
  }

  async pass(): Promise<void> {
    await this.replicator.repairOnce();
    await this.replicator.rebuildOnce();
  }

  async repair(): Promise<void> {
    await this.pass();
    await this.step();
  }

  /** Repairs, reads and writes until the condition holds, or by default the change has ended. */
  async runUntil(holds = () => !this.change.isRunning): Promise<void> {
    const { random } = this.world;
    for (let round = 0; !holds(); round++) {
      if (round === 1000) throw new Error(`stuck at ${JSON.stringify(this.change.progress())}`);
      await this.expectReadable(this.ids.filter(() => random.below(16) === 0));
      if (random.below(4) === 0) await this.write(1);
      await this.repair();
    }
  }

  /** The names of the blobs and fragments on each device. */
  holdings(): Promise<string[][]> {
    const list = async (device: number) =>
      (await this.world.memory(device).listBlobs({ limit: 10_000 })).map(({ id }) => id);
    return Promise.all([...this.world.memories.keys()].map(list));
  }

  /** The devices are full while they store this much. */
  limit(bytes: number, memories = this.world.memories): void {
    for (const memory of memories) {
      const [status, putBlob] = [memory.status.bind(memory), memory.putBlob.bind(memory)];
      const openBlob = memory.openBlob.bind(memory);
      memory.status = async () => {
        const freeBytes = Math.max(0, bytes - (await status()).usedBytes);
        memory.setState(freeBytes === 0 ? 'full' : 'ok');
        return { ...(await status()), freeBytes };
      };
      memory.putBlob = (...given) => memory.status().then(() => putBlob(...given));
      memory.openBlob = (...given) => memory.status().then(() => openBlob(...given));
    }
  }

  /** Stores coded blobs until the third is refused. */
  async fill(): Promise<void> {
    for (let refused = 0; refused < 3;)
      try {
        this.ids.push((await this.cluster.blobs.put([this.data], { code })).id);
      } catch (error) {
        if (!isFailure(error)) throw error;
        refused += 1;
      }
  }

  /** Like `runUntil`, without clients. */
  async repairUntil(holds = () => !this.change.isRunning): Promise<void> {
    for (let round = 0; !holds(); round++) {
      if (round === 200) throw new Error(`stuck at ${JSON.stringify(this.change.progress())}`);
      await this.repair();
    }
  }

  reportFree(device: number, freeBytes: number): void {
    const memory = this.world.memory(device);
    const status = memory.status.bind(memory);
    memory.status = async () => ({ ...(await status()), freeBytes });
  }
}
