/** The chunks of a stream, from which messages are taken without copying their payloads. */
import { assert } from '../failure.ts';

export class ByteQueue {
  length = 0;
  private readonly chunks: Buffer[] = [];

  constructor(chunks: readonly Buffer[] = []) {
    for (const chunk of chunks) this.push(chunk);
  }

  /** The queue keeps `chunk`, which must not change afterwards. */
  push(chunk: Buffer): void {
    if (chunk.length === 0) return;
    this.chunks.push(chunk);
    this.length += chunk.length;
  }

  /** Views of the next `bytes`. */
  takePieces(bytes: number): Buffer[] {
    const pieces: Buffer[] = [];
    for (let left = bytes; left > 0;) {
      const [first] = this.chunks;
      assert(first !== undefined, 'no more is taken from a queue than it has');
      if (first.length > left) {
        pieces.push(first.subarray(0, left));
        this.chunks[0] = first.subarray(left);
      } else {
        pieces.push(first);
        this.chunks.shift();
      }
      left -= first.length;
    }
    this.length -= bytes;
    return pieces;
  }

  /** Copies only if the bytes span several chunks. */
  take(bytes: number): Buffer {
    return joined(this.takePieces(bytes));
  }
}

export const joined = (pieces: readonly Buffer[]): Buffer =>
  (pieces.length === 1 ? pieces[0] : undefined) ?? Buffer.concat(pieces);

export const lengthOf = (pieces: readonly Buffer[]): number =>
  pieces.reduce((sum, piece) => sum + piece.length, 0);
