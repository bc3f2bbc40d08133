/**
 * Runs services that use SQLite on virtual time, so that a seed decides the order of all events.
 *
 * 1. A statement goes to the database's thread at once, and its result is delivered by a timer.
 * 2. The clock moves to its next timer only when the thread has answered and no callback is due.
 */
import { setImmediate as turn } from 'node:timers/promises';
import { vi } from 'vitest';
import { type Random, seededRandom, VirtualClock } from '#common';
import { SqliteClient } from '../../../core/state/sqlite/client.ts';

const statementMsMax = 0.4;
/** Virtual time after which a scenario counts as stuck. */
const runMsMax = 120_000;

export class Scheduler {
  readonly clock = new VirtualClock();
  readonly random: Random;
  private readonly outstanding = new Set<Promise<unknown>>();
  private isPaused = false;

  private constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  static async run<T>(seed: number, scenario: (scheduler: Scheduler) => Promise<T>): Promise<T> {
    const scheduler = new Scheduler(seed);
    const { execute } = SqliteClient.prototype;
    const spy = vi.spyOn(SqliteClient.prototype, 'execute').mockImplementation(function (
      this: SqliteClient,
      ...statement
    ) {
      return scheduler.deliver(execute.apply(this, statement));
    });
    try {
      return await scheduler.drive(scenario(scheduler));
    } finally {
      spy.mockRestore();
    }
  }

  /** Stops virtual time during real I/O, such as opening a database or a port. */
  async paused<T>(work: () => Promise<T>): Promise<T> {
    await this.clock.sleep(0);
    this.isPaused = true;
    try {
      return await this.track(work());
    } finally {
      this.isPaused = false;
    }
  }

  private async deliver<T>(result: Promise<T>): Promise<T> {
    if (this.isPaused) return await result;
    this.track(result);
    await this.clock.sleep(this.random.unit() * statementMsMax);
    return await result;
  }

  private track<T>(work: Promise<T>): Promise<T> {
    const end = () => this.outstanding.delete(work);
    this.outstanding.add(work);
    work.then(end, end);
    return work;
  }

  private async drive<T>(scenario: Promise<T>): Promise<T> {
    let isOver = false;
    const end = () => {
      isOver = true;
    };
    scenario.then(end, end);
    for (await this.idle(); !isOver; await this.idle())
      if (!this.clock.step(runMsMax - this.clock.monotonicMs()))
        throw new Error(`The scenario did not end within ${runMsMax / 1000} s of virtual time`);
    return await scenario;
  }

  private async idle(): Promise<void> {
    do {
      await Promise.allSettled(this.outstanding);
      await turn();
    } while (this.outstanding.size > 0 || process.getActiveResourcesInfo().includes('Immediate'));
  }
}
