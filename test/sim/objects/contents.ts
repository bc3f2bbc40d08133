/** The bytes of every write: each has its own, and they say whose they are. */
import { Buffer } from 'node:buffer';
import type { Clock } from '#common';

export class Contents {
  private readonly lengths: number[] = [];
  private readonly times: number[] = [];
  private readonly time: Pick<Clock, 'monotonicMs'>;

  constructor(time: Pick<Clock, 'monotonicMs'>) {
    this.time = time;
  }

  /** No version of this write is older. Zero for a marker of which nobody was told. */
  madeMs(write: number | undefined): number {
    return this.times[write ?? -1] ?? 0;
  }

  /** Of a new write, so many bytes or a few more. */
  make(length: number): { readonly write: number; readonly bytes: Buffer } {
    const write = this.lengths.length;
    this.lengths.push(Math.max(length, 20));
    this.times.push(this.time.monotonicMs());
    return { write, bytes: this.bytesOf(write) };
  }

  bytesOf(write: number): Buffer {
    return Buffer.alloc(this.lengths[write] ?? 0, `write ${write} `);
  }

  /** Whose bytes they are, whole and in order; undefined when they are nobody's. */
  writeOf(bytes: Buffer): number | undefined {
    const write = Number(/^write (\d+) /.exec(bytes.toString('latin1', 0, 20))?.[1] ?? -1);
    return this.bytesOf(write).equals(bytes) && bytes.length > 0 ? write : undefined;
  }
}
