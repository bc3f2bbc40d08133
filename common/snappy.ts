/** Snappy's block format, used by LevelDB's index blocks and by Prometheus remote write. */
import { createRequire } from 'node:module';

export const packSnappy = (bytes: Buffer): Buffer =>
  createRequire(import.meta.url)('snappyjs').compress(bytes);

/**
 * Returns undefined for invalid or oversized input. The decoder of snappyjs 0.7 cannot take
 * untrusted input: it pads a truncated block with zeros, and loops forever on a literal whose
 * length overflows.
 */
export function unpackSnappy(packed: Buffer, bytesMax: number): Buffer | undefined {
  const { value: length, end } = varintAt(packed, 0);
  if (length > bytesMax) return undefined;
  const target = Buffer.alloc(length);
  let written = 0;
  for (let at = end; at < packed.length;) {
    const element = elementAt(packed, at);
    at = element.end;
    if (written + element.length > length) return undefined;
    if (element.distance === 0) {
      if (at + element.length > packed.length) return undefined;
      packed.copy(target, written, at, at + element.length);
      at += element.length;
    } else {
      if (element.distance > written) return undefined;
      // The source of a copy may overlap its destination.
      for (let i = written; i < written + element.length; i++)
        target[i] = target[i - element.distance] ?? 0;
    }
    written += element.length;
  }
  return written === length ? target : undefined;
}

interface Element {
  readonly length: number;
  /** How far back to copy from; 0 for a literal. */
  readonly distance: number;
  readonly end: number;
}

function elementAt(packed: Buffer, at: number): Element {
  const tag = packed[at] ?? 0;
  const upper = tag >> 2;
  const kind = tag & 3;
  if (kind === 0) {
    const extra = Math.max(0, upper - 59);
    const length = extra === 0 ? upper : numberAt(packed, at + 1, extra);
    return { length: length + 1, distance: 0, end: at + 1 + extra };
  }
  if (kind === 1) {
    const distance = ((tag >> 5) << 8) | (packed[at + 1] ?? 0);
    return { length: 4 + (upper & 7), distance: distance || Infinity, end: at + 2 };
  }
  const bytes = kind === 2 ? 2 : 4;
  const distance = numberAt(packed, at + 1, bytes) || Infinity;
  return { length: upper + 1, distance, end: at + 1 + bytes };
}

function numberAt(packed: Buffer, at: number, bytes: number): number {
  return at + bytes > packed.length ? Infinity : packed.readUIntLE(at, bytes);
}

/** A varint as in LevelDB and Snappy: seven bits per byte, least significant first. */
export function varintAt(bytes: Buffer, at: number): { value: number; end: number } {
  let value = 0;
  let scale = 1;
  let end = at;
  for (; end < bytes.length && end - at < 8; end++) {
    const byte = bytes[end] ?? 0;
    value += (byte & 0x7f) * scale;
    scale *= 128;
    if (byte < 0x80) return { value, end: end + 1 };
  }
  return { value: Infinity, end };
}
