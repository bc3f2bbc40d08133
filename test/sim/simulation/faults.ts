/** Injects overlapping faults. Between two recoveries, only one device may lose data. */
import type { Random, VirtualClock } from '#common';
import type { ApiNode } from './api-node.ts';
import { fillFor } from './full-disks.ts';
import type { Machine } from './machine.ts';
import { healthyNetwork, type Network } from './network.ts';

export interface FaultParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly network: Network;
  readonly machines: readonly Machine[];
  readonly fronts: readonly ApiNode[];
  readonly note: (what: string) => void;
  /** The maximum clock skew of API nodes. */
  readonly frontSkewMs?: number;
  /** No device loses data, as a ring with one replica requires. */
  readonly keepsData?: boolean | undefined;
}

const minuteMs = 60_000;

export class Faults {
  private readonly parts: FaultParts;
  /** The one device that may lose data before the next recovery. */
  private forgetful: Machine | undefined;
  private ending: Promise<void>[] = [];
  count = 0;

  constructor(parts: FaultParts) {
    this.parts = parts;
  }

  /** Starts a fault about every minute, each with its own duration. */
  async inject(forMs: number): Promise<void> {
    const { time, random } = this.parts;
    const untilMs = time.monotonicMs() + forMs;
    while (time.monotonicMs() < untilMs) {
      await time.sleep(random.unit() * 2 * minuteMs);
      this.ending.push(this.one(random.unit() * 4 * minuteMs));
    }
  }

  /** Ends all faults. Restoring lost replicas is left to the replicator. */
  async heal(): Promise<void> {
    const { network, machines, fronts } = this.parts;
    await Promise.all(this.ending);
    this.ending = [];
    this.forgetful = undefined;
    network.heal();
    network.traps.clear();
    for (const { skew } of [...machines, ...fronts]) skew.us = 0;
    for (const machine of machines) {
      machine.disk.syncMs = 1;
      machine.makeRoom();
      await machine.start();
      await machine.restartIfFailed();
    }
  }

  private some<T>(from: readonly T[]): T {
    const found = from[this.parts.random.below(from.length)];
    if (found === undefined) throw new RangeError('nothing to choose from');
    return found;
  }

  private async one(forMs: number): Promise<void> {
    this.count += 1;
    const { random, machines, fronts } = this.parts;
    const machine = this.some(machines);
    const kind = random.below(20);
    if (kind < 2) await outage(this.parts, [machine], forMs);
    else if (kind === 2) await outage(this.parts, this.zoneOf(machine), forMs);
    else if (kind === 3) await outage(this.parts, machines, forMs / 4);
    else if (kind === 4) await this.restart(machine);
    else if (kind === 5) await storm(this.parts, forMs, 100);
    else if (kind < 8) await this.partition(this.zoneOf(machine), forMs);
    else if (kind === 8) await this.slow(machine, forMs);
    else if (kind === 9) await this.full(machine, forMs);
    else if (kind === 10) this.jump(random.below(2) === 0 ? machine : this.some(fronts));
    else if (kind === 11) this.crash(this.some(fronts));
    else if (kind === 12) await this.rot(machine);
    else if (kind === 13) await this.replace(machine, forMs);
    else if (kind < 16) this.crashMidway(this.some(fronts));
    else if (kind < 18) await this.outageMidway(machine, forMs);
    else if (kind === 18) await this.succession(forMs);
    else await this.splitView(forMs);
  }

  private zoneOf({ zone }: Machine): Machine[] {
    return this.parts.machines.filter((machine) => machine.zone === zone);
  }

  private async restart(machine: Machine): Promise<void> {
    this.parts.note(`restart ${machine.name}`);
    await machine.restart();
  }

  /** Cuts a zone off from one API node or from all. */
  private async partition(machines: readonly Machine[], forMs: number): Promise<void> {
    const { fronts, random } = this.parts;
    await cutLinks(
      this.parts,
      random.below(2) === 0 ? fronts : [this.some(fronts)],
      machines,
      forMs,
    );
  }

  private async slow({ disk, name }: Machine, forMs: number): Promise<void> {
    this.parts.note(`slow disk ${name}`);
    disk.syncMs = 50 + this.parts.random.below(8000);
    await this.parts.time.sleep(forMs);
    disk.syncMs = 1;
  }

  /** Fills one disk or all. */
  private async full(machine: Machine, forMs: number): Promise<void> {
    const machines = this.parts.random.below(2) === 0 ? this.parts.machines : [machine];
    await fillFor({ ...this.parts, machines }, forMs);
  }

  private jump({ skew, name }: Machine | ApiNode): void {
    const isFront = this.parts.fronts.some((front) => front.name === name);
    const mostMs = isFront ? (this.parts.frontSkewMs ?? 60 * minuteMs) : 60 * minuteMs;
    skew.us = Math.round((this.parts.random.unit() - 0.5) * 2 * mostMs * 1000);
    this.parts.note(`clock of ${name} off by ${skew.us}`);
  }

  private crash(front: ApiNode): void {
    this.parts.note(`crash ${front.name}`);
    front.restart();
  }

  /** Crashes the API node just before one of its next four messages of a kind. */
  private crashMidway(front: ApiNode, what = this.kind()): void {
    const { network, random, note } = this.parts;
    const set = (left: number) => {
      const spring = () => {
        if (left > 0) return set(left - 1);
        note(`crash ${front.name} before ${what}`);
        front.restart();
      };
      network.traps.add({ at: front.name, what, when: 'send', spring });
    };
    set(random.below(4));
  }

  /** Cuts the power during a call: before it arrives, or between its effect and its reply. */
  private async outageMidway(machine: Machine, forMs: number): Promise<void> {
    const { network, random, time } = this.parts;
    const what = this.kind();
    const when = random.below(2) === 0 ? 'arrive' : 'done';
    const spring = () => {
      this.parts.note(`power off ${machine.name}: ${what} ${when}`);
      machine.powerOff();
    };
    network.traps.add({ at: machine.name, what, when, spring });
    await time.sleep(forMs);
    await machine.start();
  }

  /** Cuts each API node off from a different zone, and crashes one in the middle of a write. */
  private async splitView(forMs: number): Promise<void> {
    const { fronts, random, machines } = this.parts;
    const zones = [...new Set(machines.map(({ zone }) => zone))];
    const first = random.below(zones.length);
    const ends = fronts.map((front, at) => {
      const zone = zones[(first + at) % zones.length];
      return cutLinks(
        this.parts,
        [front],
        machines.filter((machine) => machine.zone === zone),
        forMs,
      );
    });
    this.crashMidway(this.some(fronts), 'accept-row');
    await Promise.all(ends);
  }

  private kind(): string {
    const { network, random } = this.parts;
    const often = ['accept-row', 'accept-row', 'prepare', 'commit', 'delete-blob'];
    return this.some(random.below(2) === 0 ? often : [...network.kinds, 'accept-row']);
  }

  /**
   * Hits each replica in turn. The first misses writes, and returns as the second loses its disk.
   * The third is then unreachable, so the first two could form a quorum without the data.
   */
  private async succession(forMs: number): Promise<void> {
    const { machines, time } = this.parts;
    const zones = [...new Set(machines.map(({ zone }) => zone))];
    const turn = this.parts.random.below(zones.length);
    const [first, second, third] = [0, 1, 2].map((at) =>
      machines.filter(({ zone }) => zone === zones[(turn + at) % zones.length]),
    );
    const swapped = this.some(second ?? machines);
    if (!this.mayLoseData(swapped)) return;
    this.parts.note(`one after another: ${first?.map(({ name }) => name)}, ${swapped.name}, …`);
    for (const machine of first ?? []) machine.powerOff();
    await time.sleep(forMs);
    await this.loseDiskOrStore(swapped);
    const isOff = this.parts.random.below(2) === 0;
    if (isOff) for (const machine of third ?? []) machine.powerOff();
    else this.ending.push(storm(this.parts, forMs, 100));
    for (const machine of [...(first ?? []), swapped]) await machine.start();
    await time.sleep(forMs * 2);
    for (const machine of third ?? []) await machine.start();
  }

  /** Only the first machine to be asked about may lose data, until the next recovery. */
  mayLoseData(machine: Machine): boolean {
    if (this.parts.keepsData === true) return false;
    this.forgetful ??= machine;
    return this.forgetful === machine;
  }

  mayHaveForgotten(machine: Machine): boolean {
    return this.forgetful === machine;
  }

  private async rot(machine: Machine): Promise<void> {
    if (!this.mayLoseData(machine)) return;
    for (let flips = 1 + this.parts.random.below(4); flips > 0; flips--) {
      const what = await machine.rot();
      this.parts.note(`rot ${machine.name} ${what}`);
    }
  }

  private async replace(machine: Machine, forMs: number): Promise<void> {
    if (!this.mayLoseData(machine)) return;
    await this.loseDiskOrStore(machine);
    await this.parts.time.sleep(forMs);
    await machine.start();
  }

  private async loseDiskOrStore(machine: Machine): Promise<void> {
    machine.powerOff();
    const lost = this.parts.random.below(2) === 0 ? await machine.loseStore() : undefined;
    if (lost === undefined) machine.replaceDisk();
    this.parts.note(`${machine.name} loses ${lost ?? 'its disk'}`);
  }
}

export async function outage(
  parts: Pick<FaultParts, 'time' | 'note'>,
  machines: readonly Machine[],
  forMs: number,
): Promise<void> {
  parts.note(`power off ${machines.map(({ name }) => name)}`);
  for (const machine of machines) machine.powerOff();
  await parts.time.sleep(forMs);
  for (const machine of machines) await machine.start();
}

export async function storm(
  parts: Omit<FaultParts, 'fronts'>,
  forMs: number,
  delayMsMax: number,
): Promise<void> {
  const { network, random, note } = parts;
  const [loss, duplicates] = [random.unit() * 0.2, random.unit() * 0.2];
  network.conditions = {
    loss,
    duplicates,
    delayMs: random.unit() * delayMsMax,
    stuck: healthyNetwork.stuck,
  };
  note('storm');
  await parts.time.sleep(forMs);
  network.conditions = healthyNetwork;
}

export async function cutLinks(
  parts: Omit<FaultParts, 'fronts'>,
  cut: readonly { readonly name: string }[],
  machines: readonly Machine[],
  forMs: number,
): Promise<void> {
  const { network, note } = parts;
  note(`partition ${cut.map(({ name }) => name)} from ${machines.map(({ name }) => name)}`);
  const pairs = cut.flatMap(({ name }) => machines.map((machine) => `${name} ${machine.name}`));
  for (const pair of pairs) network.cuts.add(pair);
  await parts.time.sleep(forMs);
  for (const pair of pairs) network.cuts.delete(pair);
}
