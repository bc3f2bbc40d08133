import { expect, test } from 'vitest';
import { MemoryDisk } from '#common';
import { encodeRecord, lengthBound, type RecordFields, recordTypes } from './record.ts';
import { walkLog } from './walk-log.ts';

const seed = 77;

function recordOf(bodyLength: number): Buffer {
  const fields: RecordFields = {
    type: recordTypes.blobInline,
    flags: 0,
    hash: 1,
    table: '',
    partition: 'p',
    sort: '',
    version: { timeUs: 1, coordinator: 1 },
    bytes: 0,
    meta: Buffer.alloc(0),
    body: [Buffer.alloc(bodyLength, 7)],
    bodyLength,
  };
  const target = Buffer.alloc(lengthBound(fields));
  return target.subarray(0, encodeRecord(target, 0, { group: 1, ordinal: 0, seed }, fields).length);
}

test('long dead records are not read, and the live ones between them are whole', async () => {
  const records = Array.from({ length: 24 }, (_, at) =>
    recordOf(at % 2 === 0 || at === 15 ? 1_100_000 : 100 + 2000 * at),
  );
  const file = await new MemoryDisk().open('/log', 'create');
  await file.write(records, 0);
  const dead = new Set<number>();
  let end = 0;
  for (const [at, { length }] of records.entries()) {
    if (at % 2 === 0) dead.add(end);
    end += length;
  }
  let readBytes = 0;
  const read: typeof file.read = (target, ...rest) => {
    readBytes += target.length;
    return file.read(target, ...rest);
  };
  const live = records.filter((_, at) => at % 2 === 1);
  const range = { from: 0, end, isDead: (offset: number) => dead.has(offset) };
  for await (const item of walkLog({ ...file, read }, range, seed))
    expect(item.kind === 'record' && live.shift()?.equals(item.bytes)).toBe(true);
  expect(live).toHaveLength(0);
  expect(readBytes).toBeLessThan(end / 3);
});
