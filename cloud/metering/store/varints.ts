/** Variable-length integers (LEB128), with zigzag encoding for signed ones. */
import { Buffer } from 'node:buffer';
import { Failure } from '#common';

/** The largest number whose zigzag encoding is exact. */
export const signedMax = 2 ** 52 - 1;

/** Any double, including NaN and infinities; null is a stale marker, which ends a series. */
export type Value = number | null;

/** Prometheus' stale marker, as bits: a JavaScript number does not preserve a NaN's payload. */
const staleBits = 0x7ff0_0000_0000_0002n;

export function readValue(bytes: Buffer, at: number): Value {
  const value = bytes.readDoubleLE(at);
  return Number.isNaN(value) && bytes.readBigUInt64LE(at) === staleBits ? null : value;
}

/** Returns the offset after the value. */
export const writeValue = (bytes: Buffer, value: Value, at: number): number =>
  value === null ? bytes.writeBigUInt64LE(staleBits, at) : bytes.writeDoubleLE(value, at);

export class ByteWriter {
  private bytes = Buffer.allocUnsafe(256);
  private at = 0;

  whole(value: number): void {
    this.reserve(8);
    let rest = value;
    while (rest >= 128) {
      this.bytes[this.at++] = (rest % 128) + 128;
      rest = Math.floor(rest / 128);
    }
    this.bytes[this.at++] = rest;
  }

  signed(value: number): void {
    this.whole(value < 0 ? -value * 2 - 1 : value * 2);
  }

  double(value: Value): void {
    this.reserve(8);
    this.at = writeValue(this.bytes, value, this.at);
  }

  append(more: Buffer): void {
    this.reserve(more.length);
    this.at += more.copy(this.bytes, this.at);
  }

  done(): Buffer {
    return this.bytes.subarray(0, this.at);
  }

  private reserve(count: number): void {
    if (this.at + count <= this.bytes.length) return;
    const larger = Buffer.allocUnsafe(Math.max(this.bytes.length * 2, this.at + count));
    this.bytes.copy(larger, 0, 0, this.at);
    this.bytes = larger;
  }
}

export class ByteReader {
  private readonly bytes: Buffer;
  private at = 0;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  get ended(): boolean {
    return this.at >= this.bytes.length;
  }

  whole(): number {
    let value = 0;
    let scale = 1;
    for (let length = 0; length < 8; length++) {
      const byte = this.bytes[this.at++];
      if (byte === undefined) throw damaged('truncated varint');
      value += (byte % 128) * scale;
      if (byte < 128) return value;
      scale *= 128;
    }
    throw damaged('varint too long');
  }

  /** Also works for signed integers. */
  skipWholes(count: number): void {
    for (let left = count; left > 0;) {
      const byte = this.bytes[this.at++];
      if (byte === undefined) throw damaged('truncated varint');
      if (byte < 128) left--;
    }
  }

  signed(): number {
    const value = this.whole();
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
  }

  double(): Value {
    if (this.at + 8 > this.bytes.length) throw damaged('truncated value');
    const value = readValue(this.bytes, this.at);
    this.at += 8;
    return value;
  }

  take(length: number): Buffer {
    if (this.at + length > this.bytes.length) throw damaged('truncated column');
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }
}

export function damaged(why: string): Failure {
  return new Failure(
    'corrupt',
    'measures-damaged',
    'A stored block of measures cannot be decoded. Check that all machines run the same version, or query another time range',
    {
      facts: { why },
    },
  );
}
