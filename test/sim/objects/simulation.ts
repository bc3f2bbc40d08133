/** The object simulation: the object service on two API nodes, under the cluster's faults. */

import { isFailure, type Random, seededRandom, VirtualClock } from '#common';
import type { ClusterMap } from '#membership/cluster-map';
import type { ObjectService } from '#objects';
import { ClockJumps } from '../clocks/clock-jumps.ts';
import { ExpiringObjects, expiringContainer } from '../clocks/expiring-objects.ts';
import { drive } from '../simulation/drive.ts';
import { Faults } from '../simulation/faults.ts';
import { type Machine, machinesOf } from '../simulation/machine.ts';
import { Network } from '../simulation/network.ts';
import { checkObjectDeletions } from '../simulation/object-deletions.ts';
import {
  type SimulationReport,
  smallRing,
  withUniqueDeviceNames,
} from '../simulation/simulation.ts';
import type { SimulationOptions } from '../simulation/simulation-options.ts';
import { Trace } from '../simulation/trace.ts';
import { UnknownOutcomes } from '../simulation/unknown-outcomes.ts';
import { hasSeveral, workerCountsOf } from '../simulation/workers.ts';
import { Borrowers, borrowersContainer } from './borrowers.ts';
import { type ClusterProfile, profileOf, smallSkewMs } from './cluster-profile.ts';
import { Contents } from './contents.ts';
import { emptyWhileFull } from './empty-containers.ts';
import { type InterleavingParts, overtakeWriter, strandWrite, writeLate } from './interleavings.ts';
import { KeyHistory } from './key-history.ts';
import { LifecycleDeletions } from './lifecycle-deletions.ts';
import { changeMode, type ModeChangesParts } from './mode-changes.ts';
import { type ContainerPlan, containerPlans, ModelContainer } from './model-container.ts';
import { ObjectApiNode } from './object-api-node.ts';
import { ObjectChecks } from './object-checks.ts';
import { account, ObjectClient } from './object-clients.ts';
import { reshardContainer } from './reshard-container.ts';
import { ShortLivedContainers } from './short-lived-containers.ts';

const minuteMs = 60_000;
const dayMs = 1440 * minuteMs;
const doubtMsMax = 2_000;
const stallMsMax = 2 * minuteMs;
const passesMax = 12;
const clientsPerFront = 3;
const chaosMs = 15 * minuteMs;
const calmMs = 45 * minuteMs;
/**
 * The containers whose versioning is enabled under load in each episode. With fewer, their
 * histories would be full before the change, and slow uploads would meet no later write.
 */
const freshBoxes = 10;
const reshardings = 4;
const spreadShards = 4;
/** Longer than a container stays cached. */
const containerKnownMs = 5_000;
const freshNames = ['a', 'Файл '.repeat(20)];

export async function simulateObjects(options: SimulationOptions): Promise<SimulationReport> {
  const simulation = new ObjectSimulation(options);
  return await simulation.run().finally(checkObjectDeletions(simulation.trace.report));
}

class ObjectSimulation {
  private readonly options: SimulationOptions;
  private readonly profile: ClusterProfile;
  private readonly time = new VirtualClock();
  private readonly contents = new Contents(this.time);
  readonly trace: Trace;
  private readonly machines: Map<number, Machine>;
  private readonly network: Network;
  private readonly fronts: readonly ObjectApiNode[];
  private readonly clients: readonly ObjectClient[];
  /** One idle client at each API node, for scripted interleavings. */
  private readonly ready: readonly ObjectClient[];
  /** Workloads that track their own expected state. */
  private readonly others: readonly (Borrowers | ShortLivedContainers)[];
  private readonly deletions: LifecycleDeletions;
  private readonly faults: Faults;
  private readonly jumps: ClockJumps;
  private readonly expiring: ExpiringObjects;
  private readonly checks: ObjectChecks;
  private readonly moments: Random;
  private readonly modes: ModeChangesParts;
  private readonly arranged: InterleavingParts;
  private names: readonly KeyHistory[] = [];
  private crowded: readonly KeyHistory[] = [];
  private boxes = 0;

  constructor(options: SimulationOptions) {
    this.options = options;
    this.trace = new Trace(this.time, options);
    this.profile = profileOf(options.seed);
    const { time } = this;
    const seeds = seededRandom(options.seed);
    const random = () => seededRandom(seeds.below(2 ** 32));
    this.moments = random();
    const { note, report } = this.trace;
    const network = new Network(time, random(), this.trace.add);
    this.network = network;
    const workers = workerCountsOf(options);
    const ring = withUniqueDeviceNames(options.ring ?? smallRing());
    const map: ClusterMap = { clusterId: 'simulated', epoch: 1, ring, nodes: [] };
    this.machines = machinesOf(ring, ({ id }) => ({
      name: `m${id}`,
      time,
      random: random(),
      workers,
    }));
    const { contents, machines } = this;
    this.deletions = new LifecycleDeletions({
      time,
      contents,
      random: random(),
      names: () => this.names,
      disturb: async (name) =>
        await this.ready[this.moments.below(this.ready.length)]?.disturb(name),
    });
    this.fronts = ['f1', 'f2'].map(
      (name) =>
        new ObjectApiNode(
          { name, time, random: random(), network, map, machines, workers },
          this.deletions,
          this.profile,
        ),
    );
    const { fronts } = this;
    const looks = random();
    const onDoubt = (name: KeyHistory) => {
      const reader = this.clients[looks.below(this.clients.length)];
      time.after(looks.unit() * doubtMsMax, () => {
        reader?.look(name).catch((error: unknown) => network.fail(error));
      });
    };
    const doubts = new UnknownOutcomes({ time, random: random(), network, note });
    const parts = { time, contents, report, onDoubt, doubts, names: () => this.someNames() };
    // Some clients use one API node, and others switch between them.
    this.clients = [...fronts.map((front) => [front]), fronts].flatMap((known) =>
      Array.from(
        { length: clientsPerFront },
        () => new ObjectClient({ ...parts, fronts: known, random: random() }),
      ),
    );
    this.ready = fronts.map(
      (front) => new ObjectClient({ ...parts, fronts: [front], random: random() }),
    );
    this.modes = { time, random: random(), fronts, note };
    this.arranged = { time, random: random(), network, doubts, fronts, clients: this.ready };
    this.faults = new Faults({
      time,
      random: random(),
      network,
      machines: [...machines.values()],
      note,
      fronts: fronts.map(({ front }) => front),
      frontSkewMs: this.profile.versionSkewMs,
    });
    const other = () => new ObjectClient({ ...parts, fronts, random: random() });
    this.others = [new Borrowers(other()), new ShortLivedContainers(other())];
    const [front] = fronts;
    if (front === undefined) throw new Error('there is no front');
    this.checks = new ObjectChecks({ time, front, contents, report });
    const hosts = fronts.map((one) => one.front);
    this.jumps = new ClockJumps({ time, random: random(), hosts, note, without: options.without });
    const skewMs = this.profile.serviceSkewMs;
    this.expiring = new ExpiringObjects({ time, random: random(), fronts, skewMs, report });
  }

  async run(): Promise<SimulationReport> {
    const { time, network, clients } = this;
    for (const machine of this.machines.values()) await drive(time, network, machine.start());
    for (const plan of containerPlans) {
      const { rules: _, isLocking: __, ...timeless } = plan;
      await drive(
        time,
        network,
        this.open(this.profile.serviceSkewMs > smallSkewMs ? timeless : plan),
      );
    }
    for (const name of [borrowersContainer, expiringContainer])
      await drive(time, network, this.open({ name, mode: 'off', names: [] }));
    for (const client of clients) this.inBackground(client.run());
    const endMs = this.options.days * dayMs;
    while (time.monotonicMs() < endMs && this.trace.violations.length === 0)
      await drive(time, network, this.episode());
    return {
      ...this.trace.finish(),
      operations: clients.reduce((sum, client) => sum + client.operations, 0),
      messages: network.messages,
      faults: this.faults.count,
      verdicts: this.checks.verdicts,
    };
  }

  private inBackground(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.network.fail(error));
  }

  private async open(plan: ContainerPlan): Promise<ModelContainer> {
    const { name, mode, rules } = plan;
    const system = {
      ...(mode === 'on' ? { versioning: 'enabled' } : {}),
      ...(rules === undefined ? {} : { 's3-lifecycle': rules }),
    };
    // Only the shards of a spread container are in other slices than the first.
    const isSpread = hasSeveral(workerCountsOf(this.options)) && this.moments.below(3) > 0;
    await this.retry(async ({ containers, workIndex, shards }) => {
      await containers.create({ account, name, system });
      if (isSpread) await shards.spread(await containers.open(account, name), spreadShards);
      if (rules !== undefined) await workIndex.ensure('lifecycle', { account, name });
    });
    const box = new ModelContainer(plan);
    this.names = [...this.names, ...plan.names.map((one) => new KeyHistory(box, one))];
    return box;
  }

  /** Retries an idempotent request until it is acknowledged. */
  private async retry(run: (service: ObjectService) => Promise<void>): Promise<void> {
    for (let tries = 0; ; tries++)
      try {
        const front = this.fronts[tries % this.fronts.length];
        if ((await front?.ask(run)) !== 'died') return;
      } catch (error) {
        if (!isFailure(error)) throw error;
        await this.time.sleep(5_000);
      }
  }

  private namesOf(box: ModelContainer): readonly KeyHistory[] {
    return this.names.filter((name) => name.box === box);
  }

  private someNames(): readonly KeyHistory[] {
    return this.crowded.length > 0 && this.moments.below(3) > 0 ? this.crowded : this.names;
  }

  private async episode(): Promise<void> {
    const { clients, faults, time } = this;
    const boxes = [...new Set(this.names.map(({ box }) => box))];
    this.trace.note('chaos');
    for (const { front } of this.fronts)
      front.skew.us = Math.round((2 * this.moments.unit() - 1) * this.profile.versionSkewMs * 1000);
    for (const client of clients) client.thinkMs = 6_000;
    const changes = [
      ...boxes.map((box) => this.changeNowAndThen(box)),
      this.turnOn(),
      this.reshard(),
      this.jumps.run(chaosMs, 2 * minuteMs),
      this.expiring.run(chaosMs),
    ];
    changes.push(...this.others.map((other) => other.run(chaosMs)));
    this.inBackground(this.stalls(chaosMs));
    await faults.inject(chaosMs);
    await this.settled(changes);
    this.trace.note('calm');
    for (const client of clients) client.thinkMs = 5 * minuteMs;
    await time.sleep(calmMs);
    await this.settled([]);
    await this.removeFresh();
  }

  private async turnOn(): Promise<void> {
    const { time, modes, ready, arranged } = this;
    for (let count = 0; count < freshBoxes; count++) {
      const name = `new-${this.boxes++}`;
      const box = await this.open({ name, mode: 'off', names: freshNames, changes: 'turned-on' });
      this.crowded = this.namesOf(box);
      await time.sleep(chaosMs / freshBoxes / 2);
      // Every process caches the container before the change, and overwrites a key right after.
      await time.sleep(containerKnownMs);
      for (const name of this.crowded)
        await Promise.all(ready.map(async (client) => client.write(name)));
      const names = this.crowded;
      const turnOn = () => changeMode(modes, names, 'on');
      const [first] = names;
      if (count % 3 === 2 && first !== undefined) {
        // Any other write would supersede the late one.
        this.crowded = names.slice(1);
        await writeLate(arranged, first, turnOn);
      } else if (count % 3 === 0 && first !== undefined) {
        this.crowded = names.slice(1);
        const stranded = { name: first, aheadMs: this.profile.versionSkewMs };
        await strandWrite(arranged, stranded, (by) =>
          changeMode({ ...modes, fronts: [by] }, names, 'on'),
        );
      } else await turnOn();
      for (const client of ready) this.inBackground(client.write(client.some(this.crowded)));
      await time.sleep(chaosMs / freshBoxes / 2);
      if (first !== undefined) await overtakeWriter(arranged, first);
    }
    this.crowded = [];
  }

  private async reshard(): Promise<void> {
    for (let count = 0; count < reshardings; count++) {
      await this.time.sleep((this.moments.unit() * chaosMs) / reshardings);
      const names = this.someNames();
      const name = names[this.moments.below(names.length)];
      if (name === undefined) continue;
      this.trace.note(`${name.box.name} is resharded`);
      await reshardContainer(this.arranged, name);
    }
  }

  private async changeNowAndThen(box: ModelContainer): Promise<void> {
    if (box.plan.changes !== 'now-and-then') return;
    const { time, moments, modes, ready } = this;
    for (const mode of ['suspended', 'on'] as const) {
      await time.sleep((moments.unit() * chaosMs) / 2);
      const names = this.namesOf(box);
      // Every process caches the container, and writes as soon as the change is acknowledged.
      await Promise.all(ready.map((client) => client.write(client.some(names))));
      await changeMode(modes, names, mode);
      for (const client of ready) this.inBackground(client.write(client.some(names)));
    }
  }

  /** Pauses random API nodes for up to two minutes. */
  private async stalls(forMs: number): Promise<void> {
    const { time, moments, fronts } = this;
    const untilMs = time.monotonicMs() + forMs;
    while (time.monotonicMs() < untilMs) {
      await time.sleep(moments.unit() * 4 * minuteMs);
      const front = fronts[moments.below(fronts.length)]?.front;
      const stallMs = moments.unit() * moments.unit() * stallMsMax;
      this.trace.note(`${front?.name} stands still for ${stallMs.toFixed(0)} ms`);
      await front?.stall(stallMs);
    }
  }

  private async settled(changes: readonly Promise<void>[]): Promise<void> {
    const { time, faults, checks } = this;
    const clients = [...this.clients, ...this.ready, this.deletions];
    for (const client of clients) client.isPaused = true;
    await faults.heal();
    await Promise.all(changes);
    while (!clients.every((client) => client.isIdle)) await time.sleep(1_000);
    this.trace.note('check');
    if (!(await this.converges())) return this.trace.report('the copies do not converge');
    for (const box of new Set(this.names.map((name) => name.box)))
      await checks.look(box, this.namesOf(box));
    for (const other of this.others)
      await checks.by('others', (service) => other.checkAll(service));
    await checks.by('expiry', (service) => this.expiring.checkFreed(service));
    for (const client of clients) client.isPaused = false;
  }

  /** After convergence, writes that reached only a minority are visible too. */
  private async converges(): Promise<boolean> {
    const [first] = this.fronts;
    for (let pass = 0; pass < passesMax; pass++) {
      await first?.front.pass((replicator) => replicator.runOnce());
      await this.time.sleep(minuteMs);
      if (await this.isSame()) return true;
    }
    return false;
  }

  private async isSame(): Promise<boolean> {
    const view = this.fronts[0]?.front.membership.view;
    if (view === undefined) return false;
    const count = view.partitionCount;
    const ask = { what: 'digests', power: Math.log2(count), first: 0, count } as const;
    const digests = new Map<number, Buffer>();
    for (const [id, { store, name }] of this.machines) {
      if (store === undefined) throw new Error(`${name} is off`);
      if ((await store.status()).refilling === true) return false;
      digests.set(id, (await store.survey(ask)).digests);
    }
    return Array.from({ length: count }, (_, at) =>
      view.primaries(at).map(({ id }) => digests.get(id)?.toString('hex', at * 16, at * 16 + 16)),
    ).every((held) => new Set(held).size === 1);
  }

  private async removeFresh(): Promise<void> {
    const { clients, time, checks, contents } = this;
    const boxes = [...new Set(this.names.map(({ box }) => box))].filter(
      ({ plan }) => plan.changes === 'turned-on',
    );
    this.names = this.names.filter(({ box }) => !boxes.includes(box));
    for (const client of clients) client.isPaused = true;
    while (!clients.every((client) => client.isIdle)) await time.sleep(1_000);
    const { note, report } = this.trace;
    await emptyWhileFull(
      { time, machines: [...this.machines.values()], checks, contents, note, report },
      boxes,
    );
    for (const client of clients) client.isPaused = false;
  }
}
