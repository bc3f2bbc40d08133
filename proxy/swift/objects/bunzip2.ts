/**
 * Decompresses bzip2 with backpressure. The library's own stream expands all input that it has at
 * once, at eight bytes of memory for each byte, and a block of 40 bytes can hold 45 MB of zeros.
 */
/// <reference path="./unbzip2-stream.d.ts" />
import { Buffer } from 'node:buffer';
import { setImmediate as nextTurn } from 'node:timers/promises';
import bitIterator from 'unbzip2-stream/lib/bit_iterator.js';
import bzip2 from 'unbzip2-stream/lib/bzip2.js';

const symbolsMax = 900_000;
const chunkBytes = 64 * 1024;
/** A block's input, its symbols, and its runs. */
export const bunzip2Bytes = symbolsMax * (1 + 4 + 4);

export async function* bunzip2(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const input = new Input(source);
  const symbols = new Int32Array(symbolsMax);
  const runs = new Runs();
  try {
    // Parallel compressors write several streams.
    while (await input.readAhead(4)) {
      const blockBytes = 100_000 * bzip2.header(input.bits);
      for (let crc: number | null = 0; crc !== null;) {
        // The library reads synchronously. Incompressible data grows by less than this.
        await input.readAhead(blockBytes + 25_000);
        crc = bzip2.decompress(input.bits, runs.add, symbols, blockBytes, crc);
        yield* runs.take();
        await nextTurn();
      }
    }
  } finally {
    await input.close();
  }
}

class Input {
  private readonly chunks: AsyncIterator<Buffer>;
  private readonly queue: Buffer[] = [Buffer.alloc(0)];
  private receivedBytes = 0;
  readonly bits = bitIterator(() => {
    const next = this.queue.shift();
    if (next === undefined) throw new Error('the bzip2 data ends inside a block');
    return next;
  });

  constructor(source: AsyncIterable<Buffer>) {
    this.chunks = source[Symbol.asyncIterator]();
  }

  /** False if nothing is left. */
  async readAhead(bytes: number): Promise<boolean> {
    while (this.receivedBytes - this.bits.bytesRead < bytes) {
      const next = await this.chunks.next();
      if (next.done === true) break;
      if (next.value.length > 0) this.queue.push(next.value);
      this.receivedBytes += next.value.length;
    }
    return this.receivedBytes > this.bits.bytesRead;
  }

  async close(): Promise<void> {
    await this.chunks.return?.();
  }
}

/** A block's output as runs of equal bytes, of which it has no more than symbols. */
class Runs {
  /** Each run has its byte in the lowest eight bits, and its length above them. */
  private readonly runs = new Uint32Array(symbolsMax);
  private count = 0;

  readonly add = (byte: number): void => {
    const last = this.count === 0 ? 0 : (this.runs[this.count - 1] ?? 0);
    const continues = last > 0 && (last & 0xff) === byte && last >>> 8 < chunkBytes;
    if (continues) this.runs[this.count - 1] = last + 0x100;
    else this.runs[this.count++] = 0x100 | byte;
  };

  *take(): Generator<Buffer> {
    for (let at = 0; at < this.count;) {
      const chunk = Buffer.alloc(chunkBytes);
      let filled = 0;
      for (; at < this.count; at++) {
        const run = this.runs[at] ?? 0;
        const end = filled + (run >>> 8);
        if (end > chunkBytes) break;
        while (filled < end) chunk[filled++] = run;
      }
      yield chunk.subarray(0, filled);
    }
    this.count = 0;
  }
}
