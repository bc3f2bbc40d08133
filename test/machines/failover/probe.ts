/** Numbered writes at a fixed rate, without retries. Records acknowledgments and pauses. */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '#common';

export interface ProbePlan {
  readonly name: string;
  readonly everyMs: number;
  readonly inFlightMax: number;
  /** Resolves when write number `n` is acknowledged. */
  write(n: number): Promise<unknown>;
  /** Those of the acknowledged writes that cannot be read back. */
  findLost(acknowledged: readonly number[]): Promise<number[]>;
}

export class Probe {
  readonly name: string;
  readonly acknowledged: number[] = [];
  readonly failures: string[] = [];
  /** When the newest acknowledged write began. */
  worksSinceMs = 0;
  private readonly plan: ProbePlan;
  private readonly running: Promise<void>;
  private isStopping = false;
  private lastAnswerMs = performance.now();
  private pauseMs = 0;

  constructor(plan: ProbePlan) {
    this.plan = plan;
    this.name = plan.name;
    this.running = this.run();
  }

  /** The longest pause since the last call. */
  takePauseSeconds(): number {
    const pauseMs = Math.max(this.pauseMs, performance.now() - this.lastAnswerMs);
    this.pauseMs = 0;
    return Math.round(pauseMs / 100) / 10;
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await this.running;
  }

  async findLost(): Promise<string[]> {
    const lost = await this.plan.findLost([...this.acknowledged]);
    return lost.map((n) => `${this.name} ${n}`);
  }

  private async run(): Promise<void> {
    const inFlight = new Set<Promise<void>>();
    for (let n = 0; !this.isStopping; await sleep(this.plan.everyMs)) {
      if (inFlight.size >= this.plan.inFlightMax) continue;
      const attempt = this.attempt(n++).finally(() => inFlight.delete(attempt));
      inFlight.add(attempt);
    }
    await Promise.all(inFlight);
  }

  private async attempt(n: number): Promise<void> {
    const beganMs = performance.now();
    try {
      await this.plan.write(n);
    } catch (error) {
      this.failures.push(`${new Date().toISOString()} ${messageOf(error).slice(0, 400)}`);
      return;
    }
    this.acknowledged.push(n);
    this.worksSinceMs = Math.max(this.worksSinceMs, beganMs);
    this.pauseMs = Math.max(this.pauseMs, performance.now() - this.lastAnswerMs);
    this.lastAnswerMs = performance.now();
  }
}
