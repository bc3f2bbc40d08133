import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { decodeRecordCopy } from './record-copies.ts';

const golden = fs.readFileSync(new URL('golden/record-copy-1.bin', import.meta.url));
const masterKey = Buffer.alloc(24, 7);

test('the golden file opens with its master key', () => {
  const copy = decodeRecordCopy(golden, [masterKey]);
  expect(copy?.only).toBe('storage');
  expect(copy?.state.committed.value.members[0]?.name).toBe('a');
});

test('another key or a changed bit opens nothing', () => {
  expect(decodeRecordCopy(golden, [Buffer.alloc(24, 8)])).toBeUndefined();
  const changed = Buffer.from(golden);
  changed.writeUInt8(changed.readUInt8(100) ^ 1, 100);
  expect(decodeRecordCopy(changed, [masterKey])).toBeUndefined();
});
