/**
 * Fences the late writes of abandoned NBD connections (../../nbd/DESIGN.md). NBD has no session ID,
 * so the holder infers the sessions of each attachment:
 *   1. Connections that are opened together, before any of them has read or written, form one.
 *   2. A session's first write supersedes all earlier connections. Readers supersede nothing.
 *   3. A superseded connection may not write if it is of another client (`sole-writer.ts`), or was
 *      in use and came through another gateway.
 *   4. Any other may be a live one of a multi-conn client. It may write what no later session has
 *      read or written, unless its end of stream follows at once.
 *   5. A forbidden write is not answered: its connection is closed, and a live client resends it.
 *   6. A client that keeps returning after that no longer supersedes connections that are busy.
 */
import { type Clock, Failure, type Logger } from '#common';
import { ByteRanges } from './byte-ranges.ts';
import type { NbdWriter } from './router.ts';
import {
  type ClientConnection,
  SoleWriters,
  togetherMs,
  type WritingClient,
} from './sole-writer.ts';

/** How long a superseded connection's next write waits for the end of its stream. */
const probationMs = 250;
/** A connection that follows a fenced write within this time may be that client's return. */
const returnMs = 10_000;
/** Nobody returns for an abandoned connection, so this many returns in a row mean live clients. */
const returnsMax = 3;

interface SessionParts {
  readonly clock: Clock;
  readonly log: Logger;
}

type Writer = ClientConnection & Pick<NbdWriter, 'cut'>;

interface Session {
  /** The open connections of earlier sessions, and whether each was in use when this one began. */
  readonly earlier: Map<SessionConnection, boolean>;
  /** What it has read before its first write. Undefined afterwards. */
  reads: ByteRanges | undefined;
  isUsed: boolean;
  joinedMs: number;
}

/** The connections that presented the same credentials. */
interface Attached {
  readonly connections: Set<SessionConnection>;
  /** When each fenced write occurred that no new connection has followed yet. */
  fencedMs: number[];
  returns: number;
}

interface Membership {
  readonly writer: Writer;
  readonly session: Session;
  readonly attached: Attached;
  /** Undefined on a multiattach volume. */
  readonly client: WritingClient | undefined;
}

export class Sessions {
  private readonly parts: SessionParts;
  private readonly writers: SoleWriters;
  private readonly attached = new Map<string, Attached>();

  constructor(parts: SessionParts) {
    this.parts = parts;
    this.writers = new SoleWriters(parts.clock);
  }

  /** `sinceMs` is when the client asked for the export. */
  join(writer: Writer, sinceMs: number, multiattach: boolean | undefined): SessionConnection {
    const key = `${writer.volume.id} ${writer.credential}`;
    const attached = this.attached.get(key) ?? { connections: new Set(), fencedMs: [], returns: 0 };
    const { connections } = attached;
    const session = sessionFor(attached, sinceMs);
    const client = this.writers.join(writer, { sinceMs, multiattach });
    const connection = new SessionConnection(this.parts, { writer, session, attached, client });
    connection.noteReady();
    this.attached.set(key, attached);
    connections.add(connection);
    writer.gone.addEventListener('abort', () => {
      connections.delete(connection);
      for (const other of connections) other.session.earlier.delete(connection);
      if (connections.size === 0) this.attached.delete(key);
    });
    return connection;
  }
}

function sessionFor(attached: Attached, sinceMs: number): Session {
  const connections = [...attached.connections];
  attached.fencedMs = attached.fencedMs.filter((atMs) => sinceMs - atMs <= returnMs);
  attached.returns = attached.fencedMs.shift() === undefined ? 0 : attached.returns + 1;
  const newest = connections.at(-1)?.session;
  const isTogether = newest?.isUsed === false && sinceMs - newest.joinedMs <= togetherMs;
  if (isTogether) return newest;
  // An abandoned connection has been silent for its client's timeout.
  const isPeer = ({ usedMs }: SessionConnection) =>
    attached.returns >= returnsMax && sinceMs - usedMs <= togetherMs;
  const superseded = connections.filter((one) => !isPeer(one));
  const earlier = new Map(superseded.map((one) => [one, one.session.isUsed]));
  return { earlier, reads: new ByteRanges(), isUsed: false, joinedMs: sinceMs };
}

export class SessionConnection {
  readonly session: Session;
  /** When its last read or write arrived. */
  usedMs = Number.NEGATIVE_INFINITY;
  /** Also if its writes were refused. */
  hasWritten = false;
  private readonly parts: SessionParts;
  private readonly writer: Writer;
  private readonly attached: Attached;
  private readonly client: WritingClient | undefined;
  /** What later sessions have read or written. */
  private readonly forbidden = new ByteRanges();
  private isSuperseded = false;
  private isOnProbation = false;
  private probation: Promise<void> | undefined;

  constructor(parts: SessionParts, of: Membership) {
    this.parts = parts;
    this.writer = of.writer;
    this.session = of.session;
    this.attached = of.attached;
    this.client = of.client;
  }

  /** Whether it neither fences another connection nor is fenced, and so needs no shared state. */
  get isIndependent(): boolean {
    return this.session.earlier.size === 0 && !this.isSuperseded && this.client?.isAlone !== false;
  }

  /** It continues in a thread whose writes this one does not see, so it counts as the writer. */
  noteMoved(): void {
    this.client?.claim();
  }

  /** The handshake is complete, so the client can open its next connection. */
  noteReady(): void {
    this.session.joinedMs = this.parts.clock.monotonicMs();
    this.client?.noteReady();
  }

  noteRead(offset: number, length: number): void {
    const { session } = this;
    session.isUsed = true;
    this.usedMs = this.parts.clock.monotonicMs();
    if (session.earlier.size === 0) return;
    if (session.reads !== undefined) session.reads.add(offset, offset + length);
    else for (const one of session.earlier.keys()) one.forbidden.add(offset, offset + length);
  }

  /** True if the write may be applied in this synchronous step. Otherwise call `admitWrite`. */
  admitWriteNow(offset: number, length: number): boolean {
    if (this.isOnProbation || this.isForbidden(offset, length)) return false;
    if (this.client?.claim() === false) return false;
    this.hasWritten = true;
    this.noteWrite(offset, length);
    return true;
  }

  /** Returns the check to make just before the write is applied, however long it is queued. */
  async admitWrite(offset: number, length: number): Promise<Pick<AbortSignal, 'throwIfAborted'>> {
    this.hasWritten = true;
    if (this.isOnProbation && !this.isForbidden(offset, length))
      this.probation ??= this.parts.clock.sleep(probationMs).then(() => {
        this.isOnProbation = false;
        this.probation = undefined;
      });
    // Also without a probation: the connection must not be closed while its input is being parsed.
    await this.probation;
    const throwIfAborted = () => {
      this.writer.gone.throwIfAborted();
      if (this.client?.isFenced === true) throw this.client.refuse(this.writer.volume.id);
      if (this.isForbidden(offset, length)) throw this.fence();
    };
    if (this.writer.gone.aborted) return { throwIfAborted };
    throwIfAborted();
    if (this.client?.claim() === false) throw this.client.refuse(this.writer.volume.id);
    this.noteWrite(offset, length);
    return { throwIfAborted };
  }

  private isForbidden(offset: number, length: number): boolean {
    return this.isSuperseded && this.forbidden.overlaps(offset, offset + length);
  }

  private noteWrite(offset: number, length: number): void {
    const { session } = this;
    const { reads, earlier } = session;
    session.reads = undefined;
    if (reads !== undefined)
      for (const [one, wasUsed] of earlier) {
        one.isSuperseded = true;
        one.isOnProbation = true;
        const hasMoved = wasUsed && one.writer.client.via !== this.writer.client.via;
        if (hasMoved || one.client !== this.client) one.forbidden.add(0, Number.POSITIVE_INFINITY);
        else one.forbidden.addAll(reads);
      }
    this.noteRead(offset, length);
  }

  private fence(): Failure {
    const { writer, attached } = this;
    const fields = { volumeId: writer.volume.id, attachment: writer.credential?.split('.')[0] };
    const message =
      'Dropped a write from an NBD connection that a newer one has replaced. If several clients write to a multiattach volume, give each its own attachment';
    this.parts.log.warn(fields, message);
    attached.fencedMs.push(this.parts.clock.monotonicMs());
    writer.cut();
    return new Failure('closed', 'nbd-gone', message);
  }
}
