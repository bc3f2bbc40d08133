/** Object bodies that identify the write which produced them. */
import { Buffer } from 'node:buffer';
import type { Clock } from '#common';

export class Contents {
  private readonly lengths: number[] = [];
  private readonly times: number[] = [];
  private readonly time: Pick<Clock, 'monotonicMs'>;

  constructor(time: Pick<Clock, 'monotonicMs'>) {
    this.time = time;
  }

  /** A lower bound for the write's time. Zero for an unacknowledged delete marker. */
  madeMs(write: number | undefined): number {
    return this.times[write ?? -1] ?? 0;
  }

  /** Creates the body of a new write, of at least 20 bytes. */
  make(length: number): { readonly write: number; readonly bytes: Buffer } {
    const write = this.lengths.length;
    this.lengths.push(Math.max(length, 20));
    this.times.push(this.time.monotonicMs());
    return { write, bytes: this.bytesOf(write) };
  }

  bytesOf(write: number): Buffer {
    return Buffer.alloc(this.lengths[write] ?? 0, `write ${write} `);
  }

  /** The write that produced exactly these bytes, if any. */
  writeOf(bytes: Buffer): number | undefined {
    const write = Number(/^write (\d+) /.exec(bytes.toString('latin1', 0, 20))?.[1] ?? -1);
    return this.bytesOf(write).equals(bytes) && bytes.length > 0 ? write : undefined;
  }
}
