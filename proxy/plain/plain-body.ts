/** A request body on the fast path. The connection pauses while its buffer is full. */
import type { Buffer } from 'node:buffer';
import type { Socket } from 'node:net';
import type { Clock } from '#common';
import { heldBytesMax, WireBody } from '../wire-body.ts';
import { ChunkedDecoder } from './chunked-decoder.ts';
import type { PlainHead } from './read-head.ts';

export interface PlainBodyParts {
  readonly socket: Socket;
  readonly head: PlainHead;
  readonly clock: Clock;
  readonly idleMs: number;
}

const none: readonly string[] = [];

export class PlainBody extends WireBody {
  isAwaited: boolean;
  private readonly socket: Socket;
  private readonly chunked: ChunkedDecoder | undefined;
  private unreadBytes: number;
  private isAbandoned = false;
  private onData: (() => void) | undefined;
  private onEnd: (() => void) | undefined;

  constructor({ socket, head, clock, idleMs }: PlainBodyParts) {
    super(head.length, clock, idleMs);
    this.socket = socket;
    this.isAwaited = head.expectsContinue;
    this.chunked = head.length === undefined ? new ChunkedDecoder() : undefined;
    this.unreadBytes = head.length ?? Number.POSITIVE_INFINITY;
  }

  get trailers(): readonly string[] {
    return this.chunked?.trailers ?? none;
  }

  /** The body's chunked framing is broken, so the connection has no next request. */
  get isMalformed(): boolean {
    return this.chunked?.isMalformed === true;
  }

  get isFull(): boolean {
    return !this.ended && this.heldBytes >= heldBytesMax;
  }

  /** Lends the memory that the next bytes belong in, while a chunk is being filled. */
  lendTarget(): Buffer | undefined {
    const { filler } = this;
    if (filler === undefined || filler.roomBytes === 0 || this.ended) return undefined;
    return this.isAbandoned ? undefined : filler.lendSpace(this.unreadBytes);
  }

  /** Returns the number of bytes consumed. `bytes` are valid only during the call. */
  arrived(bytes: Buffer): number {
    if (this.ended) return 0;
    this.onData?.();
    const used = this.chunked?.push(bytes, (data) => this.keep(data)) ?? this.keepOwn(bytes);
    if (this.chunked?.isDone ?? this.unreadBytes === 0) {
      this.end();
      this.onEnd?.();
    }
    return used;
  }

  closed(): void {
    this.gone();
    this.onEnd?.();
  }

  abandon(): void {
    this.isAbandoned = true;
    this.drop();
    this.socket.resume();
  }

  listen(onData: () => void, onEnd: () => void): void {
    this.onData = onData;
    this.onEnd = onEnd;
    if (this.ended || this.socket.destroyed) onEnd();
  }

  override close(): void {
    super.close();
    this.isAbandoned = true;
  }

  protected begin(): void {
    if (!this.isAwaited) return;
    this.isAwaited = false;
    if (this.socket.writable) this.socket.write('HTTP/1.1 100 Continue\r\n\r\n', 'latin1');
  }

  protected took(): void {
    if (!this.ended && !this.isFull && this.socket.isPaused()) this.socket.resume();
  }

  private keepOwn(bytes: Buffer): number {
    const own = bytes.length > this.unreadBytes ? bytes.subarray(0, this.unreadBytes) : bytes;
    this.unreadBytes -= own.length;
    this.keep(own);
    return own.length;
  }

  private keep(data: Buffer): void {
    if (!this.isAbandoned) this.holdCopy(data);
  }
}
