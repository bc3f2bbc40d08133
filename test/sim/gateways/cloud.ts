/** The simulated cloud: three gateways that route to each other, over four storage machines. */
import { createHash } from 'node:crypto';
import type { VolumesOfGateway } from '#block-gateway';
import { isFailure, type Random, randomUuid, seededRandom, VirtualClock } from '#common';
import { Machine } from '../simulation/machine.ts';
import { Network } from '../simulation/network.ts';
import type { SimulationOptions } from '../simulation/simulation-options.ts';
import { Content, Moments } from '../volumes/content.ts';
import { DeletionWatch } from '../volumes/deletion-watch.ts';
import { Gateway } from '../volumes/gateway.ts';
import { gatewayNode, ringOfZones } from '../volumes/gateway-cluster.ts';
import { settingsOf } from '../volumes/settings.ts';
import { sectorBytes } from '../volumes/stamps.ts';
import { VolumeModel } from '../volumes/volume-model.ts';
import { Mesh } from './mesh.ts';

export class Cloud {
  readonly time = new VirtualClock();
  readonly moments = new Moments(this.time);
  readonly trace = createHash('sha256');
  readonly violations: string[] = [];
  readonly machines = new Map<number, Machine>();
  readonly random: Random;
  readonly network: Network;
  readonly mesh: Mesh;
  readonly gateways: readonly Gateway[];
  private readonly options: SimulationOptions;
  private models = 0;

  constructor(options: SimulationOptions) {
    const { time, machines } = this;
    const random = seededRandom(options.seed);
    const network = new Network(time, random, (what) => this.trace.update(what));
    this.options = options;
    this.random = random;
    this.network = network;
    this.mesh = new Mesh(time, random);
    const ring = options.ring ?? ringOfZones([1, 2, 3, 4]);
    const map = { clusterId: 'simulated', epoch: 1, ring, nodes: [] };
    for (const { id, zone } of map.ring.devices.filter((device) => device !== undefined))
      machines.set(id, new Machine({ name: `m${id + 1}`, zone, time, random }));
    // Long-lived segments produce long journals.
    const settings = {
      ...settingsOf(random),
      idleSealMs: 2000,
      writeBackMs: 10_000,
      closeTimeoutMs: 30_000,
    };
    const fail = (error: unknown) => network.fail(error);
    const deletions = new DeletionWatch(fail);
    this.gateways = ['g1', 'g2', 'g3'].map((name) => {
      const gateway: Gateway = new Gateway({
        front: gatewayNode({ name, time, random, network, map, machines }),
        time,
        random,
        settings,
        fail,
        deletions,
        cluster: { hasSeveralMachines: () => true },
        onStart: (started) => this.mesh.join(gateway, started),
      });
      return gateway;
    });
  }

  readonly note = (what: string): void => {
    this.trace.update(what);
    this.options.onEvent?.(`${(this.time.monotonicMs() / 1000).toFixed(3)} s  ${what}`);
  };

  readonly report = (violation: string): void => {
    this.note(`VIOLATION ${violation}`);
    this.violations.push(violation);
  };

  some<T>(from: readonly T[]): T {
    const found = from[this.random.below(from.length)];
    if (found === undefined) throw new RangeError('nothing to choose from');
    return found;
  }

  newModel(sectors: number): VolumeModel {
    const { moments, gateways } = this;
    return new VolumeModel({
      moments,
      id: '',
      number: ++this.models,
      home: this.some(gateways),
      content: new Content(sectors),
    });
  }

  async newVolume({ sectors }: VolumeModel): Promise<string> {
    const wanted = {
      id: randomUuid(this.random),
      name: 'v',
      project: 'p',
      sizeBytes: sectors * sectorBytes,
    };
    return (await this.until((volumes) => volumes.create(wanted))).id;
  }

  /** Calls a random gateway. Undefined after a failure that a controller would retry. */
  async attempt<T>(
    call: (volumes: VolumesOfGateway) => Promise<T>,
  ): Promise<{ result: T } | undefined> {
    try {
      return await this.some(this.gateways).ask(async (volumes) => ({
        result: await call(volumes),
      }));
    } catch (error) {
      if (!isFailure(error)) throw error;
      if (!['busy', 'unreachable', 'conflict'].includes(error.kind)) throw error;
      this.note(`a call failed: ${error.code}`);
      return undefined;
    }
  }

  async until<T>(call: (volumes: VolumesOfGateway) => Promise<T>): Promise<T> {
    for (;;) {
      const done = await this.attempt(call);
      if (done !== undefined) return done.result;
      await this.time.sleep(1000);
    }
  }
}
