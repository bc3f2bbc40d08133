/** The cluster simulation: machines, API nodes and clients on virtual time, from one seed. */

import { type Random, seededRandom, VirtualClock } from '#common';
import type { ClusterMap } from '#membership/cluster-map';
import type { Code } from '#quorum';
import { buildRing, type Growth, parseRingSpec, Ring } from '#ring';
import { partitionInSlice } from '#wire';
import { ClockJumps } from '../clocks/clock-jumps.ts';
import { TombstoneAges } from '../clocks/tombstone-ages.ts';
import { forgettings, Rollbacks } from '../rollbacks/rollbacks.ts';
import { ApiNode } from './api-node.ts';
import { Checks } from './checks.ts';
import { Client } from './clients.ts';
import { DeletionCheck } from './deletion-check.ts';
import { drive } from './drive.ts';
import { Faults } from './faults.ts';
import { whileFull } from './full-disks.ts';
import { type Machine, machinesOf } from './machine.ts';
import { Network } from './network.ts';
import { RefillCheck } from './refill-check.ts';
import { Bodies, Register } from './registers.ts';
import { RingChanges } from './ring-changes.ts';
import type { SimulationOptions } from './simulation-options.ts';
import { type TimingProfile, timingProfileOf } from './timing-profiles.ts';
import { Trace } from './trace.ts';
import type { Verdicts } from './verdicts.ts';
import { hasSeveral, workerCountsOf } from './workers.ts';

export interface SimulationReport {
  readonly seed: number;
  readonly violations: readonly string[];
  readonly days: number;
  readonly operations: number;
  readonly messages: number;
  readonly faults: number;
  readonly reclaimedBlobs: number;
  readonly verdicts: Verdicts;
  /** A hash of every message and fault with its time, which is equal for equal seeds. */
  readonly trace: string;
}

const dayMs = 86_400_000;
const minuteMs = 60_000;
const doubtMsMax = 2000;
const ringChangeMsMax = 60 * minuteMs;
const containers = 6;
const namesPerContainer = 4;
const codes: readonly Code[] = [
  { k: 4, m: 2 },
  { k: 2, m: 2 },
];

/** Three zones of two machines each, and one spare. */
export function smallRing(): Ring {
  const devices = [1, 1, 2, 2, 3, 3, 1].map((zone, id) => ({
    id,
    region: 1,
    zone,
    ip: `10.0.0.${id + 1}`,
    port: 6200,
    device: 'd',
    weight: id < 6 ? 100 : 0,
  }));
  const spec = { part_power: 4, replicas: 3, overload: 0, min_part_hours: 0, seed: 1, devices };
  return buildRing(parseRingSpec(spec)).ring;
}

/** Odd seeds run beside release 0.6. Some others have two classes from their first ring change. */
function growthOf(seed: number, { devices }: Ring, used: readonly Code[]): Growth | undefined {
  if (seed % 2 === 1) return undefined;
  const widths = used.map(({ k, m }) => k + m);
  if (!hasClasses(seed)) return { widths };
  const detected = new Map(devices.map((_, id) => [id, id % 2 === 0 ? 'ssd' : 'hdd'] as const));
  return { widths, classes: { detected, sizes: new Map(), neededBytes: { ssd: 0, hdd: 0 } } };
}

export const hasClasses = (seed: number): boolean => seed % 8 === 6;

export async function simulate(options: SimulationOptions): Promise<SimulationReport> {
  return await new Simulation(options).run();
}

/** See `../rollbacks/`. */
export async function simulateRollbacks(options: SimulationOptions): Promise<SimulationReport> {
  return await new Simulation(options).withRollbacks().run();
}

class Simulation {
  private readonly options: SimulationOptions;
  private readonly time = new VirtualClock();
  private readonly trace: Trace;
  private readonly moments: Random;
  private readonly tempo: TimingProfile;
  private readonly machines: Map<number, Machine>;
  private readonly network: Network;
  private readonly clients: Client[] = [];
  /** Clients that read a key after a change with an unknown outcome. */
  private readonly readers: Client[] = [];
  private readonly faults: Faults;
  private readonly rings: RingChanges;
  private readonly checks: Checks;
  private readonly jumps: ClockJumps;
  private readonly ages: TombstoneAges;
  private rollbacks: Rollbacks | undefined;

  constructor(options: SimulationOptions) {
    this.options = options;
    this.trace = new Trace(this.time, options);
    const { time } = this;
    const ring = withUniqueDeviceNames(options.ring ?? smallRing());
    const map: ClusterMap = { clusterId: 'simulated', epoch: 1, ring, nodes: [] };
    // Each component has its own random stream, so that its draws do not affect the others.
    const seeds = seededRandom(options.seed);
    const random = () => seededRandom(seeds.below(2 ** 32));
    this.moments = random();
    this.tempo = timingProfileOf(options.seed);
    const workers = workerCountsOf(options);
    const { note, report } = this.trace;
    this.network = new Network(time, random(), this.trace.add);
    this.machines = machinesOf(ring, ({ id }) => ({
      name: `m${id}`,
      time,
      random: random(),
      workers,
    }));
    const { network, machines } = this;
    const { paces, stuckMsMax, writesAgainMs } = this.tempo;
    network.stuckMsMax = stuckMsMax;
    network.writesAgainMs = writesAgainMs;
    const front = (name: string) =>
      new ApiNode({ name, time, random: random(), network, map, machines, paces, workers });
    const [one, other] = [front('f1'), front('f2')];
    const bodies = new Bodies();
    const registers = this.registers(hasSeveral(workers));
    const doubts = random();
    const onDoubt = (register: Register) =>
      void time.after(doubts.unit() * doubtMsMax, () => this.inspect(register));
    // If fragments shared a device, its loss could exceed what the code tolerates.
    const active = ring.devices.filter((device) => device !== undefined && device.weight > 0);
    const possible = codes.filter(({ k, m }) => k + m <= active.length);
    const parts = { time, registers, bodies, report, onDoubt, codes: possible, paces };
    for (const [at, front] of [one, other, one, other].entries())
      this.clients.push(new Client(`c${at}`, { ...parts, random: random(), front }));
    for (const [at, front] of [one, other].entries())
      this.readers.push(new Client(`l${at}`, { ...parts, random: random(), front }));
    const rings = new RingChanges({
      time,
      random: random(),
      controller: one,
      others: [other],
      machines,
      registers,
      devicesMin: active.length,
      nextChange: options.nextChange,
      growth: growthOf(options.seed, ring, possible),
      report,
      note,
      mayForget: (machine) => this.faults.mayLoseData(machine),
    });
    this.rings = rings;
    this.faults = new Faults({
      time,
      random: random(),
      network,
      machines: [...machines.values()],
      fronts: [one, other],
      keepsData: options.keepsData === true,
      note,
    });
    const now = {
      get ring() {
        return rings.view;
      },
      machines,
      registers,
      report,
      mayHaveForgotten: (machine: Machine) => this.faults.mayHaveForgotten(machine),
    };
    const refills = new RefillCheck(now);
    network.onDone = (at, what) => {
      if (what === 'refilled') refills.look(at).catch((error: unknown) => network.fail(error));
    };
    const deletions = new DeletionCheck(now);
    network.onDeleting = (at, key) => {
      deletions.look(at, key).catch((error: unknown) => network.fail(error));
    };
    this.checks = new Checks(Object.assign(now, { time, bodies, front: one, paces }));
    network.onRow = (meta) => this.checks.noteRow(meta);
    const fronts = [one, other];
    const hosts = [...fronts, ...machines.values()];
    this.jumps = new ClockJumps({ time, random: random(), hosts, note, without: options.without });
    this.ages = new TombstoneAges({ ...paces, time, fronts, machines, report });
  }

  withRollbacks(): this {
    const { time, trace, faults } = this;
    this.rollbacks = new Rollbacks({
      time,
      random: seededRandom(this.moments.below(2 ** 32)),
      machines: [...this.machines.values()],
      note: trace.note,
      report: trace.report,
      mayLoseData: (machine) => faults.mayLoseData(machine),
    });
    return this;
  }

  private inspect(register: Register): void {
    for (const reader of this.readers)
      reader.look(register).catch((error: unknown) => this.network.fail(error));
  }

  private registers(isSliced: boolean): Register[] {
    const found: Register[] = [];
    for (let container = 0; container < containers; container++) {
      // The first is the busiest. With four workers, two of these slices share a store.
      const slice = isSliced ? (container + 1) % containers : 0;
      const partition = partitionInSlice(`container-${container}`, slice);
      for (let name = 0; name < namesPerContainer; name++)
        found.push(new Register(partition, `name-${name}`));
    }
    return found;
  }

  async run(): Promise<SimulationReport> {
    const { machines, clients, network } = this;
    for (const machine of machines.values()) await drive(this.time, network, machine.start());
    for (const client of clients) client.run().catch((error: unknown) => network.fail(error));
    const endMs = this.options.days * dayMs;
    // Also in calm periods, where garbage collection makes most of its progress.
    for (const work of [this.jumps.run(endMs, 20 * minuteMs), this.ages.run()])
      work.catch((error: unknown) => network.fail(error));
    while (this.time.monotonicMs() < endMs && this.trace.violations.length === 0)
      await drive(this.time, network, this.episode());
    return {
      ...this.trace.finish(),
      operations: clients.reduce((sum, client) => sum + client.operations, 0),
      messages: network.messages,
      faults: this.faults.count,
      reclaimedBlobs: this.checks.reclaimed,
      verdicts: this.checks.verdicts,
    };
  }

  private async episode(): Promise<void> {
    const { time, faults, clients } = this;
    const { chaosMs, calmMs, thinkMs } = this.tempo;
    await this.forgetVotes();
    if (this.trace.violations.length > 0) return;
    const snapshot = this.rollbacks?.snapshot();
    this.trace.note('chaos');
    for (const client of clients) Object.assign(client, { thinkMs, share: 1 });
    this.changeRing(chaosMs);
    await faults.inject(chaosMs);
    await this.settled();
    this.trace.note('calm');
    for (const client of clients) Object.assign(client, { thinkMs: 10 * minuteMs, share: 0.6 });
    // A ring change rejects old messages, so skip it sometimes to let them arrive very late.
    if (this.moments.below(2) === 0) this.changeRing(60 * minuteMs);
    await time.sleep(calmMs);
    await this.settled();
    if (this.rollbacks === undefined || snapshot === undefined) return;
    this.rollbacks.checkNoFalseAlarm();
    await this.rollbacks.restoreOld(snapshot);
    await this.settled();
  }

  /** It comes first in an episode, because the rest takes far longer. */
  private async forgetVotes(): Promise<void> {
    const [client] = this.readers;
    if (this.rollbacks === undefined || client === undefined) return;
    for (const kind of forgettings) {
      const victims = this.rings.view.primaries(0).flatMap(({ id }) => this.machines.get(id) ?? []);
      await this.rollbacks.forgetVotes({ ...kind, victims, client });
      await this.settled();
      if (this.trace.violations.length > 0) return;
    }
  }

  /** Starts a ring change at a random time within `withinMs`. */
  private changeRing(withinMs: number): void {
    const { time, rings, network } = this;
    if (this.tempo.keepsRing === true) return;
    time.after(this.moments.unit() * withinMs, () => {
      rings.one().catch((error: unknown) => network.fail(error));
    });
  }

  /** Pauses the clients, ends all faults, waits for requests in flight, and runs the checks. */
  private async settled(): Promise<void> {
    const { time, faults, clients, checks } = this;
    const allClients = [...clients, ...this.readers];
    for (const client of allClients) client.isPaused = true;
    await faults.heal();
    while (!allClients.every((client) => client.isIdle)) await time.sleep(1000);
    const untilMs = time.monotonicMs() + ringChangeMsMax;
    while (this.rings.waitsFor !== undefined && time.monotonicMs() < untilMs)
      await time.sleep(1000);
    if (this.rings.waitsFor !== undefined)
      return this.trace.report(`the ring change does not end: ${this.rings.waitsFor}`);
    this.trace.note('check');
    await checks.all();
    if (this.trace.violations.length === 0) await this.checkFullDisks();
    for (const client of allClients) client.isPaused = false;
  }

  private async checkFullDisks(): Promise<void> {
    const machines = [...this.machines.values()];
    const parts = { time: this.time, machines, note: this.trace.note };
    await whileFull(parts, async () => await this.clients[0]?.useFullDisks());
  }
}

/** Gives each device a unique name, which ring changes need. */
export function withUniqueDeviceNames(ring: Ring): Ring {
  const devices = ring.devices.map((one) => one && { ...one, device: `d${one.id + 1}` });
  return new Ring({ ...ring, devices });
}
