/** Knows whether several tenants use the process. Workers tell each other of theirs. */
import { type Clock, type Logger, messageOf, type ThreadCalls } from '#common';

/** A tenant counts for this long after its last step, so that an occasional one is served well. */
const lingerMs = 30_000;
const tellEveryMs = 1_000;

export interface ContentionParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly threads?: ThreadCalls | undefined;
}

export class Contention {
  private readonly tell: ((tenant: string) => void) | undefined;
  private last = '';
  private lastMs = Number.NEGATIVE_INFINITY;
  private untilMs = Number.NEGATIVE_INFINITY;
  /** The tenants that were told since `toldMs`. Two are enough to prove contention. */
  private told: string[] = [];
  private toldMs = Number.NEGATIVE_INFINITY;

  constructor({ clock, log, threads }: ContentionParts) {
    if (threads === undefined) return;
    threads.offer('tenant active', (tenant: string) => this.see(tenant, clock.monotonicMs()));
    this.tell = (tenant) =>
      void threads.callAll('tenant active', [tenant]).catch((error: unknown) => {
        log.debug({ reason: messageOf(error) }, 'a starting worker missed an active tenant');
      });
  }

  /** Notes a step of `tenant`, and returns whether another one is active. */
  note(tenant: string, nowMs: number): boolean {
    this.see(tenant, nowMs);
    if (this.tell !== undefined) {
      if (nowMs - this.toldMs >= tellEveryMs) [this.told, this.toldMs] = [[], nowMs];
      if (this.told.length < 2 && this.told[0] !== tenant) {
        this.told.push(tenant);
        this.tell(tenant);
      }
    }
    return nowMs < this.untilMs;
  }

  private see(tenant: string, nowMs: number): void {
    if (tenant !== this.last) {
      this.untilMs = this.lastMs + lingerMs;
      this.last = tenant;
    }
    this.lastMs = nowMs;
  }
}
