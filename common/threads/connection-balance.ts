/**
 * Divides the connections of a process among its workers, in proportion to their weights. A worker
 * keeps a connection that it has accepted if it stays within its share, and otherwise passes the
 * connection to the worker that has the fewest. A busy worker with more than its share of the
 * active connections closes some after their next response, and their clients connect again. A
 * worker without weight closes all its connections.
 */
import { sumOf } from '../amounts.ts';
import type { Clock } from '../clock.ts';

/** In shared memory, by worker. */
export interface ConnectionCounts {
  /** Connections with a recent request. */
  readonly active: Int32Array;
  /**
   * The active connections that were in one request for a whole interval, or transferred much in
   * it.
   */
  readonly streaming: Int32Array;
  /** Requests and their bytes so far, in units of a small request. */
  readonly work: Float64Array;
}

export interface BalanceParts {
  readonly counts: ConnectionCounts;
  readonly weights: Float32Array;
  readonly self: number;
  readonly clock: Clock;
  /**
   * Whether this worker was busy since the previous call. A worker that is not busy keeps its
   * connections.
   */
  wasBusy(): boolean;
}

interface Connection {
  readonly destroyed?: boolean;
  readonly bytesRead?: number;
  readonly bytesWritten?: number;
}

const checkMs = 100;
/** Transferring this much costs about as much as a small request. */
const bytesPerRequest = 128 * 1024;
/**
 * A connection that transfers this much in one interval counts as streaming. Small requests stay
 * below this.
 */
const streamingBytes = 4 * 1024 * 1024;

export class ConnectionBalance {
  private readonly parts: BalanceParts;
  /** Connections with a request since the last check. */
  private readonly active = new Map<Connection, 'begun' | 'lasting' | 'ended'>();
  /** The bytes of each connection that have been counted as work. */
  private readonly counted = new WeakMap<Connection, number>();
  /** Connections that close after their present response. They are load until then. */
  private readonly closing = new WeakSet<Connection>();
  private rotation = 0;
  private isLooking = false;
  private excess = 0;

  constructor(parts: BalanceParts) {
    this.parts = parts;
  }

  get isDraining(): boolean {
    return this.parts.weights[this.parts.self] === 0;
  }

  /** The worker for a connection that this worker has accepted. Counts the connection there. */
  choose(): number {
    const { counts, weights, self } = this.parts;
    const own = Atomics.load(counts.active, self);
    const keeps = own < this.shareOf(sumOf(counts.active) + 1);
    const worker = keeps ? self : leastLoaded(counts, weights, this.rotation++);
    Atomics.add(counts.active, worker, 1);
    if (worker === self) this.look();
    return worker;
  }

  begin(connection: Connection): void {
    this.addWork(1);
    this.active.set(connection, 'begun');
    this.closing.delete(connection);
    this.look();
  }

  /** Whether to close the connection after the next response. */
  sheds(connection: Connection): boolean {
    if (this.excess === 0 && !this.isDraining) return false;
    this.excess = Math.max(0, this.excess - 1);
    this.closing.add(connection);
    return true;
  }

  end(connection: Connection): void {
    if (this.active.has(connection)) this.active.set(connection, 'ended');
  }

  /**
   * Publishes the counts until no connection is active, and so corrects the counts that `choose`
   * has added.
   */
  look(): void {
    if (this.isLooking) return;
    this.isLooking = true;
    this.parts.clock.after(checkMs, () => this.check());
  }

  private check(): void {
    const { counts, self, wasBusy } = this.parts;
    let [own, staying, streaming] = [0, 0, 0];
    for (const [connection, state] of this.active) {
      const isClosing = this.closing.has(connection);
      // A client that connects for each request is still one client.
      const isGone = connection.destroyed === true || (isClosing && state === 'ended');
      if (!isGone) own += 1;
      if (!isGone && !isClosing) staying += 1;
      const bytes = this.takeBytes(connection);
      this.addWork(bytes / bytesPerRequest);
      if (state === 'lasting' || bytes >= streamingBytes) streaming += 1;
      if (state === 'ended') this.active.delete(connection);
      else this.active.set(connection, 'lasting');
    }
    Atomics.store(counts.active, self, own);
    Atomics.store(counts.streaming, self, streaming);
    const share = this.shareOf(sumOf(counts.active));
    this.excess = wasBusy() ? Math.max(0, Math.ceil((staying - share) / 2)) : 0;
    this.isLooking = false;
    if (own + streaming + this.active.size > 0) this.look();
  }

  /** The most of the process's connections that this worker should have. */
  private shareOf(connections: number): number {
    const { weights, self } = this.parts;
    const fair = (connections * (weights[self] ?? 0)) / sumOf(weights);
    // With fewer connections than workers, every share is small. Moving a connection would gain
    // nothing.
    if (fair < 0.5 && connections >= sumOf(weights)) return 0;
    // Without a tolerance of 10 %, large numbers of connections would never settle.
    return Math.floor(1.1 * Math.ceil(fair));
  }

  private takeBytes(connection: Connection): number {
    const bytes = (connection.bytesRead ?? 0) + (connection.bytesWritten ?? 0);
    const before = this.counted.get(connection) ?? 0;
    this.counted.set(connection, bytes);
    return Math.max(0, bytes - before);
  }

  private addWork(units: number): void {
    const { counts, self } = this.parts;
    counts.work[self] = (counts.work[self] ?? 0) + units;
  }
}

/** `rotation` decides among equal workers. */
function leastLoaded({ active }: ConnectionCounts, weights: Float32Array, rotation: number) {
  let [best, least] = [0, Number.POSITIVE_INFINITY];
  for (let step = 0; step < weights.length; step++) {
    const worker = (rotation + step) % weights.length;
    const load = (Atomics.load(active, worker) + 1) / (weights[worker] ?? 0);
    if (load < least) [best, least] = [worker, load];
  }
  return best;
}
