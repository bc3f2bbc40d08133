/** Runs tasks concurrently: `run` waits for a free slot, not for the task. The first failure is thrown at the end. */
import type { Gate } from '#common';

export class Window {
  /** Several windows may share it. */
  private readonly room: Gate;
  private readonly running = new Set<Promise<void>>();
  private failure: { readonly error: unknown } | undefined;

  constructor(room: Gate) {
    this.room = room;
  }

  async run(work: () => Promise<void>, weight = 1): Promise<void> {
    await this.room.enter(weight);
    const done: Promise<void> = work()
      .catch((error: unknown) => {
        this.failure ??= { error };
      })
      .finally(() => {
        this.room.leave(weight);
        this.running.delete(done);
      });
    this.running.add(done);
  }

  async drained(): Promise<void> {
    await Promise.all(this.running);
    if (this.failure !== undefined) throw this.failure.error;
  }
}
