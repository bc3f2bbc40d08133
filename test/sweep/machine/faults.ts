/** Counts a machine's calls to its stores, and fails the one that a plan names. */
import type { Clock } from '#common';

/**
 * - `before`: the call fails, and has no effect.
 * - `after`: it has its effect, and fails.
 * - `crash`: it has its effect, and the machine loses power.
 * - `outage`: it fails, and so does every later call to that store for `outageMs`.
 * - `outage after`: it has its effect and fails, and the outage begins.
 */
export type Mode = 'before' | 'after' | 'crash' | 'outage' | 'outage after';

export interface Plan {
  readonly at: number;
  readonly mode: Mode;
}

export interface Call {
  readonly store: 'cluster' | 'disk' | 'foreign' | 'sql' | 'gateway';
  /** Such as `update object`. */
  readonly name: string;
  readonly writes: boolean;
  /** What it found, for telling runs apart. */
  outcome?: string;
}

export interface Effect<T> {
  run(): T | Promise<T>;
  failure(): Error;
  outcomeOf?(result: T): string;
}

const outageMs = 20_000;

export class Faults {
  /** Those since `arm`. */
  calls: Call[] = [];
  /** All calls that began or ended, to tell a busy machine from one that waits. */
  activity = 0;
  hasCrashed = false;
  private isArmed = false;
  private plan: Plan | undefined;
  private down: Call['store'] | undefined;
  private readonly clock: Clock;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  arm(plan: Plan | undefined): void {
    [this.isArmed, this.plan, this.calls] = [true, plan, []];
  }

  disarm(): void {
    this.isArmed = false;
  }

  async call<T>(call: Call, effect: Effect<T>): Promise<T> {
    this.activity += 1;
    if (this.hasCrashed) return await never();
    if (!this.isArmed) return await effect.run();
    const mode = this.calls.push(call) - 1 === this.plan?.at ? this.plan.mode : undefined;
    if (mode === 'outage') this.beginOutage(call);
    if (mode === 'before' || this.down === call.store) throw effect.failure();
    const running = (async () => await effect.run())();
    if (mode === 'crash') {
      this.hasCrashed = true;
      // Its result reaches nobody.
      await Promise.allSettled([running]);
      return await never();
    }
    const result = await running;
    if (mode === 'outage after') this.beginOutage(call);
    if (mode === 'after' || mode === 'outage after') throw effect.failure();
    call.outcome = effect.outcomeOf?.(result) ?? '';
    return result;
  }

  private beginOutage({ store }: Call): void {
    this.down = store;
    this.clock.after(outageMs, () => {
      this.down = undefined;
    });
  }
}

/** A new promise each time, so that all that waits for it can be collected. */
const never = () => new Promise<never>(() => undefined);
