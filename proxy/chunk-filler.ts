/** Assembles one chunk of a request body in pooled, aligned memory, without its framing. */
import type { Buffer } from 'node:buffer';
import { alignedPool, assert, Filling } from '#common';
import type { BodyFraming } from '#objects';

export class ChunkFiller {
  private readonly memory: Filling;
  private readonly framing: BodyFraming | undefined;

  constructor(bytes: number, framing: BodyFraming | undefined) {
    this.memory = Filling.aligned(alignedPool, bytes);
    this.framing = framing;
  }

  get roomBytes(): number {
    return this.memory.roomBytes;
  }

  /** Lends the unfilled space for a socket read. The bytes read must be passed to `add`. */
  lendSpace(bytesMax: number): Buffer {
    return this.memory.lendSpace(bytesMax);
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

  finish(): Buffer {
    return this.memory.finish();
  }

  drop(): void {
    this.memory.drop();
  }

  /** Data read into the lent space is already in place, or is moved over the framing before it. */
  private append(data: Buffer): void {
    const count = this.memory.append(data);
    assert(count === data.length, 'the data of a part fits');
  }
}
