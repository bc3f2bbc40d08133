/** The volume simulation: gateways with guests and operations, over a cluster with faults. */

import { type Random, seededRandom, VirtualClock } from '#common';
import type { ClusterMap } from '#membership/cluster-map';
import { ClockJumps } from '../clocks/clock-jumps.ts';
import { driveUntilViolation } from '../simulation/drive.ts';
import { type Machine, machinesOf } from '../simulation/machine.ts';
import { Network } from '../simulation/network.ts';
import type { SimulationReport } from '../simulation/simulation.ts';
import type { SimulationOptions } from '../simulation/simulation-options.ts';
import { Trace } from '../simulation/trace.ts';
import { workerCountsOf } from '../simulation/workers.ts';
import { Moments } from './content.ts';
import { DeletionWatch } from './deletion-watch.ts';
import { Gateway } from './gateway.ts';
import { gatewayNode, ringOfZones } from './gateway-cluster.ts';
import { settingsOf } from './settings.ts';
import { Tenants } from './tenants.ts';
import { VolumeFaults } from './volume-faults.ts';

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;
const chaosMs = 5 * minuteMs;
const calmMs = 25 * minuteMs;
const gatewayNames = ['f1', 'f2'];

export async function simulateVolumes(options: SimulationOptions): Promise<SimulationReport> {
  return await new VolumeSimulation(options).run();
}

class VolumeSimulation {
  private readonly options: SimulationOptions;
  private readonly time = new VirtualClock();
  private readonly trace: Trace;
  private readonly machines: Machine[];
  private readonly network: Network;
  private readonly gateways: Gateway[];
  private readonly tenants: Tenants;
  private readonly faults: VolumeFaults;
  private readonly jumps: ClockJumps;

  constructor(options: SimulationOptions) {
    this.options = options;
    this.trace = new Trace(this.time, options);
    const { time } = this;
    const seeds = seededRandom(options.seed);
    const random = (): Random => seededRandom(seeds.below(2 ** 32));
    const ring = options.ring ?? ringOfZones([1, 2, 3]);
    const map: ClusterMap = { clusterId: 'simulated', epoch: 1, ring, nodes: [] };
    this.network = new Network(time, random(), this.trace.add);
    const { network } = this;
    const workers = workerCountsOf(options);
    const machines = machinesOf(ring, ({ id }) => ({
      name: `m${id + 1}`,
      time,
      random: random(),
      workers,
    }));
    this.machines = [...machines.values()];
    const settings = settingsOf(random());
    const fail = (error: unknown) => network.fail(error);
    const deletions = new DeletionWatch(fail);
    this.gateways = gatewayNames.map((name) => {
      const front = gatewayNode({ name, time, random: random(), network, map, machines });
      return new Gateway({ front, time, random: random(), settings, fail, deletions });
    });
    const { note, report } = this.trace;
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
      clockAhead: () => this.jumps.ahead,
    });
    const { tenants } = this;
    this.faults = new VolumeFaults({
      ...shared,
      random: random(),
      network,
      machines: this.machines,
      tenants,
    });
    const hosts = gateways.map(({ front }) => front);
    this.jumps = new ClockJumps({ ...shared, random: random(), hosts });
  }

  async run(): Promise<SimulationReport> {
    const { time, tenants, faults, network, trace } = this;
    await driveUntilViolation({ time, network, violations: trace.violations }, async (drives) => {
      for (const machine of this.machines) await drives(machine.start());
      for (const gateway of this.gateways) await drives(gateway.start());
      const endMs = this.options.days * dayMs;
      while (time.monotonicMs() < endMs) await drives(this.episode(endMs));
    });
    return {
      ...trace.finish(),
      operations: tenants.operations,
      messages: network.messages,
      faults: faults.count,
    };
  }

  /** Both phases stop at `endMs`, so that a short run stays short. */
  private async episode(endMs: number): Promise<void> {
    const { tenants, faults, time } = this;
    const left = (mostMs: number) => Math.min(mostMs, Math.max(0, endMs - time.monotonicMs()));
    this.trace.note('chaos');
    tenants.begin({ thinkMs: 1000, operationMs: 800 });
    // A clock that is ahead blurs the later restore points, so it is left out of half the seeds.
    const signs = this.options.seed % 2 === 0 ? [-1] : [1, -1];
    await Promise.all([faults.inject(left(chaosMs)), this.jumps.run(left(chaosMs), 30_000, signs)]);
    await faults.heal();
    this.trace.note('check');
    await tenants.settle();
    if (this.options.without?.includes('full') !== true) await tenants.fullChecks.run();
    this.trace.note('calm');
    tenants.begin({ thinkMs: 30_000, operationMs: 5 * minuteMs });
    await time.sleep(left(calmMs));
    await tenants.settle();
  }
}
