/** Reads records of known lengths from a stream of lent pieces. */
import { Buffer } from 'node:buffer';
import { giveBack } from '#common';

export class PieceReader {
  private readonly pieces: AsyncIterator<Buffer>;
  private piece: Buffer = Buffer.alloc(0);
  private at = 0;

  constructor(pieces: AsyncIterable<Buffer>) {
    this.pieces = pieces[Symbol.asyncIterator]();
  }

  /** The bytes are valid until the next call. Undefined if the stream ends before them. */
  async read(length: number): Promise<Buffer | undefined> {
    if (this.at === this.piece.length && length > 0 && !(await this.advance())) return undefined;
    if (this.at + length <= this.piece.length) {
      this.at += length;
      return this.piece.subarray(this.at - length, this.at);
    }
    const joined = Buffer.allocUnsafe(length);
    for (let filled = 0; ;) {
      const copied = this.piece.copy(joined, filled, this.at);
      this.at += copied;
      filled += copied;
      if (filled === length) return joined;
      if (!(await this.advance())) return undefined;
    }
  }

  async close(): Promise<void> {
    giveBack(this.piece);
    await this.pieces.return?.();
  }

  private async advance(): Promise<boolean> {
    giveBack(this.piece);
    const next = await this.pieces.next();
    this.piece = next.done === true ? Buffer.alloc(0) : next.value;
    this.at = 0;
    return next.done !== true;
  }
}
