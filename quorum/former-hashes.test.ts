import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { FormerHashes } from './former-hashes.ts';
import { KeyHasher } from './key-hash.ts';

const [lostKey, newKey] = [Buffer.alloc(24, 7), Buffer.alloc(24, 8)];
const [lost, fresh] = [new KeyHasher(lostKey), new KeyHasher(newKey)];
const golden = fs.readFileSync(new URL('golden/former-hashes-1.bin', import.meta.url));

test('recorded names keep their place under another key, and others get a new one', () => {
  const former = new FormerHashes();
  const ids = Array.from({ length: 1_000 }, (_, at) =>
    at.toString(16).padStart(8, '0').padEnd(32, 'a'),
  );
  for (const id of [...ids, ...ids]) former.add(fresh.digestOfBlob(id), lost.ofBlob(id));
  const hasher = new KeyHasher(newKey, FormerHashes.decode(former.encode()));
  expect(ids.filter((id) => hasher.ofBlob(id) !== lost.ofBlob(id))).toEqual([]);
  expect(hasher.ofBlob('f'.repeat(32))).toBe(fresh.ofBlob('f'.repeat(32)));
});

test('version 1 is read, unless it is corrupt', () => {
  const hasher = new KeyHasher(newKey, FormerHashes.decode(golden));
  expect(hasher.ofPartition('account', 'a')).toBe(lost.ofPartition('account', 'a'));
  expect(FormerHashes.decode(Buffer.from(golden).fill(1, 20, 21))).toBeUndefined();
});
