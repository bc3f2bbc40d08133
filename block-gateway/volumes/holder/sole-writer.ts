/**
 * Allows a volume one writing client at a time (../../nbd/DESIGN.md):
 *   1. Connections are grouped into clients, by their attachment, address and time of arrival.
 *   2. A client's first write fences every other client that has written.
 *   3. A fenced client's writes fail. It is not disconnected, so it has no cause to reconnect.
 *   4. If it reconnects anyway, from another origin than the writer's, it is fenced again.
 *   5. Servers are one client, which no other can fence.
 *   6. A fence between two origins is stored, and holds after all connections have broken, for as
 *      long as another client is a stored writer (`writer-records.ts`).
 */
import { type Clock, Failure } from '#common';
import type { NbdWriter } from './router.ts';
import type { WriterRecord } from './writer-records.ts';

/** The longest pause between a multi-conn client's handshakes. Request timeouts are longer. */
export const togetherMs = 2000;
/** How long an origin cannot take the volume back, counted from its last refused write. */
const barredMs = 3_600_000;
const servers = 'servers';

/** Whether a connection's origin has lost the volume, as its attachment records it. */
export interface StoredFence {
  readonly isSet: boolean;
  /** Sets how long it lasts; 0 removes it. No write waits for it, or fails with it. */
  store(forMs: number): void;
}

export type ClientConnection = Pick<NbdWriter, 'client' | 'credential' | 'gone'> & {
  readonly volume: { readonly id: string };
  readonly fence?: StoredFence | undefined;
  /** A guest has none. */
  readonly record?: WriterRecord | undefined;
};

/** The clients of which only one may write. */
interface Rivals {
  readonly clients: Set<WritingClient>;
  /** By origin, when a write was last refused. */
  readonly refusedMs: Map<string, number>;
  /** The origins that have won or lost the volume here. Their stored fences add nothing. */
  readonly decided: Set<string>;
}

interface Arrival {
  readonly origin: string;
  readonly fence: StoredFence | undefined;
  readonly record: WriterRecord | undefined;
}

export class SoleWriters {
  private readonly clock: Clock;
  private readonly rivals = new Map<string, Rivals>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /**
   * `multiattach` is the attachment's. If an earlier release made that, it is unknown, and only the
   * attachment's own clients exclude each other.
   */
  join(
    connection: ClientConnection,
    { sinceMs, multiattach }: { sinceMs: number; multiattach: boolean | undefined },
  ): WritingClient | undefined {
    if (multiattach === true) return undefined;
    const { volume, client: peer, credential, gone, fence, record } = connection;
    const key = multiattach === false ? volume.id : `${volume.id} ${credential}`;
    const rivals: Rivals = this.rivals.get(key) ?? {
      clients: new Set(),
      refusedMs: new Map(),
      decided: new Set(),
    };
    const origin = peer.host === undefined ? `${credential} ${peer.address}` : servers;
    // An iSCSI target has a connection from each member through which its initiators came.
    const isOneClient = origin === servers || (peer.local && peer.remote === true);
    const client =
      [...rivals.clients].findLast(
        (one) => one.origin === origin && !one.isFenced && (isOneClient || one.expects(sinceMs)),
      ) ?? new WritingClient(this.clock, rivals, { origin, fence, record });
    client.connections++;
    client.isMultiConn ||= client.connections > 1;
    client.noteReady();
    rivals.clients.add(client);
    this.rivals.set(key, rivals);
    gone.addEventListener('abort', () => {
      if (--client.connections === 0) client.leave();
      if (rivals.clients.size === 0) this.rivals.delete(key);
    });
    return client;
  }
}

export class WritingClient {
  /** Its attachment and address. */
  readonly origin: string;
  connections = 0;
  isMultiConn = false;
  isFenced = false;
  private hasWritten = false;
  /** A stored fence applies to it. */
  private hadLost: boolean;
  private joinedMs = 0;
  private readonly clock: Clock;
  private readonly rivals: Rivals;
  private readonly arrival: Arrival;

  constructor(clock: Clock, rivals: Rivals, arrival: Arrival) {
    this.clock = clock;
    this.rivals = rivals;
    this.arrival = arrival;
    this.origin = arrival.origin;
    this.hadLost = arrival.fence?.isSet === true && !rivals.decided.has(this.origin);
  }

  get isAlone(): boolean {
    const { record } = this.arrival;
    const isUndecided = !this.hasWritten && (record?.hasRival === true || record?.isFenced());
    return !this.isFenced && !this.hadLost && !isUndecided && this.rivals.clients.size === 1;
  }

  /** Whether a new connection from its origin is one of its own. */
  expects(sinceMs: number): boolean {
    return this.isMultiConn || sinceMs - this.joinedMs <= togetherMs;
  }

  noteReady(): void {
    this.joinedMs = this.clock.monotonicMs();
  }

  /** Makes it the volume's writer. False if it is fenced. */
  claim(): boolean {
    if (this.hasWritten || this.isFenced) return !this.isFenced;
    this.isFenced = this.arrival.record?.isFenced() === true;
    if (this.isFenced) return false;
    const refusedMs = this.rivals.refusedMs.get(this.origin) ?? Number.NEGATIVE_INFINITY;
    const isBarred =
      (this.hadLost && this.hasWinner()) ||
      (this.clock.monotonicMs() - refusedMs < barredMs && this.hasForeignWriter());
    const others = this.others();
    this.isFenced =
      this.origin !== servers && (isBarred || others.some(({ origin }) => origin === servers));
    if (isBarred) this.arrival.fence?.store(Infinity);
    if (this.isFenced) return false;
    for (const other of others) other.isFenced ||= other.hasWritten;
    for (const other of others)
      if (other.isFenced && other.origin !== this.origin) other.storeFence(Infinity);
    if (this.arrival.fence?.isSet || this.rivals.decided.has(this.origin)) this.storeFence(0);
    this.arrival.record?.takeOver();
    this.rivals.refusedMs.delete(this.origin);
    this.hadLost = false;
    this.hasWritten = true;
    return true;
  }

  /** A loser that leaves without a refused write was a migration's source, and may return. */
  leave(): void {
    const { clients, refusedMs } = this.rivals;
    clients.delete(this);
    const hasYielded = () =>
      this.hasForeignWriter() && ![...clients].some(({ origin }) => origin === this.origin);
    if (!this.isFenced || !hasYielded()) return;
    // If the gateway is closing the connections, the writer's has ended by then too.
    void this.clock.sleep(togetherMs).then(() => {
      if (hasYielded()) this.storeFence(refusedMs.has(this.origin) ? barredMs : 0);
    });
  }

  refuse(volumeId: string): Failure {
    if (this.hasForeignWriter() || (this.hadLost && this.hasWinner()))
      this.rivals.refusedMs.set(this.origin, this.clock.monotonicMs());
    const message = `Another client has become the writer of the volume. Stop one of the two. If this one has restarted since, run: pileus volume release ${volumeId}`;
    return new Failure('denied', 'other-writer', message, { facts: { volumeId } });
  }

  private storeFence(forMs: number): void {
    this.rivals.decided.add(this.origin);
    this.arrival.fence?.store(forMs);
  }

  /** The winner may be idle, without a connection or without a write since it reconnected. */
  private hasWinner(): boolean {
    if (this.arrival.record?.hasRival === true) return true;
    return this.others().some((one) => !one.hadLost && one.origin !== this.origin);
  }

  private others(): WritingClient[] {
    return [...this.rivals.clients].filter((one) => one !== this && !one.isFenced);
  }

  private hasForeignWriter(): boolean {
    return this.others().some((one) => one.hasWritten && one.origin !== this.origin);
  }
}
