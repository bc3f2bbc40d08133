/** Checks each part of a network on its own timer, so a slow one delays no other's restart. */
import {
  type Clock,
  type Logger,
  reportFailure,
  reportSuccess,
  type Timer,
  type WorkObservers,
} from '#common';

export interface Supervised {
  /** Starts the daemons that are not running, and returns their names. */
  ensure(): Promise<readonly string[]>;
}

export interface SupervisionParts {
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly clock: Clock;
  /** From the end of one check to the start of the next. */
  readonly everyMs: number;
  /** Its name in `status`, if a process has several. */
  readonly work?: string;
  onChecked(started: readonly string[]): void;
  failed(error: unknown): void;
}

const remedy = 'see `pileus network status` and the logs in run/net of the data folder';

export class Supervision {
  private readonly failing = new Set<Supervised>();
  private readonly parts: SupervisionParts;
  private readonly timers = new Map<Supervised, Timer>();
  private readonly checks = new Set<Promise<void>>();
  private isClosed = false;

  constructor(parts: SupervisionParts) {
    this.parts = parts;
  }

  watch(part: Supervised, everyMs = this.parts.everyMs): void {
    if (this.isClosed) return;
    const { clock } = this.parts;
    const timer = clock.after(everyMs, () => {
      const check = this.check(part).finally(() => {
        this.checks.delete(check);
        this.watch(part, everyMs);
      });
      this.checks.add(check);
    });
    this.timers.set(part, timer);
  }

  private async check(part: Supervised): Promise<void> {
    const work = { name: this.parts.work ?? 'network daemon supervision', remedy };
    try {
      this.parts.onChecked(await part.ensure());
      this.failing.delete(part);
      if (this.failing.size === 0) reportSuccess(this.parts.observers, work);
    } catch (error) {
      this.failing.add(part);
      reportFailure(this.parts.observers, work, error);
      this.parts.failed(error);
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    for (const timer of this.timers.values()) timer.cancel();
    await Promise.all(this.checks);
  }
}
