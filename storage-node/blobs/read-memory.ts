/** Buffers that reads of rows and blobs fill, verify and lend to their caller. */
import { alignedPool, directBlockBytes, giveBack, LentBuffers, shareLoan } from '#common';

/** Up to this size, a loan costs more than an allocation. */
const unpooledBytesMax = 16 * 1024;

export class ReadMemory {
  private readonly spare: LentBuffers;

  /** `spareBytesMax` limits the ordinary buffers used while the aligned pool is exhausted. */
  constructor(spareBytesMax: number) {
    this.spare = new LentBuffers(spareBytesMax);
  }

  /** Matches the page offset of `position`: the kernel copies much slower at some others. */
  take(bytes: number, position: number): Buffer {
    if (bytes <= unpooledBytesMax) return Buffer.allocUnsafe(bytes);
    const lead = position % directBlockBytes;
    const memory = alignedPool.tryTake(lead + bytes);
    if (memory === undefined) return this.spare.lend(this.spare.take(bytes), 0, bytes);
    return narrowLoan(memory, lead, lead + bytes);
  }
}

export function narrowLoan(view: Buffer, start: number, end: number): Buffer {
  if (start === 0 && end === view.length) return view;
  const part = shareLoan(view, start, end);
  giveBack(view);
  return part;
}
