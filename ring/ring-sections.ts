/**
 * Format 2 of Swift's ring file: named, length-prefixed sections, followed by an index of their
 * offsets. The file ends with the index's uncompressed and compressed offsets.
 */
import { hash } from 'node:crypto';
import { Failure } from '#common';
import { asRecord } from './device.ts';

const lengthBytes = 8;
const digests = ['md5', 'sha1', 'sha256', 'sha512'];

export function readSections(raw: Buffer): (name: string) => Buffer {
  const offset = lengthAt(raw, raw.length - 2 * lengthBytes);
  const index = asRecord(parseJson(dataAt(raw, offset)), 'index');
  return (name) => {
    const entry = index[name];
    if (!Array.isArray(entry)) throw badRingFile(`The ring file has no section ${name}`);
    const [, start, , , method, digest]: readonly unknown[] = entry;
    const data = dataAt(raw, Number(start));
    const whole = raw.subarray(Number(start), Number(start) + lengthBytes + data.length);
    // Unknown checksum methods are skipped, as in Swift.
    const isKnown = typeof method === 'string' && digests.includes(method);
    if (isKnown && hash(method, whole) !== digest)
      throw badRingFile(`The section ${name} of the ring file is damaged`);
    return data;
  };
}

function dataAt(raw: Buffer, offset: number): Buffer {
  const start = offset + lengthBytes;
  const length = lengthAt(raw, offset);
  if (start + length > raw.length) throw badRingFile('A section of the ring file is truncated');
  return raw.subarray(start, start + length);
}

function lengthAt(raw: Buffer, offset: number): number {
  if (!Number.isSafeInteger(offset) || offset < 0 || offset + lengthBytes > raw.length)
    throw badRingFile('The ring file has an offset beyond its end');
  return Number(raw.readBigUInt64BE(offset));
}

/** Narrows device IDs of 2, 4 or 8 bytes to 2 bytes. */
export function narrowDeviceIds(numbers: Buffer, width: number): Buffer {
  if (width === 2) return numbers;
  if ((width !== 4 && width !== 8) || numbers.length % width !== 0)
    throw badRingFile('The ring file has an unsupported device ID width', { bytes: width });
  const short = Buffer.alloc((numbers.length / width) * 2);
  for (let from = 0, to = 0; from < numbers.length; from += width, to += 2) {
    for (let at = from; at < from + width - 2; at++)
      if (numbers[at] !== 0) throw badRingFile('The ring file has too many devices');
    numbers.copy(short, to, from + width - 2, from + width);
  }
  return short;
}

export function parseJson(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString('utf8'));
  } catch (cause) {
    const message = 'The header of the ring file is not JSON. Copy or build the file again';
    throw new Failure('corrupt', 'bad-ring-file', message, { cause });
  }
}

export function badRingFile(message: string, details: Record<string, number> = {}): Failure {
  return new Failure('corrupt', 'bad-ring-file', `${message}. Copy or build it again`, {
    facts: details,
  });
}
