/** CRC32C for stored data. Text is encoded as UTF-8, and a second argument continues a CRC. */
import { Buffer } from 'node:buffer';
import { crc32c as portable } from '@node-rs/crc32';
import { type Crc32cOfBytes, findIsalCrc32c, isalBytesMax } from './isal-crc.ts';

const blockBytes = 65_536;
/** Below this, the call costs more than the sum. A command with only short inputs loads nothing. */
const isalBytesMin = 1024;

/**
 * `up` installs ISA-L while the cloud runs, so the search for it is repeated after this many bytes.
 */
const searchEveryBytes = 256 * 1024 * 1024;

let isal: Crc32cOfBytes | undefined;
let bytesUntilSearch = 0;

export function crc32c(data: string | Uint8Array, before = 0): number {
  if (typeof data === 'string' || data.length < isalBytesMin || data.length > isalBytesMax)
    return portable(data, before);
  if (isal !== undefined) return isal(data, before);
  bytesUntilSearch -= data.length;
  if (bytesUntilSearch < 0) [isal, bytesUntilSearch] = [findIsalCrc32c(), searchEveryBytes];
  return portable(data, before);
}

/** The CRC32C of each 64 KiB, in four bytes, little-endian. The last block may be shorter. */
export function crc32cOfBlocks(data: Uint8Array): Buffer {
  const sums = Buffer.allocUnsafe(4 * Math.ceil(data.length / blockBytes));
  for (let at = 0, to = 0; at < data.length; at += blockBytes)
    to = sums.writeUInt32LE(crc32c(data.subarray(at, at + blockBytes)), to);
  return sums;
}
