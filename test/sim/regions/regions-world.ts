/** Three regions joined by the real link, whose offers are also repeated much later. */
import { createHash } from 'node:crypto';
import { deserialize, serialize } from 'node:v8';
import {
  isFailure,
  type Logger,
  pollUntil,
  type Random,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import type { BucketCalls } from '#replicator/regions/buckets/bucket-calls';
import { HostClock } from '../simulation/host-clock.ts';
import { RegionNetwork } from './link/network.ts';
import { Region, type RegionEnvironment } from './region.ts';

export interface Call {
  readonly from: { readonly name: string; readonly id: string; readonly epoch: string };
  readonly to: Region;
  readonly method: string;
  readonly args: Buffer;
}

export const stallMsMax = 20_000;

export class RegionsWorld implements RegionEnvironment {
  readonly time = new VirtualClock();
  readonly random: Random;
  readonly all: readonly Region[];
  readonly network: RegionNetwork;
  readonly violations: string[] = [];
  readonly trace = createHash('sha256');
  readonly counts = { operations: 0, faults: 0 };
  /** The regions that have not been lost. */
  regions: readonly Region[];
  failure: unknown;
  onCall: (call: Call) => void = () => undefined;
  private readonly delayed: Call[] = [];
  private readonly onEvent: ((line: string) => void) | undefined;

  constructor(seed: number, onEvent?: (line: string) => void) {
    this.random = seededRandom(seed);
    this.onEvent = onEvent;
    this.network = new RegionNetwork({ clock: this.time, random: this.random, messages: 0 });
    this.all = ['paris', 'oslo', 'rome'].map((name) => new Region(name, this));
    this.regions = this.all;
  }

  get nowMs(): number {
    return this.time.monotonicMs();
  }

  async start(): Promise<void> {
    await this.join();
    for (const region of this.all)
      for (let index = 0; index < region.size; index++) await region.restart(index);
    const links = this.all.flatMap(({ members }) => members.map(({ link }) => link.regions));
    const isConnected = await pollUntil({ clock: this.time, everyMs: 500, limitMs: 20_000 }, () =>
      links.every((link) => link.list().every(({ name }) => link.isReachable(name))),
    );
    if (!isConnected) this.violate('the regions do not connect');
  }

  /**
   * Ends all sleeps. Node keeps a combined abort signal, and with it this world, for as long as one
   * listens to it.
   */
  stop(): void {
    for (const { clocks } of this.all) for (const clock of clocks) clock.isAlive = false;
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
    this.network.cuts.add(`${one.name} ${other.name}`).add(`${other.name} ${one.name}`);
  }

  observe(from: Call['from'], to: Region, calls: BucketCalls): BucketCalls {
    const get =
      (_: object, method: string) =>
      (...args: unknown[]) => {
        const call = { from, to, method, args: serialize(args) };
        if (method === 'merge' && this.random.below(5) === 0) this.delayed.push(call);
        this.onCall(call);
        return Reflect.get(calls, method)(...args);
      };
    return new Proxy<BucketCalls>(calls, { get });
  }

  /** Skips time with all processes paused, to save the cost of their polls. */
  async skip(ms: number): Promise<void> {
    const clocks = () => this.regions.flatMap((region) => region.clocks);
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
    return isAlive(from) && isAlive(to) && !this.network.cuts.has(`${from} ${to}`);
  }

  /** Joins the regions through temporary processes, so that members start in a joined region. */
  private async join(): Promise<void> {
    const clock = new HostClock(this.time, { us: 0 });
    const quiet = () => {};
    let invite: (() => Promise<{ token: string }> | { token: string }) | undefined;
    for (const region of this.all) {
      const { name } = region;
      const { commands } = await region.openLink(0, clock);
      if (invite === undefined) invite = () => commands['region-invite']({ name }, quiet);
      else await commands['region-join']({ name, token: (await invite()).token }, quiet);
    }
    clock.isAlive = false;
  }

  private async deliver(call: Call): Promise<unknown> {
    this.onCall(call);
    const calls = call.to.member().buckets.calls(call.from);
    return await Reflect.get(calls, call.method)(...deserialize(Buffer.from(call.args)));
  }
}
