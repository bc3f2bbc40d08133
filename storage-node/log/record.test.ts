import { expect, test } from 'vitest';
import { crc32c } from '#common';
import {
  encodeRecord,
  fixedBytes,
  keyBytesMax,
  lengthBound,
  matches,
  parseHead,
  type RecordFields,
  recordBodyBytesMax,
  recordLengthAt,
  recordMetaBytesMax,
} from './record.ts';

const seed = 77;
const fields: RecordFields = {
  type: 1,
  flags: 0,
  hash: 1,
  table: 't',
  partition: 'p',
  sort: 's',
  version: { timeUs: 1, coordinator: 1 },
  bytes: 0,
  meta: Buffer.from('meta'),
  body: [Buffer.from('one'), Buffer.from('two')],
  bodyLength: 6,
};
const headBytes = fixedBytes + 3;

function encoded(changes: Partial<RecordFields> = {}): Buffer {
  const record = { ...fields, ...changes };
  const target = Buffer.alloc(lengthBound(record));
  return target.subarray(0, encodeRecord(target, 0, { group: 1, ordinal: 0, seed }, record).length);
}

const isValid = (bytes: Buffer) => recordLengthAt(bytes, 0, seed) > 0;

test('a record has its length, and the checksum of all chunks of its body', () => {
  const bytes = encoded();
  const body = bytes.subarray(headBytes + 4, headBytes + 10);
  expect([recordLengthAt(bytes, 0, seed), body.toString()]).toEqual([bytes.length, 'onetwo']);
  expect(matches(body, parseHead(bytes, 0, seed)?.bodyCrc ?? 0)).toBe(true);
  expect(parseHead(encoded({ body: [], bodyLength: 0, bodyCrc: 5 }), 0, seed)?.bodyCrc).toBe(0);
});

test('a header is invalid if any byte is changed or missing, and on another device', () => {
  const whole = encoded();
  const changed = (at: number) => Buffer.from(whole.with(at, whole.readUInt8(at) ^ 1));
  const offsets = [...whole.keys()].slice(0, headBytes);
  expect(offsets.filter((at) => isValid(changed(at)) || isValid(whole.subarray(0, at)))).toEqual(
    [],
  );
  expect(recordLengthAt(whole, 0, seed + 1)).toBe(0);
  expect(isValid(encoded({ table: '', partition: '', sort: '' }).subarray(0, fixedBytes))).toBe(
    true,
  );
});

test.each([
  ['format version', 8, 1 + (1 << 8)],
  ['metadata length', 48, recordMetaBytesMax],
  ['body length', 52, recordBodyBytesMax],
])('an intact header is invalid if its %s is beyond the limit', (_, offset, max) => {
  const withField = (value: number) => {
    const bytes = encoded();
    bytes.writeUInt32LE(value, offset);
    bytes.writeUInt32LE(crc32c(bytes.subarray(8, headBytes), seed), 4);
    return bytes;
  };
  expect([max, max + 1].map(withField).map(isValid)).toEqual([true, false]);
});

test('an intact header is invalid if its key is too long, or ends beyond the data', () => {
  const withKey = (length: number) => encoded({ sort: 's'.repeat(length - 2) });
  expect([keyBytesMax, keyBytesMax + 1].map(withKey).map(isValid)).toEqual([true, false]);
  const cut = encoded().subarray(0, headBytes - 1);
  cut.writeUInt32LE(crc32c(cut.subarray(8), seed), 4);
  expect(isValid(cut)).toBe(false);
});
