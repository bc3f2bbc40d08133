/**
 * One thread's queue of incoming messages, in shared memory. Any thread may write to it without a
 * lock or a system call.
 *
 * 1. A writer reserves units by advancing the tail, copies its message there, and then stores the
 *    message's length.
 * 2. The reader takes messages in the order of their reservations, and stops at one that has no
 *    length yet.
 * 3. A reader that has found nothing sets `asleep`. The first writer to clear it wakes the reader.
 *
 * Lengths are kept apart from the messages, so that no payload can be taken for a length. A message
 * that starts near the end runs on into a spare area instead of wrapping around.
 */
import { Buffer } from 'node:buffer';

export const inboxMessageBytesMax = 128 * 1024;

/** The first `length` of these bytes. */
export interface Encoded {
  readonly bytes: Buffer;
  readonly length: number;
}

const unitBytes = 64;
const units = 2 ** 15;
/** Indexes of 32-bit words, each on its own cache line. */
const [tailAt, headAt, asleepAt, lengthsAt] = [0, 16, 32, 48];
const dataAt = 4 * (lengthsAt + units);

export function createInboxMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(dataAt + units * unitBytes + inboxMessageBytesMax);
}

export class Inbox {
  private readonly words: Int32Array;
  private readonly data: Buffer;

  constructor(memory: SharedArrayBuffer) {
    this.words = new Int32Array(memory, 0, lengthsAt + units);
    this.data = Buffer.from(memory, dataAt);
  }

  /** Writes both parts as one message. False if the message is too large, or the inbox is full. */
  tryWrite(first: Encoded, second?: Encoded): boolean {
    const bytes = first.length + (second?.length ?? 0);
    if (bytes > inboxMessageBytesMax) return false;
    const { words } = this;
    const needed = Math.ceil(bytes / unitBytes);
    let tail: number;
    do {
      tail = Atomics.load(words, tailAt);
      if (((tail - Atomics.load(words, headAt)) | 0) + needed > units) return false;
    } while (Atomics.compareExchange(words, tailAt, tail, (tail + needed) | 0) !== tail);
    const unit = tail & (units - 1);
    first.bytes.copy(this.data, unit * unitBytes, 0, first.length);
    second?.bytes.copy(this.data, unit * unitBytes + first.length, 0, second.length);
    Atomics.store(words, lengthsAt + unit, bytes);
    return true;
  }

  /** For a writer, after one or more messages. */
  wake(): void {
    if (Atomics.exchange(this.words, asleepAt, 0) === 1) Atomics.notify(this.words, asleepAt);
  }

  /** Removes the next message, if there is one. `take` must copy the bytes that it keeps. */
  read(take: (data: Buffer, at: number) => void): boolean {
    const { words } = this;
    const head = Atomics.load(words, headAt);
    const unit = head & (units - 1);
    const bytes = Atomics.load(words, lengthsAt + unit);
    if (bytes === 0) return false;
    take(this.data, unit * unitBytes);
    Atomics.store(words, lengthsAt + unit, 0);
    Atomics.store(words, headAt, (head + Math.ceil(bytes / unitBytes)) | 0);
    return true;
  }

  /** Resolves at the next `wake`; undefined if a message waits. The wait keeps no thread alive. */
  sleep(): Promise<unknown> | undefined {
    const { words } = this;
    Atomics.store(words, asleepAt, 1);
    const unit = Atomics.load(words, headAt) & (units - 1);
    if (Atomics.load(words, lengthsAt + unit) !== 0) Atomics.store(words, asleepAt, 0);
    const waiting = Atomics.waitAsync(words, asleepAt, 1);
    return waiting.async ? waiting.value : undefined;
  }
}
