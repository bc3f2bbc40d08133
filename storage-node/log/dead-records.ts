/**
 * A bitmap of the log records that this process has seen replaced, with one bit per 64 bytes, in which at most one record starts.
 * Compaction skips them without an index lookup. An unmarked record may be dead or live.
 */
import type { LogPosition } from './log.ts';

const unitBits = 6;
/** Bits are kept for a stretch of 1 MiB at a time, in 2 KiB of memory. */
const stretchBits = 20;
const stretchUnits = 2 ** (stretchBits - unitBits);
/** Places in a file have 32 bits. */
const stretchesOfFile = 2 ** (32 - stretchBits);
/** 4 MiB of memory, for the 2 GiB of log in which something died first; the oldest knowledge goes. */
const stretchesMax = 2048;

export class DeadRecords {
  private readonly stretches = new Map<number, Uint8Array>();

  add({ file, offset }: LogPosition): void {
    const name = nameOf(file, offset);
    let bits = this.stretches.get(name);
    if (bits === undefined) {
      bits = new Uint8Array(stretchUnits / 8);
      this.stretches.set(name, bits);
      this.evict();
    }
    const { at, mask } = bitOf(offset);
    bits[at] = (bits[at] ?? 0) | mask;
  }

  /** It is referred to all the same. */
  delete({ file, offset }: LogPosition): void {
    const bits = this.stretches.get(nameOf(file, offset));
    const { at, mask } = bitOf(offset);
    if (bits !== undefined) bits[at] = (bits[at] ?? 0) & ~mask;
  }

  has(file: number, offset: number): boolean {
    const { at, mask } = bitOf(offset);
    return ((this.stretches.get(nameOf(file, offset))?.[at] ?? 0) & mask) !== 0;
  }

  forget(file: number): void {
    for (const name of this.stretches.keys())
      if (Math.floor(name / stretchesOfFile) === file) this.stretches.delete(name);
  }

  private evict(): void {
    if (this.stretches.size <= stretchesMax) return;
    for (const oldest of this.stretches.keys()) {
      this.stretches.delete(oldest);
      return;
    }
  }
}

function nameOf(file: number, offset: number): number {
  return file * stretchesOfFile + (offset >>> stretchBits);
}

function bitOf(offset: number): { readonly at: number; readonly mask: number } {
  const unit = (offset >>> unitBits) & (stretchUnits - 1);
  return { at: unit >>> 3, mask: 1 << (unit & 7) };
}
