/**
 * A bitmap of the log records that died since startup, which compaction skips without a lookup. One
 * bit covers 64 bytes, where at most one record starts. An unmarked record may also be dead.
 */
import type { LogPosition } from './log.ts';

const unitBits = 6;
/** The bitmap is allocated in pieces of 2 KiB, each for 1 MiB of log. */
const stretchBits = 20;
const stretchUnits = 2 ** (stretchBits - unitBits);
/** File offsets have 32 bits. */
const stretchesOfFile = 2 ** (32 - stretchBits);
/** 4 MiB of memory covers 2 GiB of log. The oldest pieces are evicted. */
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

  /** Marks the record as live again. */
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
