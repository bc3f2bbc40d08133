/** A write payload that arrives in pieces, in reserved device memory or else a pooled buffer. */
import { assert } from '#common';
import type { NbdDevice, Reservation } from './exports.ts';
import type { IoBuffers } from './reply-writer.ts';

export class Payload {
  private readonly length: number;
  private readonly buffers: IoBuffers;
  private reservation: Reservation | undefined;
  private buffer: Buffer | undefined;
  private unfilled: Buffer[];
  missingBytes: number;

  constructor(
    { offset, length }: { readonly offset: number; readonly length: number },
    device: NbdDevice,
    buffers: IoBuffers,
  ) {
    this.length = length;
    this.missingBytes = length;
    this.buffers = buffers;
    this.reservation = device.reserve?.(offset, length, this.move);
    if (this.reservation === undefined) this.buffer = buffers.take(length);
    this.unfilled = this.buffer ? [this.buffer.subarray(0, length)] : [...this.reserved];
  }

  /** The memory for the missing bytes, valid until the next await. */
  get targets(): readonly Buffer[] {
    return this.unfilled;
  }

  /** Records that `bytes` were written to `targets`. */
  advance(bytes: number): void {
    this.missingBytes -= bytes;
    for (let left = bytes; left > 0;) {
      const first = this.unfilled.shift();
      assert(first !== undefined, 'a payload receives no more than its length');
      if (left < first.length) this.unfilled.unshift(first.subarray(left));
      left -= first.length;
    }
  }

  /** Returns the number of bytes consumed. */
  copy(bytes: Buffer, at: number): number {
    let from = at;
    for (const target of this.unfilled) {
      if (from === bytes.length) break;
      from += bytes.copy(target, 0, from);
    }
    this.advance(from - at);
    return from - at;
  }

  /** Applies the payload in place if possible. Otherwise returns it, for an ordinary write. */
  commit(): Buffer | undefined {
    assert(this.missingBytes === 0, 'only a complete payload is written');
    if (this.reservation?.commit() === true) return undefined;
    const { reservation } = this;
    this.move();
    reservation?.cancel();
    return this.buffer;
  }

  discard(): void {
    this.reservation?.cancel();
    if (this.buffer !== undefined) this.buffers.giveBack(this.buffer);
    this.reservation = undefined;
    this.buffer = undefined;
  }

  private get reserved(): readonly Buffer[] {
    return this.reservation?.views ?? [];
  }

  private readonly move = (): void => {
    if (this.reservation === undefined) return;
    const buffer = this.buffers.take(this.length);
    const received = buffer.subarray(0, this.length - this.missingBytes);
    let at = 0;
    for (const view of this.reserved) at += view.copy(received, at);
    this.reservation = undefined;
    this.buffer = buffer;
    this.unfilled = [buffer.subarray(at, this.length)];
  };
}
