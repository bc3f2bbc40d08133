/** CRC32C, which guards what is stored, and CRC64NVME, which S3 gives objects. */
import { Buffer } from 'node:buffer';
import { crc32c as byInstruction } from '@node-rs/crc32';
import { CrcEngine } from './crc-engine.ts';

/** Below this the processor's own instruction is quicker, although it takes one word at a time. */
const dividedBytesMin = 8_192;

// Loaded at their first use: many commands never need them.
let castagnoli: CrcEngine | undefined;
let nvme: CrcEngine | undefined;

/** Text is taken as UTF-8. `before`: the CRC of what came before these bytes. */
export function crc32c(data: Uint8Array | string, before = 0): number {
  if (typeof data === 'string' || data.length < dividedBytesMin) return byInstruction(data, before);
  castagnoli ??= new CrcEngine({ polynomial: 0x82f63b78n, distances: [266, 195, 178, 145, 123] });
  const { register } = castagnoli;
  register[0] = ~before;
  register[1] = 0;
  castagnoli.advance(data);
  return ~register[0] >>> 0;
}

export class Crc64Nvme {
  private low = -1;
  private high = -1;

  update(data: Uint8Array): void {
    nvme ??= new CrcEngine({
      polynomial: 0x9a6c9329ac4bc9b5n,
      distances: [876, 698, 667, 658, 523, 219, 189, 186, 139, 136],
    });
    const { register } = nvme;
    register[0] = this.low;
    register[1] = this.high;
    nvme.advance(data);
    this.low = register[0] | 0;
    this.high = register[1] | 0;
  }

  /** Big-endian. */
  digest(): Buffer {
    const sum = Buffer.allocUnsafe(8);
    sum.writeInt32BE(~this.high, 0);
    sum.writeInt32BE(~this.low, 4);
    return sum;
  }
}
