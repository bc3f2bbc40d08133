/**
 * Combines the CRCs of two byte ranges, like zlib's `crc32_combine`: multiplication by x^(8·length)
 * modulo the polynomial, with reflected bits. Values are pairs of 32-bit words, which take about 20
 * ms for 10,000 parts of different lengths; BigInt takes seconds.
 */
import { checksumBytes } from './checksum-algorithms.ts';

export type CrcAlgorithm = 'crc32' | 'crc32c' | 'crc64nvme';

/** The highest bit is x^0. The high word of a 32-bit CRC is 0. */
interface Value {
  readonly high: number;
  readonly low: number;
}

const polynomials: Readonly<Record<CrcAlgorithm, Value>> = {
  crc32: { high: 0, low: 0xedb88320 },
  crc32c: { high: 0, low: 0x82f63b78 },
  crc64nvme: { high: 0x9a6c9329, low: 0xac4bc9b5 },
};

/** Caches the factor for each length, since most parts have the same size. */
export class CrcCombiner {
  private readonly polynomial: Value;
  private readonly isWide: boolean;
  private readonly one: Value;
  private readonly factors = new Map<number, Value>();
  /** x^8, and then each power is the square of the previous power. */
  private readonly powers: Value[];
  private crc: Value = { high: 0, low: 0 };

  constructor(algorithm: CrcAlgorithm) {
    this.polynomial = polynomials[algorithm];
    this.isWide = checksumBytes[algorithm] === 8;
    this.one = this.bitAt(0);
    this.powers = [this.bitAt(8)];
  }

  append(crc: Buffer, lengthBytes: number): void {
    const moved = this.multiply(this.factorOf(lengthBytes), this.crc);
    const high = this.isWide ? crc.readUInt32BE(0) : 0;
    const low = crc.readUInt32BE(this.isWide ? 4 : 0);
    this.crc = { high: moved.high ^ high, low: moved.low ^ low };
  }

  digest(): Buffer {
    const out = Buffer.alloc(this.isWide ? 8 : 4);
    if (this.isWide) out.writeUInt32BE(this.crc.high >>> 0, 0);
    out.writeUInt32BE(this.crc.low >>> 0, this.isWide ? 4 : 0);
    return out;
  }

  private bitAt(exponent: number): Value {
    const bit = 2 ** (31 - exponent);
    return this.isWide ? { high: bit, low: 0 } : { high: 0, low: bit };
  }

  private factorOf(lengthBytes: number): Value {
    const known = this.factors.get(lengthBytes);
    if (known !== undefined) return known;
    let factor = this.one;
    for (let left = lengthBytes, at = 0; left > 0; left = Math.floor(left / 2), at++)
      if (left % 2 === 1) factor = this.multiply(this.powerAt(at), factor);
    this.factors.set(lengthBytes, factor);
    return factor;
  }

  private powerAt(at: number): Value {
    const known = this.powers[at];
    if (known !== undefined) return known;
    const half = this.powerAt(at - 1);
    const power = this.multiply(half, half);
    this.powers[at] = power;
    return power;
  }

  private multiply(a: Value, b: Value): Value {
    const { polynomial } = this;
    let { high: bHigh, low: bLow } = b;
    let high = 0;
    let low = 0;
    for (let bit = this.isWide ? 63 : 31; bit >= 0; bit--) {
      const word = bit >= 32 ? a.high : a.low;
      if (((word >>> (bit & 31)) & 1) === 1) {
        high ^= bHigh;
        low ^= bLow;
      }
      const falls = (bLow & 1) === 1;
      bLow = (bLow >>> 1) | (bHigh << 31);
      bHigh >>>= 1;
      if (falls) {
        bHigh ^= polynomial.high;
        bLow ^= polynomial.low;
      }
    }
    return { high, low };
  }
}
