/** A simulated member: the production lease code with guests, clock drift and a lossy link. */
import { type Clock, Failure, type Random, silentLogger, type VirtualClock } from '#common';
import { type GuestGuard, LeaseHolder } from '../../../compute-hooks/availability/lease-holder.ts';
import { LeaseMonitor } from '../../../compute-hooks/availability/lease-monitor.ts';
import type { Lease, LeaseStore } from '../../../compute-hooks/availability/lease-store.ts';

export interface LeaseEnvironment {
  readonly clock: VirtualClock;
  readonly random: Random;
  /** Modeled as linearizable. The cluster simulation checks that of real rows. */
  readonly rows: Map<string, Lease>;
  readonly machines: readonly Machine[];
  messages: number;
  /** Checks the invariants, after guests were resumed or started. */
  checkGuests(): void;
}

export type LinkCondition = 'fine' | 'slow' | 'cut' | 'deaf';

const timeoutMs = 5_000;
export const delayMsMax = 50_000;

export class Machine {
  readonly name: string;
  readonly guests = new Set<string>();
  link: LinkCondition = 'fine';
  frozenUntilMs = 0;
  process: { readonly holder: LeaseHolder; readonly monitor: LeaseMonitor } | undefined;
  private readonly world: LeaseEnvironment;
  private readonly rate: number;
  /** The watchdog's deadline, which outlives the process. */
  private deadlineMs: number | undefined;
  private life = 0;

  constructor(name: string, world: LeaseEnvironment) {
    this.name = name;
    this.world = world;
    this.rate = 0.9 + world.random.below(200) / 1_000;
  }

  private nowMs(): number {
    return this.world.clock.monotonicMs() * this.rate;
  }

  runs(server: string): boolean {
    return this.guests.has(server) && (this.deadlineMs ?? Number.POSITIVE_INFINITY) > this.nowMs();
  }

  start(): void {
    const clock = this.processClock();
    const { rows } = this.world;
    const store: LeaseStore = {
      list: () => this.send(() => new Map(rows)),
      find: (id) => this.send(() => rows.get(id)),
      delete: (id) => this.send(() => void rows.delete(id)),
      change: async (id, change) => {
        // A compare-and-set decides in this process, and its write may arrive much later.
        const read = await this.send(() => rows.get(id));
        const next = change(read);
        if (next === undefined) return undefined;
        const isWritten = await this.send(() => rows.get(id) === read && rows.set(id, next));
        return isWritten ? next : await store.change(id, change);
      },
    };
    const monitor = new LeaseMonitor(store, clock);
    const parts = { id: this.name, store, clock, guard: this.guard(clock), log: silentLogger };
    const renewed = async (lease: Lease): Promise<void> => {
      const tell = (other: Machine) =>
        this.send(() => other.process?.monitor.onRenewal(this.name, lease));
      await Promise.all([monitor.observe(), ...this.world.machines.map(tell)]);
    };
    const holder = new LeaseHolder({ ...parts, renewed });
    this.process = { holder, monitor };
  }

  kill(): void {
    this.life++;
    this.process = undefined;
  }

  /** Runs `work` at the other end of the link. A message that timed out may still arrive. */
  send<T>(work: () => T): Promise<T> {
    const { world, link } = this;
    const own = this.processClock();
    const isLate = () => link === 'slow' && world.random.below(4) === 0;
    const delayMs = () => world.random.below(isLate() ? delayMsMax : 30);
    world.messages++;
    return new Promise((resolve, reject) => {
      const fail = () => reject(new Failure('unreachable', 'no-quorum', 'The message was lost'));
      const timer = own.after(link === 'slow' ? delayMsMax : timeoutMs, fail);
      if (link === 'cut') return;
      world.clock.after(delayMs(), () => {
        const result = work();
        if (link === 'deaf') return;
        own.after(delayMs(), () => {
          timer.cancel();
          resolve(result);
        });
      });
    });
  }

  /** Its timers wait while the process is frozen, and never fire after its death. */
  processClock(): Clock {
    const { life, world } = this;
    const after: Clock['after'] = (delayMs, run) => {
      const fire = (): void => {
        const frozenMs = this.frozenUntilMs - world.clock.monotonicMs();
        if (frozenMs > 0) timer = world.clock.after(frozenMs + 1, fire);
        else if (life === this.life) run();
      };
      let timer = world.clock.after(delayMs / this.rate, fire);
      return { cancel: () => timer.cancel() };
    };
    return {
      after,
      nowUs: () => world.clock.nowUs(),
      earliestUs() {
        return this.nowUs();
      },
      latestUs() {
        return this.nowUs();
      },
      isConfirmed: () => true,
      monotonicMs: () => this.nowMs(),
      sleep: (delayMs) => new Promise((resolve) => after(delayMs, resolve)),
    };
  }

  private guard(clock: Clock): GuestGuard {
    const set = (deadlineMs: number | undefined): void => {
      this.deadlineMs = deadlineMs;
      this.world.checkGuests();
    };
    return {
      arm: (untilMs) => set(this.deadlineMs ?? untilMs),
      extend: set,
      pause: () => set(0),
      // Paused guests stay paused.
      disarm: () =>
        set((this.deadlineMs ?? Number.POSITIVE_INFINITY) > this.nowMs() ? undefined : 0),
      removeAllBut: async (kept) => {
        for (const server of this.guests) if (!kept.includes(server)) this.guests.delete(server);
        await clock.sleep(this.world.random.below(3_000));
      },
    };
  }
}
