/** The interface of a CRC implementation, and the self-test that it must pass before use. */
import { Buffer } from 'node:buffer';

export interface Crc32cCode {
  readonly name: string;
  /** `before` is the CRC of the preceding bytes. */
  crc32c(data: Uint8Array, before: number): number;
}

export interface Crc64Code {
  readonly name: string;
  /** Updates `sum`, the CRC64NVME of the preceding bytes: low word, then high word. */
  crc64(data: Uint8Array, sum: Uint32Array): void;
}

export const crcBlockBytes = 65_536;

/** The CRC32C of each block, in four bytes, little-endian. The last block may be shorter. */
export type BlockCrcs = (data: Uint8Array) => Buffer;

export function sumEachBlock(code: Crc32cCode, data: Uint8Array): Buffer {
  const sums = Buffer.allocUnsafe(4 * Math.ceil(data.length / crcBlockBytes));
  for (let at = 0, to = 0; at < data.length; at += crcBlockBytes)
    to = sums.writeUInt32LE(code.crc32c(data.subarray(at, at + crcBlockBytes), 0), to);
  return sums;
}

/** Lengths that reach the short, folded and wide loops, with the CRCs of `knownBytes`. */
const known = [
  { length: 9, crc32c: 0x944ed844, crc64: [0x7a0c3dfd, 0x7444b5d6] },
  { length: 100, crc32c: 0xceafeb18, crc64: [0x869f216e, 0xba23508f] },
  { length: 1000, crc32c: 0xaa59acab, crc64: [0x78eed79c, 0x97a41dcc] },
  { length: 20011, crc32c: 0x042cb3b7, crc64: [0x006e3b04, 0x4f2a9f38] },
] as const;

/** Deliberately unaligned. */
function knownBytes(): Buffer {
  const bytes = Buffer.alloc(20_012);
  for (let at = 0; at < bytes.length; at++) bytes[at] = Math.imul(at, 0x9e3779b1) >>> 24;
  return bytes.subarray(1);
}

export function passesCrc32cSelfTest(code: Crc32cCode): boolean {
  const bytes = knownBytes();
  return known.every(({ length, crc32c }) => {
    const first = code.crc32c(bytes.subarray(0, 3), 0);
    return code.crc32c(bytes.subarray(3, length), first) === crc32c;
  });
}

export function passesBlockSelfTest(blockCrcs: BlockCrcs, tested: Crc32cCode): boolean {
  const bytes = Buffer.alloc(5 * crcBlockBytes + 9, knownBytes());
  return blockCrcs(bytes).equals(sumEachBlock(tested, bytes));
}

export function passesCrc64SelfTest(code: Crc64Code): boolean {
  const bytes = knownBytes();
  return known.every(({ length, crc64: [high, low] }) => {
    const sum = new Uint32Array(2);
    code.crc64(bytes.subarray(0, 3), sum);
    code.crc64(bytes.subarray(3, length), sum);
    return sum[0] === low && sum[1] === high;
  });
}
