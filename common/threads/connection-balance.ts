/**
 * Divides the connections of a process among its workers, in proportion to their weights. The main
 * thread gives a new connection to the worker that has the fewest. A busy worker with more than its
 * share of the active ones ends some after their next response, and their clients connect again. A
 * worker without weight ends all.
 */
import { sumOf } from '../amounts.ts';
import type { Clock } from '../clock.ts';

/** In shared memory, by worker. */
export interface ConnectionCounts {
  /** Connections with a recent request. */
  readonly active: Int32Array;
  /** Those of them that have been in one request for a whole interval. */
  readonly streaming: Int32Array;
}

export interface BalanceParts {
  readonly counts: ConnectionCounts;
  readonly weights: Float32Array;
  readonly self: number;
  readonly clock: Clock;
  /** Since the previous call. A worker that is not busy keeps its connections. */
  wasBusy(): boolean;
}

interface Connection {
  readonly destroyed?: boolean;
}

const checkMs = 100;

/** Counts the new connection. `turn` rotates among equal workers. */
export function chooseWorker({ active }: ConnectionCounts, weights: Float32Array, turn: number) {
  let [best, least] = [0, Number.POSITIVE_INFINITY];
  for (let step = 0; step < weights.length; step++) {
    const worker = (turn + step) % weights.length;
    const load = (Atomics.load(active, worker) + 1) / (weights[worker] ?? 0);
    if (load < least) [best, least] = [worker, load];
  }
  Atomics.add(active, best, 1);
  return best;
}

export class ConnectionBalance {
  private readonly parts: BalanceParts;
  /** Connections with a request since the last check. */
  private readonly active = new Map<Connection, 'begun' | 'lasting' | 'ended'>();
  private isLooking = false;
  private excess = 0;

  constructor(parts: BalanceParts) {
    this.parts = parts;
  }

  get isDraining(): boolean {
    return this.parts.weights[this.parts.self] === 0;
  }

  begin(connection: Connection): void {
    this.active.set(connection, 'begun');
    this.look();
  }

  /** Whether to close the connection after the next response. */
  sheds(connection: Connection): boolean {
    if (this.excess === 0 && !this.isDraining) return false;
    this.excess = Math.max(0, this.excess - 1);
    this.active.delete(connection);
    return true;
  }

  end(connection: Connection): void {
    if (this.active.has(connection)) this.active.set(connection, 'ended');
  }

  /** Publishes the counts until no connection is active, and so corrects `chooseWorker`'s. */
  look(): void {
    if (this.isLooking) return;
    this.isLooking = true;
    this.parts.clock.after(checkMs, () => this.check());
  }

  private check(): void {
    const { counts, weights, self, wasBusy } = this.parts;
    let [own, streaming] = [0, 0];
    for (const [connection, state] of this.active) {
      // A client that connects for each request is still one client.
      if (connection.destroyed !== true) own += 1;
      if (state === 'lasting') streaming += 1;
      if (state === 'ended') this.active.delete(connection);
      else this.active.set(connection, 'lasting');
    }
    Atomics.store(counts.active, self, own);
    Atomics.store(counts.streaming, self, streaming);
    const fair = (sumOf(counts.active) * (weights[self] ?? 0)) / sumOf(weights);
    // Without a tolerance of 10 %, large numbers of connections would never settle.
    const share = Math.floor(1.1 * Math.ceil(fair));
    // With fewer connections than workers, every share is small. Moving one would gain nothing.
    const isRelieved = fair < 0.5 && sumOf(counts.active) >= sumOf(weights);
    this.excess = wasBusy() ? Math.max(0, Math.ceil((own - (isRelieved ? 0 : share)) / 2)) : 0;
    this.isLooking = false;
    if (own > 0 || this.active.size > 0) this.look();
  }
}
