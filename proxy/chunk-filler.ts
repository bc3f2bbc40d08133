/** Assembles one chunk of a request body in pooled, aligned memory, without its framing. */
import type { Buffer } from 'node:buffer';
import { alignedPool, giveBack, shareLoan } from '#common';
import type { BodyFraming } from '#objects';

export class ChunkFiller {
  private readonly memory: Buffer;
  private readonly framing: BodyFraming | undefined;
  private filledBytes = 0;

  constructor(bytes: number, framing: BodyFraming | undefined) {
    this.memory = alignedPool.take(bytes);
    this.framing = framing;
  }

  get roomBytes(): number {
    return this.memory.length - this.filledBytes;
  }

  /** Lends the unfilled space for a socket read. The bytes read must be passed to `add`. */
  lendSpace(bytesMax: number): Buffer {
    const { memory, filledBytes } = this;
    return shareLoan(memory, filledBytes, Math.min(memory.length, filledBytes + bytesMax));
  }

  /** Returns the number of input bytes consumed. Framing errors propagate. */
  add(input: Buffer): number {
    const { framing } = this;
    let used = 0;
    while (used < input.length && this.roomBytes > 0) {
      // Framing only adds bytes, so the data of this much input fits.
      const part =
        used === 0 && input.length <= this.roomBytes
          ? input
          : input.subarray(used, used + this.roomBytes);
      used += part.length;
      if (framing === undefined) this.append(part);
      else for (const data of framing.push(part)) this.append(data);
    }
    return used;
  }

  /** Lends only the filled part, never the stale bytes after it. */
  finish(): Buffer {
    if (this.roomBytes === 0) return this.memory;
    const filled = shareLoan(this.memory, 0, this.filledBytes);
    this.drop();
    return filled;
  }

  drop(): void {
    giveBack(this.memory);
  }

  /** Data read into the lent space is already in place, or is moved over the framing before it. */
  private append(data: Buffer): void {
    const { memory, filledBytes } = this;
    const isInPlace =
      data.byteOffset === memory.byteOffset + filledBytes && data.buffer === memory.buffer;
    if (!isInPlace) memory.set(data, filledBytes);
    this.filledBytes += data.length;
  }
}
