/**
 * Batches a connection's replies into one write per event loop iteration. All connections share the
 * buffers, so a reply's memory is given out with canaries, and is not sent while a canary is left.
 */

import { nextTick } from 'node:process';
import type { Duplex } from 'node:stream';
import {
  assert,
  Failure,
  giveBack,
  hasCanaries,
  LentBuffers,
  lendForeign,
  plantCanaries,
  poison,
  shrinkWhenIdle,
} from '#common';
import { chunk, replyFlagDone, simpleReplyMagic, structuredReplyMagic } from '#common/nbd/protocol';
import type { StatusRun } from './exports.ts';

const bufferBytes = 1024 * 1024 + 4096;
const sparesMax = 24;
/** The unused memory that is kept for requests of other sizes. */
const otherBytesMax = 32 * 1024 * 1024;
/** Copying a reply up to this size into the batch costs less than a write of its own. */
const copiedBytesMax = 33 * 1024;

/** Pooled buffers for replies and payloads, which save a 1 MiB allocation per request. */
export class IoBuffers {
  private readonly spares: Buffer[] = [];
  private readonly others = new LentBuffers(otherBytesMax);

  constructor() {
    shrinkWhenIdle(this);
  }

  shrink(): number {
    return this.spares.splice(0).length * bufferBytes;
  }

  /** At least `bytes` long. */
  take(bytes = bufferBytes): Buffer {
    if (bytes > bufferBytes) return this.takeExactly(bytes);
    return this.spares.pop() ?? Buffer.allocUnsafeSlow(bufferBytes);
  }

  /** Exactly `bytes` long. Only a size near that of a spare buffer uses a spare. */
  takeExactly(bytes: number): Buffer {
    if (bytes <= bufferBytes / 2 || bytes > bufferBytes)
      return lendForeign(this.others.lend(this.others.take(bytes), 0, bytes));
    return this.take().subarray(0, bytes);
  }

  /** Takes any view of a buffer: the part that was used. The buffer must not be used afterwards. */
  giveBack(buffer: Buffer): void {
    if (buffer.buffer.byteLength !== bufferBytes) giveBack(buffer);
    else if (this.spares.length < sparesMax) {
      poison(buffer);
      this.spares.push(Buffer.from(buffer.buffer));
    }
  }
}

/** The client's opaque 64-bit request ID. */
export interface Cookie {
  readonly high: number;
  readonly low: number;
}

export class ReplyWriter {
  private readonly socket: Duplex;
  private readonly buffers: IoBuffers;
  /** Called when a socket write completes. */
  private readonly sent: () => void;
  private current: Buffer | undefined;
  private used = 0;
  private scheduled = false;
  unsentBytes = 0;

  constructor(socket: Duplex, buffers: IoBuffers, sent: () => void) {
    this.socket = socket;
    this.buffers = buffers;
    this.sent = sent;
  }

  /** Space for the next reply. Undefined if it exceeds a pooled buffer. */
  reserve(bytes: number): { readonly buffer: Buffer; readonly at: number } | undefined {
    if (bytes > bufferBytes) return undefined;
    if (this.current !== undefined && this.used + bytes > bufferBytes) this.flush();
    this.current ??= this.buffers.take();
    plantCanaries(this.current, this.used, this.used + bytes);
    return { buffer: this.current, at: this.used };
  }

  /** Queues the reply that was written into the last reservation. */
  commit(bytes: number): void {
    assert(this.current !== undefined, 'a reply was reserved');
    checkFilled(this.current, this.used, this.used + bytes);
    this.used += bytes;
    this.unsentBytes += bytes;
    this.schedule();
  }

  simple(cookie: Cookie, error: number): void {
    const slot = this.reserve(16);
    if (slot === undefined) return;
    writeSimpleHeader(slot.buffer, slot.at, cookie, error);
    this.commit(16);
  }

  /** The error reply to READ or BLOCK_STATUS when structured replies were negotiated. */
  structuredError(cookie: Cookie, error: number): void {
    const slot = this.reserve(26);
    if (slot === undefined) return;
    writeChunkHeader(slot.buffer, slot.at, chunk.error, cookie, 6);
    slot.buffer.writeUInt32BE(error, slot.at + 20);
    slot.buffer.writeUInt16BE(0, slot.at + 24);
    this.commit(26);
  }

  /** The reply to an empty read, since a data chunk needs at least one byte. */
  none(cookie: Cookie): void {
    const slot = this.reserve(20);
    if (slot === undefined) return;
    writeChunkHeader(slot.buffer, slot.at, chunk.none, cookie, 0);
    this.commit(20);
  }

  hole(cookie: Cookie, offset: number, length: number): void {
    const slot = this.reserve(32);
    if (slot === undefined) return;
    writeChunkHeader(slot.buffer, slot.at, chunk.offsetHole, cookie, 12);
    writeOffset(slot.buffer, slot.at + 20, offset);
    slot.buffer.writeUInt32BE(length, slot.at + 28);
    this.commit(32);
  }

  /** The reply for one context. `done` marks the last context. */
  blockStatus(
    cookie: Cookie,
    status: { readonly id: number; readonly runs: readonly StatusRun[]; readonly done: boolean },
  ): void {
    const { id, runs, done } = status;
    const bytes = 24 + runs.length * 8;
    const slot = this.reserve(bytes);
    if (slot === undefined) return;
    writeChunkHeader(slot.buffer, slot.at, chunk.blockStatus, cookie, bytes - 20);
    if (!done) slot.buffer.writeUInt16BE(0, slot.at + 4);
    slot.buffer.writeUInt32BE(id, slot.at + 20);
    for (const [index, run] of runs.entries()) {
      slot.buffer.writeUInt32BE(run.bytes, slot.at + 24 + index * 8);
      slot.buffer.writeUInt32BE(run.flags, slot.at + 28 + index * 8);
    }
    this.commit(bytes);
  }

  /** Space for a reply that is filled later, and then passed to `own`. */
  reserveOwn(bytes: number): Buffer {
    const buffer = this.buffers.takeExactly(bytes);
    plantCanaries(buffer, 0, bytes);
    return buffer;
  }

  own(bytes: Buffer): void {
    checkFilled(bytes, 0, bytes.length);
    const slot = bytes.length <= copiedBytesMax ? this.reserve(bytes.length) : undefined;
    if (slot !== undefined) {
      this.commit(bytes.copy(slot.buffer, slot.at));
      this.buffers.giveBack(bytes);
      return;
    }
    this.flush();
    this.unsentBytes += bytes.length;
    this.write(bytes);
  }

  flush(): void {
    const { current, used } = this;
    if (current === undefined) return;
    this.current = undefined;
    this.used = 0;
    if (used === 0) this.buffers.giveBack(current.subarray(0, 0));
    else this.write(current.subarray(0, used));
  }

  private write(bytes: Buffer): void {
    this.socket.write(bytes, (error) => {
      this.unsentBytes -= bytes.length;
      // After an error the kernel may still read the buffer, so it is not reused.
      if (error === null || error === undefined) this.buffers.giveBack(bytes);
      this.sent();
    });
  }

  private schedule(): void {
    if (this.scheduled) return;
    this.scheduled = true;
    // A tick runs after the pending promise callbacks, so their replies share one write.
    nextTick(() => {
      this.scheduled = false;
      this.flush();
    });
  }
}

/**
 * This check fails only one request. An assertion would let that request stop all volumes of the
 * gateway.
 */
function checkFilled(buffer: Buffer, from: number, until: number): void {
  if (!hasCanaries(buffer, from, until)) return;
  const message = 'A volume read left a part of its reply unwritten. Report this as a bug';
  throw new Failure('corrupt', 'reply-unfilled', message);
}

/** The header before the data of a READ. */
export function writeReadHead(
  target: Buffer,
  at: number,
  request: Cookie & { readonly offset: number; readonly length: number },
  isStructured: boolean,
): void {
  if (isStructured) {
    writeChunkHeader(target, at, chunk.offsetData, request, request.length + 8);
    writeOffset(target, at + 20, request.offset);
  } else writeSimpleHeader(target, at, request, 0);
}

function writeSimpleHeader(target: Buffer, at: number, cookie: Cookie, error: number): void {
  writeWord(target, at, simpleReplyMagic);
  writeWord(target, at + 4, error);
  writeCookie(target, at + 8, cookie);
}

function writeChunkHeader(
  target: Buffer,
  at: number,
  type: number,
  cookie: Cookie,
  length: number,
): void {
  writeWord(target, at, structuredReplyMagic);
  writeWord(target, at + 4, (replyFlagDone << 16) | type);
  writeCookie(target, at + 8, cookie);
  writeWord(target, at + 16, length);
}

function writeOffset(target: Buffer, at: number, offset: number): void {
  writeWord(target, at, Math.floor(offset / 2 ** 32));
  writeWord(target, at + 4, offset % 2 ** 32);
}

function writeCookie(target: Buffer, at: number, cookie: Cookie): void {
  writeWord(target, at, cookie.high);
  writeWord(target, at + 4, cookie.low);
}

/** The argument checks of `writeUInt32BE` would be a fifteenth of a small read. */
function writeWord(target: Buffer, at: number, value: number): void {
  target[at] = value >>> 24;
  target[at + 1] = value >>> 16;
  target[at + 2] = value >>> 8;
  target[at + 3] = value;
}
