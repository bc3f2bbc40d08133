/** Columnar encoding of a series, for regular timestamps and slowly changing values. */
import { Buffer } from 'node:buffer';
import {
  type ByteReader,
  type ByteWriter,
  damaged,
  readValue,
  signedMax,
  type Value,
  writeValue,
} from './varints.ts';

/** In time order, without duplicates. */
export interface Points {
  /** Microseconds since 1970. */
  readonly times: readonly number[];
  readonly values: readonly Value[];
}

/** Values with at most this many decimal places are delta-encoded; others are stored raw. */
const digitsMax = 6;
const rawEncoding = 255;

export function writeTimes(out: ByteWriter, times: readonly number[], originUs: number): void {
  let before = originUs;
  let step = 0;
  for (const time of times) {
    out.signed(time - before - step);
    step = time - before;
    before = time;
  }
}

export function readTimes(from: ByteReader, count: number, originUs: number): number[] {
  const times: number[] = [];
  let before = originUs;
  let step = 0;
  for (let at = 0; at < count; at++) {
    step += from.signed();
    before += step;
    times.push(before);
  }
  return times;
}

export function writeValues(out: ByteWriter, values: readonly Value[]): void {
  const areFinite = values.every((value): value is number => Number.isFinite(value));
  const digits = areFinite ? digitsOf(values) : undefined;
  if (!areFinite || digits === undefined) {
    out.whole(rawEncoding);
    out.append(planesOf(values));
    return;
  }
  const scale = 10 ** digits;
  out.whole(digits);
  let before = 0;
  for (const [at, value] of values.entries()) {
    const scaled = Math.round(value * scale);
    // The first value may exceed the range of a delta, as CPU time in nanoseconds does.
    if (at === 0) out.double(scaled);
    else out.signed(scaled - before);
    before = scaled;
  }
}

export function readValues(from: ByteReader, count: number): Value[] {
  const digits = from.whole();
  if (digits === rawEncoding) return valuesOf(from.take(count * 8), count);
  if (digits > digitsMax) throw damaged('unknown value encoding');
  const scale = 10 ** digits;
  const values: number[] = [];
  let scaled = 0;
  for (let at = 0; at < count; at++) {
    scaled = at === 0 ? (from.double() ?? Number.NaN) : scaled + from.signed();
    values.push(scaled / scale);
  }
  return values;
}

export function skipValues(from: ByteReader, count: number): void {
  if (from.whole() === rawEncoding) from.take(count * 8);
  else if (count > 0) {
    from.take(8);
    from.skipWholes(count - 1);
  }
}

/** The decimal places that scale all values to integers losslessly; undefined if none do. */
function digitsOf(values: readonly number[]): number | undefined {
  let digits = 0;
  for (const value of values)
    while (Math.round(value * 10 ** digits) / 10 ** digits !== value)
      if (++digits > digitsMax) return undefined;
  const scale = 10 ** digits;
  let before: number | undefined;
  for (const value of values) {
    const scaled = Math.round(value * scale);
    if (scaled / scale !== value) return undefined;
    const step = before === undefined ? 0 : scaled - before;
    if (Math.abs(step) > signedMax || (before ?? scaled) + step !== scaled) return undefined;
    before = scaled;
  }
  return digits;
}

function planesOf(values: readonly Value[]): Buffer {
  const plain = Buffer.alloc(values.length * 8);
  for (const [at, value] of values.entries()) writeValue(plain, value, at * 8);
  const planes = Buffer.alloc(plain.length);
  for (let at = 0; at < values.length; at++)
    for (let byte = 0; byte < 8; byte++)
      planes[byte * values.length + at] = plain[at * 8 + byte] ?? 0;
  return planes;
}

function valuesOf(planes: Buffer, count: number): Value[] {
  const one = Buffer.alloc(8);
  return Array.from({ length: count }, (_, at) => {
    for (let byte = 0; byte < 8; byte++) one[byte] = planes[byte * count + at] ?? 0;
    return readValue(one, 0);
  });
}
