/** CRC32C for stored data and CRC64NVME for S3, each by the fastest implementation. */
import { Buffer } from 'node:buffer';
import { crc32c as byInstruction } from '@node-rs/crc32';
import { implementations } from '../native/implementations.ts';

/** Below this size the native call costs more than it saves, and no library is loaded. */
const chosenBytesMin = 256;

/** Text is encoded as UTF-8. `before` is the CRC of the preceding bytes. */
export function crc32c(data: Uint8Array | string, before = 0): number {
  if (typeof data === 'string' || data.length < chosenBytesMin) return byInstruction(data, before);
  return implementations().crc32c.crc32c(data, before);
}

/** For large data that is not in the CPU cache, as after a direct read. */
export function coldCrc32c(data: Uint8Array): number {
  return implementations().coldCrc32c?.crc32c(data, 0) ?? crc32c(data);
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
