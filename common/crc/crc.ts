/** CRC32C for stored data. Text is encoded as UTF-8, and a second argument continues a CRC. */
import { Buffer } from 'node:buffer';
import { crc32c } from '@node-rs/crc32';

export { crc32c };

const blockBytes = 65_536;

/** The CRC32C of each 64 KiB, in four bytes, little-endian. The last block may be shorter. */
export function crc32cOfBlocks(data: Uint8Array): Buffer {
  const sums = Buffer.allocUnsafe(4 * Math.ceil(data.length / blockBytes));
  for (let at = 0, to = 0; at < data.length; at += blockBytes)
    to = sums.writeUInt32LE(crc32c(data.subarray(at, at + blockBytes)), to);
  return sums;
}
