/** Three regions and the links between them, which delay, lose and much later repeat calls. */
import { createHash } from 'node:crypto';
import { deserialize, serialize } from 'node:v8';
import {
  Failure,
  isFailure,
  type Logger,
  type Random,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import type { BucketCalls, RegionLink } from '#objects';
import type { HostClock } from '../simulation/host-clock.ts';
import { Region, type Surroundings } from './region.ts';

export interface Call {
  readonly from: Region;
  readonly to: Region;
  readonly method: string;
  readonly args: Buffer;
}

const callMsMax = 60_000;
export const stallMsMax = 20_000;

export class RegionsWorld implements Surroundings {
  readonly time = new VirtualClock();
  readonly random: Random;
  readonly all: readonly Region[];
  readonly removed: { name: string; id: string; successor: string }[] = [];
  /** Pairs of region names, in both directions. */
  readonly cuts = new Set<string>();
  readonly violations: string[] = [];
  readonly trace = createHash('sha256');
  readonly counts = { messages: 0, operations: 0, faults: 0 };
  /** The regions that have not been lost. */
  regions: readonly Region[];
  loss = 0;
  failure: unknown;
  onCall: (call: Call) => void = () => undefined;
  private readonly delayed: Call[] = [];
  private readonly onEvent: ((line: string) => void) | undefined;

  constructor(seed: number, onEvent?: (line: string) => void) {
    this.random = seededRandom(seed);
    this.onEvent = onEvent;
    this.all = ['paris', 'oslo', 'rome'].map((name) => new Region(name, this));
    this.regions = this.all;
  }

  get nowMs(): number {
    return this.time.monotonicMs();
  }

  async start(): Promise<void> {
    for (const region of this.all)
      for (let index = 0; index < region.size; index++) await region.restart(index);
  }

  /**
   * Ends all sleeps. Node keeps a combined abort signal, and with it this world, for as long as one
   * listens to it.
   */
  stop(): void {
    for (const { members } of this.all) for (const { clock } of members) clock.isAlive = false;
    while (this.time.step());
  }

  pick<T>(items: readonly T[]): T {
    const item = items[this.random.below(items.length)];
    if (item === undefined) throw new RangeError('nothing to pick');
    return item;
  }

  note(event: string): void {
    const line = `${this.nowMs.toFixed(1)} ${event}`;
    this.trace.update(line);
    this.onEvent?.(line);
  }

  violate(what: string): void {
    this.note(`VIOLATION ${what}`);
    this.violations.push(what);
  }

  /** Background work must fail only in expected ways. */
  logOf(region: string): Logger {
    const say = ({ err, ...facts }: { readonly err?: unknown }, message: string) => {
      if (err !== undefined && (!isFailure(err) || err.kind === 'bug')) this.failure ??= err;
      this.onEvent?.(
        `${this.nowMs.toFixed(1)} ${region}: ${message} ${JSON.stringify(facts)} ${err ?? ''}`,
      );
    };
    return Object.assign(Object.create(silentLogger), { error: say, warn: say, info: say });
  }

  cut(one: Region, other: Region): void {
    this.cuts.add(`${one.name} ${other.name}`).add(`${other.name} ${one.name}`);
  }

  linkOf(from: Region, clock: HostClock): RegionLink {
    const calls = (name: string) => {
      const to = this.all.find((region) => region.name === name) ?? from;
      const get =
        (_: object, method: string) =>
        (...args: unknown[]) =>
          this.call({ from, to, method, args: serialize(args) }, clock);
      return new Proxy({}, { get }) as BucketCalls;
    };
    return {
      self: () => from,
      peers: () =>
        this.all.filter((peer) => peer !== from && !this.removed.some(({ id }) => id === peer.id)),
      removed: () => this.removed,
      isReachable: (name) => this.isLinked(from.name, name),
      call: calls,
    };
  }

  /** Skips time with all processes paused, to save the cost of their polls. */
  async skip(ms: number): Promise<void> {
    const clocks = () => this.regions.flatMap(({ members }) => members.map(({ clock }) => clock));
    // Twice, because a fault that is under way may wake or start a member.
    for (const partMs of [stallMsMax, ms - stallMsMax]) {
      for (const clock of clocks()) clock.stall();
      await this.time.sleep(partMs);
    }
    if (ms > 7 * 86_400_000) for (const region of this.regions) await region.purgeTombstones();
    for (const clock of clocks()) clock.wake();
  }

  /** Delivers offers again, as a stalled process or connection would. */
  async replay(): Promise<void> {
    const calls = this.delayed
      .splice(0)
      .filter(({ from, to }) => this.isLinked(from.name, to.name));
    await Promise.allSettled(calls.map((call) => this.deliver(call)));
  }

  private isLinked(from: string, to: string): boolean {
    const isAlive = (name: string) => this.regions.some((region) => region.name === name);
    return isAlive(from) && isAlive(to) && !this.cuts.has(`${from} ${to}`);
  }

  private async call(call: Call, clock: HostClock): Promise<unknown> {
    const { random } = this;
    const away = () => new Failure('unreachable', 'region-unreachable', `${call.to.name} is away`);
    const travel = async () => {
      await clock.sleep(50 + random.unit() * (random.unit() < this.loss ? 5_000 : 20));
      if (!this.isLinked(call.from.name, call.to.name) || random.unit() < this.loss) throw away();
    };
    this.counts.messages += 1;
    await travel();
    if (call.method === 'merge' && random.below(5) === 0) this.delayed.push(call);
    const silence = Promise.withResolvers<never>();
    const timer = clock.after(callMsMax, () => silence.reject(away()));
    try {
      return deserialize(serialize(await Promise.race([this.deliver(call), silence.promise])));
    } finally {
      timer.cancel();
      await travel();
    }
  }

  private async deliver(call: Call): Promise<unknown> {
    this.onCall(call);
    const calls = call.to.member().buckets.calls(call.from);
    return await Reflect.get(calls, call.method)(...deserialize(Buffer.from(call.args)));
  }
}
