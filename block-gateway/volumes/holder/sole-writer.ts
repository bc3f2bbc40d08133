/**
 * Allows a volume one writing client at a time (../../nbd/DESIGN.md):
 *   1. Connections are grouped into clients, by their attachment, address and time of arrival.
 *   2. A client's first write fences every other client that has written.
 *   3. A fenced client's writes fail. It is not disconnected, so it has no cause to reconnect.
 *   4. If it reconnects anyway, from another origin than the writer's, it is fenced again.
 *   5. Servers are one client, which no other can fence.
 */
import { type Clock, Failure } from '#common';
import type { NbdWriter } from './router.ts';

/** The longest pause between a multi-conn client's handshakes. Request timeouts are longer. */
export const togetherMs = 2000;
/** How long an origin cannot take the volume back, counted from its last refused write. */
const barredMs = 3_600_000;
const servers = 'servers';

export type ClientConnection = Pick<NbdWriter, 'client' | 'credential' | 'gone'> & {
  readonly volume: { readonly id: string };
};

/** The clients of which only one may write. */
interface Rivals {
  readonly clients: Set<WritingClient>;
  /** By origin, when a write was last refused. */
  readonly refusedMs: Map<string, number>;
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
    const { volume, client: peer, credential, gone } = connection;
    const key = multiattach === false ? volume.id : `${volume.id} ${credential}`;
    const rivals: Rivals = this.rivals.get(key) ?? { clients: new Set(), refusedMs: new Map() };
    const origin = peer.host === undefined ? `${credential} ${peer.address}` : servers;
    // An iSCSI target has a connection from each member through which its initiators came.
    const isOneClient = origin === servers || (peer.local && peer.remote === true);
    const client =
      [...rivals.clients].findLast(
        (one) => one.origin === origin && !one.isFenced && (isOneClient || one.expects(sinceMs)),
      ) ?? new WritingClient(this.clock, rivals, origin);
    client.connections++;
    client.isMultiConn ||= client.connections > 1;
    client.noteReady();
    rivals.clients.add(client);
    this.rivals.set(key, rivals);
    gone.addEventListener('abort', () => {
      if (--client.connections === 0) rivals.clients.delete(client);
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
  private joinedMs = 0;
  private readonly clock: Clock;
  private readonly rivals: Rivals;

  constructor(clock: Clock, rivals: Rivals, origin: string) {
    this.clock = clock;
    this.rivals = rivals;
    this.origin = origin;
  }

  get isAlone(): boolean {
    return !this.isFenced && this.rivals.clients.size === 1;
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
    const refusedMs = this.rivals.refusedMs.get(this.origin) ?? Number.NEGATIVE_INFINITY;
    const isBarred = this.clock.monotonicMs() - refusedMs < barredMs && this.hasForeignWriter();
    const others = this.others();
    this.isFenced =
      this.origin !== servers && (isBarred || others.some(({ origin }) => origin === servers));
    if (this.isFenced) return false;
    for (const other of others) other.isFenced ||= other.hasWritten;
    this.hasWritten = true;
    return true;
  }

  refuse(volumeId: string): Failure {
    if (this.hasForeignWriter()) this.rivals.refusedMs.set(this.origin, this.clock.monotonicMs());
    const message =
      'Another client has become the writer of the volume. Stop one of the two, or use a multiattach volume';
    return new Failure('denied', 'other-writer', message, { facts: { volumeId } });
  }

  private others(): WritingClient[] {
    return [...this.rivals.clients].filter((one) => one !== this && !one.isFenced);
  }

  private hasForeignWriter(): boolean {
    return this.others().some((one) => one.hasWritten && one.origin !== this.origin);
  }
}
