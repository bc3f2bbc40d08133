/** Reads whole blobs from a hard disk one at a time, in the order in which they lie on it. */
import { type BlobInfo, sliceOfBlob } from '#wire';

export type Place = Pick<BlobInfo, 'id' | 'position'>;

/** Rows keep their order, and come before blobs. */
export const placeOfRows: Place = { id: '' };

/** The items that a check probes at once. A queue can sort only the reads that wait in it. */
export const sortedItemsMax = 128;

interface Waiter {
  readonly blob: Place;
  readonly start: () => void;
}

export class ReadQueue {
  private isReading = false;
  private readonly waiting: Waiter[] = [];

  async within<T>(blob: Place, read: () => Promise<T>): Promise<T> {
    if (this.isReading) await new Promise<void>((start) => this.waiting.push({ blob, start }));
    this.isReading = true;
    try {
      return await read();
    } finally {
      const next = this.waiting.sort(inDiskOrder).shift();
      if (next === undefined) this.isReading = false;
      else next.start();
    }
  }
}

function inDiskOrder({ blob: one }: Waiter, { blob: other }: Waiter): number {
  return sliceOfBlob(one.id) - sliceOfBlob(other.id) || (one.position ?? 0) - (other.position ?? 0);
}
