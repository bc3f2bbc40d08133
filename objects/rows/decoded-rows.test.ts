import { expect, test } from 'vitest';
import { infoOf } from '../live-rows.ts';
import { decodeForReading } from './decoded-rows.ts';
import { encodeObjectRow } from './object-row.ts';

const etag = '0'.repeat(32);

function stored(sort: string, size: number) {
  const parts = Array.from({ length: 200 }, (_, at) => ({ number: at + 1, size, etag }));
  const info = { ...infoOf(sort, { size, etag, kind: 'multipart' }, {}, 1), parts };
  const meta = encodeObjectRow({ info, blobs: [] });
  return { sort, meta, version: { timeUs: 1, coordinator: 1 }, bytes: size, bodyLength: 0 };
}

test('a row of many parts is decoded once, until it changes or others displace it', () => {
  const first = decodeForReading(stored('a', 1));
  expect(decodeForReading(stored('a', 2)).info.size).toBe(2);
  expect(decodeForReading(stored('b', 1)).info.name).toBe('b');
  expect(decodeForReading(stored('a', 1))).toBe(first);
  for (let size = 3; size < 20; size++) decodeForReading(stored('a', size));
  expect(decodeForReading(stored('a', 1))).not.toBe(first);
});
