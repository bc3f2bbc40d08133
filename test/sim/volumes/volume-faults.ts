/** Injects overlapping faults into the volume simulation. */
import type { RowKey } from '#wire';
import { cutLinks, type FaultParts, outage, storm } from '../simulation/faults.ts';
import { fillFor } from '../simulation/full-disks.ts';
import { type FaultTrigger, healthyNetwork } from '../simulation/network.ts';
import { UnknownOutcomes } from '../simulation/unknown-outcomes.ts';
import type { Gateway } from './gateway.ts';
import type { Tenants } from './tenants.ts';

export interface VolumeFaultParts extends Omit<FaultParts, 'fronts'> {
  readonly gateways: readonly Gateway[];
  readonly tenants: Tenants;
  /** Kinds of fault to exclude. */
  readonly without: readonly string[];
}

interface Tempo {
  readonly pauseMs: number;
  readonly troubleMs: number;
  /** One operation in this many triggers a fault. */
  readonly accidentEvery: number;
}

/** Frequent faults keep long operations from completing, so half of the seeds have few. */
const tempos: readonly [Tempo, Tempo] = [
  { pauseMs: 20_000, troubleMs: 30_000, accidentEvery: 6 },
  { pauseMs: 90_000, troubleMs: 15_000, accidentEvery: 5 },
];
/** A triggered fault comes within this many messages of the operation's start. */
const accidentMessagesMax = 30;
/** One operation in six loses the replies for one of its first row writes or head writes. */
const doubtEvery = 6;
const doubtWritesMax = 8;
const doubtHeadWritesMax = 2;
const sendsPerWrite = 3;
/** One operation in six has one of its first row writes delayed. */
const lateEvery = 6;
const lateWritesMax = 4;
const lateMsMax = 20_000;
/** Random faults seldom come between an early acknowledgement and the end of its upload. */
const powerAfterLongWriteEvery = 8;

export class VolumeFaults {
  count = 0;
  private readonly parts: VolumeFaultParts;
  private readonly tempo: Tempo;
  private readonly kinds: readonly ((forMs: number) => Promise<void>)[];
  private readonly accidents: readonly ((forMs: number, gateway: Gateway) => Promise<void>)[];
  private readonly doubts: UnknownOutcomes;
  private ending: Promise<void>[] = [];
  private isRaging = false;
  /** Whether a fault trigger is armed. */
  private isSet = false;

  constructor(parts: VolumeFaultParts) {
    this.parts = parts;
    this.tempo = tempos[parts.random.below(2) === 0 ? 0 : 1];
    const all: Record<string, (forMs: number) => Promise<void>> = {
      kill: (forMs) => this.kill(forMs),
      power: (forMs) => this.power(forMs),
      stall: (forMs) => this.stall(forMs),
      outage: (forMs) => outage(this.parts, [this.some(this.parts.machines)], forMs),
      blackout: (forMs) => outage(this.parts, this.parts.machines, forMs / 4),
      storm: (forMs) => storm(this.parts, forMs, 50),
      silence: (forMs) => this.silence(forMs),
      partition: (forMs) => this.partition(forMs),
      full: (forMs) => this.full(forMs),
      slow: (forMs) => this.slow(forMs),
      log: (forMs) => this.log(forMs),
    };
    const accidents: Record<string, (forMs: number, gateway: Gateway) => Promise<void>> = {
      kill: (forMs, gateway) => this.kill(forMs, gateway),
      stall: (forMs, gateway) => this.stall(forMs, gateway),
      silence: (forMs) => this.silence(forMs),
    };
    const wanted = <T>(from: Record<string, T>): T[] =>
      Object.keys(from)
        .filter((name) => !parts.without.includes(name))
        .flatMap((name) => from[name] ?? []);
    this.kinds = wanted(all);
    this.accidents = wanted(accidents);
    this.doubts = new UnknownOutcomes(parts);
    parts.tenants.onLongWrite = (gateway) => {
      if (!this.isRaging || parts.without.includes('power')) return;
      if (parts.random.below(powerAfterLongWriteEvery) > 0) return;
      this.count += 1;
      this.ending.push(this.power(parts.random.unit() * this.tempo.troubleMs, gateway));
    };
    parts.tenants.onAttempt = (gateway, volumeId) => {
      if (!this.isRaging) return;
      this.meet(gateway, volumeId);
      if (!parts.without.includes('doubt')) this.doubt(gateway, volumeId);
      if (!parts.without.includes('late')) this.delay(gateway, volumeId);
    };
  }

  async inject(forMs: number): Promise<void> {
    const { time, random } = this.parts;
    const { pauseMs, troubleMs } = this.tempo;
    const untilMs = time.monotonicMs() + forMs;
    this.isRaging = true;
    while (time.monotonicMs() < untilMs) {
      await time.sleep(Math.min(random.unit() * 2 * pauseMs, untilMs - time.monotonicMs()));
      if (this.kinds.length === 0) continue;
      this.count += 1;
      this.ending.push(this.some(this.kinds)(random.unit() * 2 * troubleMs));
    }
    this.isRaging = false;
    this.isSet = false;
    this.parts.network.traps.clear();
  }

  /** Arms a fault for a random message of the operation, or one about the volume's rows. */
  private meet(gateway: Gateway, volumeId: string): void {
    const { random, network, time } = this.parts;
    const { accidentEvery, troubleMs } = this.tempo;
    if (this.isSet || this.accidents.length === 0) return;
    if (random.below(accidentEvery) > 0) return;
    this.isSet = true;
    const about = random.below(2) === 0 ? {} : { isAbout: isOf(volumeId) };
    let trap: FaultTrigger | undefined;
    const set = (left: number): void => {
      const spring = () => {
        if (left > 0) return set(left - 1);
        this.isSet = false;
        this.count += 1;
        this.ending.push(this.some(this.accidents)(random.unit() * 2 * troubleMs, gateway));
      };
      trap = { at: gateway.name, when: 'send', spring, ...about };
      network.traps.add(trap);
    };
    set(random.below(accidentMessagesMax));
    // The operation may have ended before.
    time.after(troubleMs, () => {
      if (trap !== undefined && network.traps.delete(trap)) this.isSet = false;
    });
  }

  /** Drops the replies for one of the volume's rows, half of the time for its head. */
  private doubt({ name }: Gateway, volumeId: string): void {
    const { random, time } = this.parts;
    if (random.below(doubtEvery) > 0) return;
    const isHead = random.below(2) === 0;
    let before = sendsPerWrite * random.below(isHead ? doubtHeadWritesMax : doubtWritesMax);
    const isAbout = isHead ? isHeadOf(volumeId) : isOf(volumeId);
    const callOff = this.doubts.await(name, (row) => isAbout(row) && before-- <= 0);
    time.after(this.tempo.troubleMs, callOff);
  }

  /** Delays a row write past other reads. Two times in three its writer is killed meanwhile. */
  private delay(gateway: Gateway, volumeId: string): void {
    const { random, time, without } = this.parts;
    if (random.below(lateEvery) > 0) return;
    let before = sendsPerWrite * random.below(lateWritesMax);
    const isAbout = (row: RowKey) => this.isRaging && isOf(volumeId)(row) && before-- <= 0;
    const forMs = random.unit() * lateMsMax;
    const callOff = this.doubts.awaitLate(gateway.name, isAbout, forMs, () => {
      this.count += 1;
      this.ending.push(time.sleep(forMs));
      if (random.below(3) > 0 && !without.includes('kill'))
        this.ending.push(this.kill(forMs / 4, gateway));
    });
    time.after(this.tempo.troubleMs, callOff);
  }

  async heal(): Promise<void> {
    await Promise.all(this.ending);
    this.ending = [];
    const { network, machines, gateways } = this.parts;
    network.heal();
    for (const machine of machines) await machine.start();
    for (const gateway of gateways) await gateway.start();
  }

  private some<T>(from: readonly T[]): T {
    const found = from[this.parts.random.below(from.length)];
    if (found === undefined) throw new RangeError('nothing to choose from');
    return found;
  }

  /** Kills only the process, so its guests wait for the restart. */
  private async kill(forMs: number, gateway = this.some(this.parts.gateways)): Promise<void> {
    this.parts.note(`kill ${gateway.name}`);
    gateway.kill();
    await this.parts.time.sleep(forMs / 4);
    await gateway.start();
  }

  /** The machine's guests end too. */
  private async power(forMs: number, gateway = this.some(this.parts.gateways)): Promise<void> {
    this.parts.note(`power off ${gateway.name}`);
    this.parts.tenants.losePower(gateway);
    gateway.powerOff();
    await this.parts.time.sleep(forMs / 4);
    await gateway.start();
  }

  private async stall(forMs: number, gateway = this.some(this.parts.gateways)): Promise<void> {
    this.parts.note(`${gateway.name} stands still`);
    await gateway.stall(forMs);
    this.parts.note(`${gateway.name} goes on`);
  }

  /** All requests take effect, but many replies are lost. */
  private async silence(forMs: number): Promise<void> {
    const { network, random, note } = this.parts;
    network.conditions = { ...healthyNetwork, mute: 0.3 + random.unit() * 0.5 };
    note('silence');
    await this.parts.time.sleep(forMs / 4);
    network.conditions = healthyNetwork;
  }

  private async partition(forMs: number): Promise<void> {
    const { random, machines, gateways } = this.parts;
    const gateway = this.some(gateways);
    const cut = machines.filter(() => random.below(2) === 0);
    await cutLinks(this.parts, [gateway], cut, forMs);
  }

  /** Fails the gateway's disk, partitions the gateway and ends its guests, so that closes fail. */
  private async log(forMs: number): Promise<void> {
    const { random, machines, gateways, tenants, note } = this.parts;
    const gateway = this.some(gateways);
    note(`the log of ${gateway.name} is full`);
    const ends = [
      gateway.breakLog(forMs),
      cutLinks(this.parts, [gateway], machines, (random.unit() * forMs) / 2),
    ];
    tenants.switchOff(gateway);
    await Promise.all(ends);
  }

  /** Fills one disk or all. */
  private async full(forMs: number): Promise<void> {
    const { machines, random } = this.parts;
    const full = random.below(2) === 0 ? machines : [this.some(machines)];
    await fillFor({ ...this.parts, machines: full }, forMs);
  }

  private async slow(forMs: number): Promise<void> {
    const { disk, name } = this.some(this.parts.machines);
    this.parts.note(`slow disk ${name}`);
    disk.syncMs = 20 + this.parts.random.below(2000);
    await this.parts.time.sleep(forMs);
    disk.syncMs = 1;
  }
}

/** Matches the volume's rows, and other volumes' rows that name it. */
function isOf(volumeId: string): (row: RowKey) => boolean {
  return ({ partition, sort }) => partition === volumeId || sort.includes(volumeId);
}

function isHeadOf(volumeId: string): (row: RowKey) => boolean {
  return ({ table, partition }) => table === 'volume' && partition === volumeId;
}
