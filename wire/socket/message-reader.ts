/**
 * Splits a socket's bytes into messages, each with a 4-byte big-endian length. Length 0 is a
 * keepalive. Large messages are received into their final buffer, and small messages are copied
 * from a reused buffer.
 *
 * A request's payload goes into aligned memory, from which a device writes it without a copy. To
 * locate it, the prefix of a large message is buffered before its memory is chosen.
 */
import { alignedPool, Filling, type LentBuffers } from '#common';
import { badMessage } from '../codec/decoder.ts';
import { findPayload, payloadBytesMin } from '../codec/payload.ts';

export const lengthBytes = 4;
const receiveBytes = 64 * 1024;
/** Smaller messages get a part of Node's buffer pool. */
const ownMemoryMin = 4096;
/** A smaller remainder is not worth a separate read. */
const directBytesMin = 16 * 1024;
/** Large enough for the key and metadata of nearly every row. */
const prefixBytes = 2048;

export interface MessageReaderParts {
  readonly bytesMax: number;
  readonly buffers: LentBuffers;
  readonly take: (message: Buffer, payload?: Buffer) => void;
}

export class MessageReader {
  private readonly parts: MessageReaderParts;
  private readonly received = Buffer.allocUnsafeSlow(receiveBytes);
  private readonly head = Buffer.alloc(lengthBytes);
  private headFilled = 0;
  private readonly prefix = Buffer.alloc(prefixBytes);
  private messageBytes = 0;
  /** The buffer being filled: the prefix, a whole message, or a payload. */
  private message: Filling | undefined;
  private isInPrefix = false;
  private beforePayload: Buffer | undefined;
  private stopped = false;

  constructor(parts: MessageReaderParts) {
    this.parts = parts;
  }

  nextBuffer(): Buffer {
    return this.findTarget() ?? this.received;
  }

  /** The rest of a large message, if it is worth a read of its own. `grow` reports that read. */
  findTarget(): Buffer | undefined {
    const { message } = this;
    if (message === undefined || this.stopped || message.roomBytes < directBytesMin)
      return undefined;
    return message.space();
  }

  /** Call after `count` bytes were read into `target`, the buffer that the reader offered. */
  arrived(target: Buffer, count: number): void {
    if (target.buffer === this.received.buffer) this.push(this.received.subarray(0, count));
    else this.grow(count);
  }

  /** Copies bytes from another buffer. After a bad-message failure the reader is unusable. */
  push(bytes: Buffer): void {
    for (let at = 0; at < bytes.length && !this.stopped;) {
      if (this.message === undefined) {
        at += this.readHead(bytes, at);
        continue;
      }
      at += this.message.append(bytes, at);
      this.endIfFull(this.message);
    }
  }

  /** Delivers no more messages, not even from bytes that were already pushed. */
  stop(): void {
    this.stopped = true;
  }

  /** Call only once the socket is closed, and can no longer write into the buffer. */
  close(): void {
    this.stop();
    this.message?.drop();
    this.message = undefined;
  }

  private readHead(bytes: Buffer, at: number): number {
    const count = bytes.copy(this.head, this.headFilled, at);
    this.headFilled += count;
    if (this.headFilled === lengthBytes) {
      this.headFilled = 0;
      this.begin(this.head.readUInt32BE());
    }
    return count;
  }

  private begin(length: number): void {
    if (length === 0) return;
    if (length > this.parts.bytesMax) throw badMessage('exceeds the size limit');
    this.messageBytes = length;
    this.isInPrefix = length > payloadBytesMin;
    this.message = this.isInPrefix ? new Filling(this.prefix) : this.memoryFor(length);
  }

  private memoryFor(length: number): Filling {
    if (length < ownMemoryMin) return new Filling(Buffer.allocUnsafe(length));
    return Filling.spare(this.parts.buffers, length);
  }

  grow(count: number): void {
    const { message } = this;
    if (message === undefined || this.stopped) return;
    message.noteRead(count);
    this.endIfFull(message);
  }

  private endIfFull(message: Filling): void {
    if (message.roomBytes > 0) return;
    if (this.isInPrefix) {
      this.leavePrefix();
      return;
    }
    const { beforePayload } = this;
    this.message = undefined;
    this.beforePayload = undefined;
    if (beforePayload === undefined) this.parts.take(message.finish());
    else this.parts.take(beforePayload, message.finish());
  }

  private leavePrefix(): void {
    const { prefix, messageBytes } = this;
    const start = findPayload(prefix, messageBytes);
    if (start === undefined) this.message = this.memoryFor(messageBytes);
    else {
      this.beforePayload = Buffer.from(prefix.subarray(0, start));
      this.message = Filling.aligned(alignedPool, messageBytes - start);
    }
    this.isInPrefix = false;
    this.message.append(prefix, start);
  }
}
