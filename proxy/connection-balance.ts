/**
 * Evens out the connections of the workers that share a port. The kernel assigns them by a hash,
 * which leaves one of eight workers with a fifth of 32 connections. A busy worker with more than
 * its share of the active ones ends some after their next response, and their clients connect
 * again.
 */
import type { Clock } from '#common';

export interface BalanceParts {
  /** Shared, by worker: 0 if it is not listening, otherwise its active connections plus one. */
  readonly counts: Int32Array;
  readonly self: number;
  readonly clock: Clock;
  /** Since the previous call. A worker that is not busy keeps its connections. */
  wasBusy(): boolean;
}

const checkMs = 100;

export class ConnectionBalance {
  private readonly parts: BalanceParts;
  /** Connections with a request since the last check; true while it is in progress. */
  private readonly active = new Map<object, boolean>();
  private isLooking = false;
  private isListening = true;
  private excess = 0;

  constructor(parts: BalanceParts) {
    this.parts = parts;
    this.publish();
  }

  begin(connection: object): void {
    this.active.set(connection, true);
    if (this.isLooking) return;
    this.isLooking = true;
    this.parts.clock.after(checkMs, () => this.check());
  }

  /** Whether to close the connection after the next response. */
  sheds(connection: object): boolean {
    if (this.excess === 0) return false;
    this.excess -= 1;
    this.active.delete(connection);
    return true;
  }

  end(connection: object): void {
    if (this.active.has(connection)) this.active.set(connection, false);
  }

  close(): void {
    this.isListening = false;
    this.publish();
  }

  private publish(): void {
    const { counts, self } = this.parts;
    Atomics.store(counts, self, this.isListening ? this.active.size + 1 : 0);
  }

  private check(): void {
    const { counts, clock, wasBusy } = this.parts;
    this.publish();
    const listening = [...counts].filter((count) => count > 0);
    const total = listening.reduce((sum, count) => sum + count - 1, 0);
    // Without a tolerance of 10 %, large numbers of connections would never settle.
    const share = Math.floor(1.1 * Math.ceil(total / Math.max(1, listening.length)));
    this.excess = wasBusy() ? Math.max(0, Math.ceil((this.active.size - share) / 2)) : 0;
    this.isLooking = this.active.size > 0;
    for (const [connection, isInProgress] of this.active)
      if (!isInProgress) this.active.delete(connection);
    if (this.isLooking) clock.after(checkMs, () => this.check());
  }
}
