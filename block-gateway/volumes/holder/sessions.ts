/**
 * Fences the late writes of abandoned NBD connections (../../nbd/DESIGN.md). One secret stands for
 * one client, so the first write of a connection supersedes all earlier connections with that
 * secret. With multi-conn, a client has several live connections, and the rule is narrower:
 *   1. Connections that are opened before any of them has read or written form one session.
 *   2. A superseded connection may still write what no later session has read or written.
 */
import { Failure, type Logger } from '#common';
import type { NbdClient } from '../../nbd/exports.ts';
import { ByteRanges } from './byte-ranges.ts';

/** Whether a connection's attachment holds the volume (`seats.ts`). */
export interface WriteRight {
  isHeld(): boolean;
  /** The connection's client may have cached data that the volume no longer has. */
  isFenced(): boolean;
  /** Fails with `denied` if the connection may not write. */
  acquire(): Promise<void>;
}

export interface Writer {
  readonly volume: { readonly id: string };
  readonly client: NbdClient;
  /** `ID.NONCE` of the connection's attachment, if it has one. */
  readonly credential: string | undefined;
  /** Aborted when the connection has ended. */
  readonly gone: AbortSignal;
  cut(): void;
}

interface Session {
  /** The open connections of earlier sessions. */
  readonly earlier: Set<SessionConnection>;
  hasWritten: boolean;
  isUsed: boolean;
}

interface Membership {
  readonly writer: Writer;
  readonly right: WriteRight;
  readonly isMultiConn: boolean;
}

export class Sessions {
  private readonly log: Logger;
  /** The connections that presented the same credentials, oldest first. */
  private readonly attached = new Map<string, Set<SessionConnection>>();

  constructor(log: Logger) {
    this.log = log;
  }

  join(membership: Membership): SessionConnection {
    const { writer, isMultiConn } = membership;
    const key = `${writer.volume.id} ${writer.credential}`;
    const connections = this.attached.get(key) ?? new Set();
    const newest = [...connections].at(-1)?.session;
    const session =
      isMultiConn && newest?.isUsed === false
        ? newest
        : { earlier: new Set(connections), hasWritten: false, isUsed: false };
    const connection = new SessionConnection(this.log, membership, session);
    this.attached.set(key, connections.add(connection));
    writer.gone.addEventListener('abort', () => {
      connections.delete(connection);
      for (const other of connections) other.session.earlier.delete(connection);
      if (connections.size === 0) this.attached.delete(key);
    });
    return connection;
  }
}

export class SessionConnection {
  readonly session: Session;
  readonly right: WriteRight;
  private readonly log: Logger;
  private readonly writer: Writer;
  private readonly isMultiConn: boolean;
  /** With multi-conn, what later sessions have read or written. */
  private readonly forbidden = new ByteRanges();
  private isSuperseded = false;

  constructor(log: Logger, { writer, right, isMultiConn }: Membership, session: Session) {
    this.log = log;
    this.writer = writer;
    this.right = right;
    this.isMultiConn = isMultiConn;
    this.session = session;
  }

  /** Whether the connection neither fences another nor is fenced, and so needs no shared state. */
  get isIndependent(): boolean {
    return this.session.earlier.size === 0 && !this.isSuperseded && !this.right.isFenced();
  }

  /** The connection can never write again. */
  get isReplaced(): boolean {
    return this.isSuperseded && !this.isMultiConn;
  }

  noteRead(offset: number, length: number): void {
    const { session } = this;
    session.isUsed = true;
    if (this.isMultiConn)
      for (const one of session.earlier) one.forbidden.add(offset, offset + length);
  }

  /** True if the write may be applied in this synchronous step. Otherwise call `admitWrite`. */
  admitWriteNow(offset: number, length: number): boolean {
    if (!this.right.isHeld() || this.isForbidden(offset, length)) return false;
    this.noteWrite(offset, length);
    return true;
  }

  /** Returns the check to make just before the write is applied, however long it is queued. */
  async admitWrite(offset: number, length: number): Promise<Pick<AbortSignal, 'throwIfAborted'>> {
    // Always waits: the connection must not be closed while its input is being parsed.
    await (this.isReplaced || this.right.isHeld() || this.right.acquire());
    const throwIfAborted = () => {
      this.writer.gone.throwIfAborted();
      if (this.isForbidden(offset, length)) throw this.refusal();
    };
    if (this.writer.gone.aborted) return { throwIfAborted };
    throwIfAborted();
    this.noteWrite(offset, length);
    return { throwIfAborted };
  }

  private isForbidden(offset: number, length: number): boolean {
    return (
      this.isSuperseded && (this.isReplaced || this.forbidden.overlaps(offset, offset + length))
    );
  }

  private noteWrite(offset: number, length: number): void {
    const { session } = this;
    if (!session.hasWritten) for (const one of session.earlier) one.isSuperseded = true;
    session.hasWritten = true;
    this.noteRead(offset, length);
  }

  /** A plain client stays connected, or it would reconnect and then supersede its successor. */
  private refusal(): Failure {
    const { client, credential, volume, cut } = this.writer;
    const message =
      'Refused a write from an NBD connection that a newer one has replaced. Give each host its own export. For one client with several connections, set gateway.nbdMultiConn';
    this.log.warn({ volumeId: volume.id, attachment: credential?.split('.')[0] }, message);
    // An iSCSI initiator may return to this member, and then logs in again.
    const resends = this.isMultiConn || (client.local && client.remote === true);
    if (!resends) return new Failure('denied', 'other-writer', message);
    cut();
    return new Failure('closed', 'nbd-gone', message);
  }
}
