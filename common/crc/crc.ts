/** CRC32C, which guards what is stored, and CRC64NVME, which S3 gives objects, each by the fastest implementation that passes its self-test. */
import { Buffer } from 'node:buffer';
import { crc32c as byInstruction } from '@node-rs/crc32';
import { implementations } from '../native/implementations.ts';

/** Below this the call costs more than the bytes, and a command that sums nothing longer loads no library. */
const chosenBytesMin = 256;

/** Text is taken as UTF-8. `before`: the CRC of what came before these bytes. */
export function crc32c(data: Uint8Array | string, before = 0): number {
  if (typeof data === 'string' || data.length < chosenBytesMin) return byInstruction(data, before);
  return implementations().crc32c.crc32c(data, before);
}

export class Crc64Nvme {
  private readonly sum = new Uint32Array(2);

  update(data: Uint8Array): void {
    if (data.length > 0) implementations().crc64nvme.crc64(data, this.sum);
  }

  /** Big-endian. */
  digest(): Buffer {
    const sum = Buffer.allocUnsafe(8);
    sum.writeUInt32BE(this.sum[1] ?? 0, 0);
    sum.writeUInt32BE(this.sum[0] ?? 0, 4);
    return sum;
  }
}
