/**
 * Decides when the steps of requests start in one worker, by deficit round robin over tenants.
 *
 * A round is one turn of the event loop. Each round gives a tenant credit, and a step starts if its
 * tenant has credit left and room in its window of running work. Credit keeps the loop's turns
 * short and divides the processor; the window keeps the devices' queues short. A tenant waits only
 * for its own steps, so one that is stuck holds up no other.
 */
import type { Clock, Timer } from '#common';
import { Window } from './window.ts';

/** The credit of one round. The waiting tenants divide it, and the window. */
const quantum = 400;
/** Credit grows with the length of a round, so that other work of the thread cannot starve it. */
const quantumPerMs = 50;
const quantumMax = 4_000;
/** A step leaves the window after one or two of these, since it then waits rather than works. */
const generationMs = 50;

/** A step that has started. `release` takes it out of its tenant's window. */
export interface Hold {
  readonly tenant: Tenant;
  readonly cost: number;
  readonly generation: number;
}

interface Waiter {
  readonly cost: number;
  readonly start: (hold: Hold) => void;
}

class Tenant {
  readonly queue: Waiter[] = [];
  credit = quantum;
  /** The running work of this generation and the one before. */
  private young = 0;
  private old = 0;
  private generation = 0;

  runningIn(generation: number): number {
    if (generation !== this.generation) {
      this.old = generation === this.generation + 1 ? this.young : 0;
      this.young = 0;
      this.generation = generation;
    }
    return this.young + this.old;
  }

  /** Call `runningIn` first. */
  start(cost: number): Hold {
    this.credit -= cost;
    this.young += cost;
    return { tenant: this, cost, generation: this.generation };
  }

  end({ cost, generation }: Hold): void {
    if (generation === this.generation) this.young -= cost;
    else if (generation === this.generation - 1) this.old -= cost;
  }
}

export class Scheduler {
  private readonly clock: Clock;
  private readonly window = new Window();
  /** Those with a queue, a debt or running work. */
  private readonly tenants = new Map<string, Tenant>();
  /** The tenants that had a queue in the last round, or 1. */
  private sharers = 1;
  private isRoundDue = false;
  private roundAskedMs = 0;
  private timer: Timer | undefined;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** A tenant's steps start in order. `cost` is a whole number. */
  take(name: string, cost: number): Hold | Promise<Hold> {
    const tenant = this.tenantOf(name);
    this.askForRound();
    if (tenant.queue.length === 0 && this.mayStart(tenant, this.generation()))
      return tenant.start(cost);
    return new Promise((start) => tenant.queue.push({ cost, start }));
  }

  release(hold: Hold): void {
    hold.tenant.end(hold);
    if (hold.tenant.queue.length > 0) this.askForRound();
  }

  /** For work whose cost is known only afterwards. It delays the tenant's next steps. */
  charge(name: string, cost: number): void {
    this.tenantOf(name).credit -= cost;
    this.askForRound();
  }

  private tenantOf(name: string): Tenant {
    let tenant = this.tenants.get(name);
    if (tenant === undefined) {
      tenant = new Tenant();
      this.tenants.set(name, tenant);
    }
    return tenant;
  }

  private generation(): number {
    return Math.floor(this.clock.monotonicMs() / generationMs);
  }

  private mayStart(tenant: Tenant, generation: number): boolean {
    return tenant.runningIn(generation) < this.window.cost / this.sharers && tenant.credit > 0;
  }

  private askForRound(): void {
    if (this.isRoundDue) return;
    this.isRoundDue = true;
    this.roundAskedMs = this.clock.monotonicMs();
    setImmediate(() => this.round());
  }

  private round(): void {
    this.isRoundDue = false;
    const generation = this.generation();
    const nowMs = this.clock.monotonicMs();
    const turnMs = nowMs - this.roundAskedMs;
    this.window.noteTurn(turnMs, nowMs);
    const credit = Math.min(quantumMax, Math.max(quantum, quantumPerMs * turnMs));
    let waiting = 0;
    for (const { queue } of this.tenants.values()) if (queue.length > 0) waiting += 1;
    this.sharers = Math.max(1, waiting);
    for (const [name, tenant] of this.tenants) {
      const { queue } = tenant;
      tenant.credit = Math.min(credit, tenant.credit + credit / this.sharers);
      while (queue.length > 0 && this.mayStart(tenant, generation)) {
        const waiter = queue.shift();
        waiter?.start(tenant.start(waiter.cost));
        // The next round measures the work that this starts.
        this.askForRound();
      }
      if (tenant.credit <= 0) this.askForRound();
      else if (queue.length > 0) this.awaitRoom();
      else if (tenant.runningIn(generation) === 0) this.tenants.delete(name);
    }
  }

  private awaitRoom(): void {
    this.window.wasFull = true;
    this.timer ??= this.clock.after(generationMs, () => {
      this.timer = undefined;
      this.askForRound();
    });
  }
}
