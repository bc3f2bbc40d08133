/** Self-describing bodies: any range identifies its object, its write and its offset. */
import { crc32 } from 'node:zlib';
import { noise } from '#common/testing/noise';

const labelBytes = 64;
const blockBytes = 4096;
/** Any range of this length contains a complete label. */
export const rangeBytesMin = 2 * labelBytes;

export function bodyOf(name: string, write: number, length: number): Buffer {
  return masked(name, stretchOf(name, write, 0, length), 0);
}

/** The write that these bytes at `offset` belong to. Undefined for none or several. */
export function writeOf(name: string, read: Buffer, offset: number): number | undefined {
  const bytes = masked(name, read, offset);
  const first = (labelBytes - (offset % labelBytes)) % labelBytes;
  const label = bytes.toString('latin1', first, first + labelBytes);
  const write = Number(/^\S+ (\d+) \d+ *\n$/.exec(label)?.[1]);
  if (!Number.isInteger(write)) return undefined;
  return stretchOf(name, write, offset, bytes.length).equals(bytes) ? write : undefined;
}

const mask = noise(65_536, 'mask');

/** Half of the names get bodies that do not compress. Masking twice restores the bytes. */
function masked(name: string, bytes: Buffer, offset: number): Buffer {
  if (crc32(name) % 2 === 0) return bytes;
  const result = Buffer.alloc(bytes.length);
  for (let at = 0; at < bytes.length; at++)
    result[at] = (bytes[at] ?? 0) ^ (mask[(offset + at) & 0xffff] ?? 0);
  return result;
}

function stretchOf(name: string, write: number, offset: number, length: number): Buffer {
  const first = Math.floor(offset / blockBytes);
  const last = Math.floor((offset + length) / blockBytes);
  const blocks = Array.from({ length: last - first + 1 }, (_, at) => {
    const label = `${name} ${write} ${first + at}`.padEnd(labelBytes - 1);
    return Buffer.alloc(blockBytes, `${label}\n`, 'latin1');
  });
  const skip = offset - first * blockBytes;
  return Buffer.concat(blocks).subarray(skip, skip + length);
}
