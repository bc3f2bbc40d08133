/** The stored format of volume keys. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { systemRandom } from '#common';
import { MemoryStore } from '../../block-gateway/testing/memory-store.ts';
import { StoredKeys } from './stored-keys.ts';

const golden = JSON.parse(
  readFileSync(new URL('./golden/volume-key-1.json', import.meta.url), 'utf8'),
) as { meta: string; body: string };
const ref = { table: 'control-record', partition: 'volume-key', sort: 'k1' };
const value = { meta: Buffer.from(golden.meta), body: Buffer.from(golden.body), bytes: 0 };

function open(secret = Buffer.alloc(32, 1)) {
  const { tables } = new MemoryStore();
  return { tables, keys: new StoredKeys('volume-key', { tables, secret, random: systemRandom }) };
}

test('reads a key record of version 1', async () => {
  const { tables, keys } = open();
  await tables.put(ref, value);
  expect(await keys.find('k1')).toEqual({ key: Buffer.alloc(32, 7), projectId: 'p' });
});

test('a key decrypts only with its own ID and the cluster secret; newer versions are refused', async () => {
  const [same, other] = [open(), open(Buffer.alloc(32, 2))];
  await same.tables.put({ ...ref, sort: 'k2' }, value);
  await other.tables.put(ref, value);
  await expect(same.keys.find('k2')).rejects.toMatchObject({ code: 'stored-key-unreadable' });
  await expect(other.keys.find('k1')).rejects.toMatchObject({ code: 'stored-key-unreadable' });
  await same.tables.put(ref, { ...value, meta: Buffer.from(golden.meta.replace('1', '2')) });
  await expect(same.keys.find('k1')).rejects.toMatchObject({ code: 'control-record-version' });
});
