/** The scattered pieces that read-ahead has requested. Each is kept until it has been read. */
import { BlockCache } from './block-cache.ts';
import type { Miss } from './read-plan.ts';

export interface PrefetchedPiece {
  readonly from: number;
  readonly length: number;
  /** This promise never rejects. */
  readonly arrival: Promise<void>;
  /** Undefined before the arrival, and if the read has failed. */
  data: Buffer | undefined;
}

export class PrefetchedPieces {
  private readonly bytesMax: number;
  /** The pieces by the key of their block, oldest first. */
  private readonly blocks = new Map<number, PrefetchedPiece[]>();
  private bytes = 0;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  add({ segment, block }: Miss, piece: PrefetchedPiece): void {
    const key = BlockCache.key(segment.cacheId, block);
    const pieces = this.blocks.get(key);
    if (pieces === undefined) this.blocks.set(key, [piece]);
    else pieces.push(piece);
    this.bytes += piece.length;
    if (this.bytes > this.bytesMax) this.evict();
  }

  /**
   * The piece that contains the miss. With `isUsed`, a piece that ends with the miss is removed.
   */
  find({ segment, block, from, length }: Miss, isUsed: boolean): PrefetchedPiece | undefined {
    const key = BlockCache.key(segment.cacheId, block);
    const pieces = this.blocks.get(key);
    const piece = pieces?.find((one) => one.from <= from && from + length <= one.from + one.length);
    if (pieces === undefined || piece === undefined) return undefined;
    if (isUsed && from + length === piece.from + piece.length) {
      this.bytes -= piece.length;
      if (pieces.length === 1) this.blocks.delete(key);
      else pieces.splice(pieces.indexOf(piece), 1);
    }
    return piece;
  }

  private evict(): void {
    for (const [key, pieces] of this.blocks) {
      if (this.bytes <= this.bytesMax * 0.75) return;
      for (const { length } of pieces) this.bytes -= length;
      this.blocks.delete(key);
    }
  }
}
