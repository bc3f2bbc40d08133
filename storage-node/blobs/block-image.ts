/** Aligns and zero-pads chunks for direct I/O. Chunks that are already aligned are not copied. */
import { alignedPool, directBlockBytes, giveBack, isAligned } from '#common';
import { totalLength } from '../checks.ts';

const copyBytesMax = 256 * 1024;

export class BlockImage {
  readonly pieces: Buffer[] = [];
  isInPlace = false;
  private readonly copies: Buffer[] = [];

  /** Undefined if the pool has no memory for the copies. */
  static of(chunks: readonly Buffer[]): BlockImage | undefined {
    const image = new BlockImage();
    if (image.add(chunks)) return image;
    image.release();
    return undefined;
  }

  release(): void {
    for (const copy of this.copies) giveBack(copy);
  }

  private add(chunks: readonly Buffer[]): boolean {
    let toCopy: Buffer[] = [];
    let offset = 0;
    for (const chunk of chunks) {
      const canStay = offset % directBlockBytes === 0 && isAligned(chunk);
      const inPlaceBytes = canStay ? chunk.length - (chunk.length % directBlockBytes) : 0;
      offset += chunk.length;
      if (inPlaceBytes > 0) {
        if (!this.addCopy(toCopy)) return false;
        toCopy = [];
        this.pieces.push(chunk.subarray(0, inPlaceBytes));
        this.isInPlace = true;
      }
      if (inPlaceBytes < chunk.length) toCopy.push(chunk.subarray(inPlaceBytes));
    }
    return this.addCopy(toCopy);
  }

  private addCopy(chunks: readonly Buffer[]): boolean {
    let left = totalLength(chunks);
    let piece: Buffer | undefined;
    let filled = 0;
    for (const chunk of chunks)
      for (let from = 0; from < chunk.length;) {
        if (piece === undefined || filled === piece.length) {
          piece = this.addPiece(Math.min(left, copyBytesMax));
          if (piece === undefined) return false;
          filled = 0;
        }
        const copied = chunk.copy(piece, filled, from);
        from += copied;
        filled += copied;
        left -= copied;
      }
    piece?.fill(0, filled);
    return true;
  }

  private addPiece(bytes: number): Buffer | undefined {
    const piece = alignedPool.tryTake(Math.ceil(bytes / directBlockBytes) * directBlockBytes);
    if (piece === undefined) return undefined;
    this.copies.push(piece);
    this.pieces.push(piece);
    return piece;
  }
}
