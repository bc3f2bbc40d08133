/** Buffers handshake input and returns it in pieces of a requested size. */
import type { Failure } from '#common';

export class HandshakeInput {
  private pieces: Buffer[] = [];
  private available = 0;
  private ended: Failure | undefined;
  private waiting:
    | { readonly bytes: number; resolve(piece: Buffer): void; reject(failure: Failure): void }
    | undefined;
  private readonly bytesMax: number;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** False if the unread input exceeds the limit. */
  push(piece: Buffer): boolean {
    this.pieces.push(Buffer.from(piece));
    this.available += piece.length;
    this.serve();
    return this.available <= this.bytesMax;
  }

  end(failure: Failure): void {
    this.ended ??= failure;
    this.waiting?.reject(failure);
    this.waiting = undefined;
  }

  take(bytes: number): Promise<Buffer> {
    if (this.ended !== undefined) return Promise.reject(this.ended);
    return new Promise((resolve, reject) => {
      this.waiting = { bytes, resolve, reject };
      this.serve();
    });
  }

  rest(): Buffer {
    const rest = Buffer.concat(this.pieces);
    this.pieces = [];
    this.available = 0;
    return rest;
  }

  private serve(): void {
    const waiting = this.waiting;
    if (waiting === undefined || this.available < waiting.bytes) return;
    const whole = Buffer.concat(this.pieces);
    this.pieces = [whole.subarray(waiting.bytes)];
    this.available -= waiting.bytes;
    this.waiting = undefined;
    waiting.resolve(whole.subarray(0, waiting.bytes));
  }
}
