/** The volume simulation: gateways with guests and operations, over a cluster with faults. */
import { createHash } from 'node:crypto';
import { volumeReferrers } from '#block-gateway';
import { type Random, seededRandom, VirtualClock } from '#common';
import type { ClusterMap } from '#membership/cluster-map';
import { buildRing, parseRingSpec, type Ring } from '#ring';
import { ApiNode } from '../simulation/api-node.ts';
import { drive } from '../simulation/drive.ts';
import { Machine } from '../simulation/machine.ts';
import { Network } from '../simulation/network.ts';
import type { SimulationOptions, SimulationReport } from '../simulation/simulation.ts';
import { Verdicts } from '../simulation/verdicts.ts';
import { workerCountsOf } from '../simulation/workers.ts';
import { Moments } from './content.ts';
import { Gateway } from './gateway.ts';
import { settingsOf } from './settings.ts';
import { Tenants } from './tenants.ts';
import { VolumeFaults } from './volume-faults.ts';

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;
const chaosMs = 5 * minuteMs;
const calmMs = 25 * minuteMs;
const gatewayNames = ['f1', 'f2'];

function ringOfThree(): Ring {
  const devices = [1, 2, 3].map((zone, id) => ({
    id,
    region: 1,
    zone,
    ip: `10.0.0.${zone}`,
    port: 6200,
    device: `d${zone}`,
    weight: 100,
  }));
  const spec = { part_power: 3, replicas: 3, overload: 0, min_part_hours: 0, seed: 1, devices };
  return buildRing(parseRingSpec(spec)).ring;
}

export async function simulateVolumes(options: SimulationOptions): Promise<SimulationReport> {
  return await new VolumeSimulation(options).run();
}

class VolumeSimulation {
  private readonly options: SimulationOptions;
  private readonly time = new VirtualClock();
  private readonly hash = createHash('sha256');
  private readonly violations: string[] = [];
  private readonly machines: Machine[];
  private readonly network: Network;
  private readonly gateways: Gateway[];
  private readonly tenants: Tenants;
  private readonly troubles: VolumeFaults;

  constructor(options: SimulationOptions) {
    this.options = options;
    const { time } = this;
    const seeds = seededRandom(options.seed);
    const random = (): Random => seededRandom(seeds.below(2 ** 32));
    const ring = options.ring ?? ringOfThree();
    const map: ClusterMap = { clusterId: 'simulated', epoch: 1, ring, nodes: [] };
    this.network = new Network(time, random(), (what) => this.trace(what));
    const { network } = this;
    const machines = new Map<number, Machine>();
    const workers = workerCountsOf(options);
    for (const device of ring.devices)
      if (device !== undefined) {
        const { id, zone } = device;
        machines.set(
          id,
          new Machine({ name: `m${id + 1}`, zone, time, random: random(), workers }),
        );
      }
    this.machines = [...machines.values()];
    const settings = settingsOf(random());
    const fail = (error: unknown) => network.fail(error);
    this.gateways = gatewayNames.map((name) => {
      const parts = { name, time, random: random(), network, map, machines };
      // Getters, because a restart replaces the cluster client.
      const store = {
        get tables() {
          return front.cluster.tables;
        },
        get blobs() {
          return front.cluster.blobs;
        },
      };
      const front: ApiNode = new ApiNode({ ...parts, referrers: volumeReferrers(store) });
      return new Gateway({ front, time, random: random(), settings, fail });
    });
    const report = (violation: string) => this.report(violation);
    const note = (what: string) => this.event(what);
    const { gateways } = this;
    const moments = new Moments(time);
    const without = options.without ?? [];
    const shared = { time, gateways, report, note, fail, without };
    this.tenants = new Tenants({
      ...shared,
      random: random(),
      moments,
      machines: this.machines,
      seeds: random,
      instantMs: settings.instantMs,
    });
    const { tenants } = this;
    this.troubles = new VolumeFaults({
      ...shared,
      random: random(),
      network,
      machines: this.machines,
      tenants,
    });
  }

  private trace(what: string): void {
    this.hash.update(`${this.time.monotonicMs().toFixed(3)} ${what}\n`);
  }

  private event(what: string): void {
    this.trace(what);
    this.options.onEvent?.(`${(this.time.monotonicMs() / minuteMs).toFixed(3)} min  ${what}`);
  }

  private report(violation: string): void {
    this.event(`VIOLATION ${violation}`);
    this.violations.push(violation);
  }

  async run(): Promise<SimulationReport> {
    const { time, tenants, troubles, network, violations } = this;
    const until = {
      get failure() {
        return network.failure ?? (violations.length > 0 ? stop : undefined);
      },
    };
    const drives = <T>(promise: Promise<T>) => drive(time, until, promise);
    try {
      for (const machine of this.machines) await drives(machine.start());
      for (const gateway of this.gateways) await drives(gateway.start());
      const endMs = this.options.days * dayMs;
      while (time.monotonicMs() < endMs) await drives(this.episode(endMs));
    } catch (error) {
      if (error !== stop) throw error;
    }
    return {
      seed: this.options.seed,
      violations,
      days: time.monotonicMs() / dayMs,
      operations: tenants.operations,
      messages: network.messages,
      faults: troubles.count,
      reclaimedBlobs: 0,
      verdicts: new Verdicts(),
      trace: this.hash.digest('hex').slice(0, 16),
    };
  }

  /** Both phases stop at `endMs`, so that a short run stays short. */
  private async episode(endMs: number): Promise<void> {
    const { tenants, troubles, time } = this;
    const left = (mostMs: number) => Math.min(mostMs, Math.max(0, endMs - time.monotonicMs()));
    this.event('chaos');
    tenants.begin({ thinkMs: 1000, operationMs: 800 });
    await troubles.inject(left(chaosMs));
    await troubles.heal();
    this.event('check');
    await tenants.settle();
    if (this.options.without?.includes('full') !== true) await tenants.fullChecks.run();
    this.event('calm');
    tenants.begin({ thinkMs: 30_000, operationMs: 5 * minuteMs });
    await time.sleep(left(calmMs));
    await tenants.settle();
  }
}

/** A violation ends the run. */
const stop = new Error('a promise was broken');
