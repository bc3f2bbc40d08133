/** The share row of one blob. */
import { describe, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { JsonRow, jsonRowValue } from '../rows/json-row.ts';
import { noEpoch } from '../rows/object-row.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { blobOf, objectRowOf, putObjectRow, rowRefOf } from '../testing/stored-rows.ts';
import { BlobShares, referencesOf } from './blob-shares.ts';

const blob = blobOf(1);
const { id } = blob;
const shareRef = { table: 'blob-share', partition: id, sort: '' };
const holderOf = (name: string) => ({ ...rowRefOf(name), claim: '' });
const [a, b, c] = [holderOf('a'), holderOf('b'), holderOf('c')];

async function start() {
  const { tables } = createMemoryCluster();
  const shares = new BlobShares(tables);
  const add = (borrower = b, frees = false) => shares.add([blob], { lender: a, borrower, frees });
  await add();
  /** Runs `change` after the next read of a row of this table. */
  const afterRead = (table: string, change: () => Promise<unknown>) => {
    const { get } = tables;
    tables.get = async (ref) => {
      const row = await get(ref);
      if (ref.table !== table) return row;
      tables.get = get;
      await change();
      return row;
    };
  };
  return { tables, shares, add, afterRead, row: () => tables.get(shareRef) };
}

test('only a listed holder can be the last, and only once', async () => {
  const { shares, row } = await start();
  expect([await shares.findUnlisted([blob], b), await shares.findUnlisted([blob], c)]).toEqual([
    [],
    [id],
  ]);
  const released: number[] = [];
  for (const holder of [undefined, a, a, c, b])
    released.push(await shares.release(id, holder, noEpoch));
  expect([released, await row()]).toEqual([[noEpoch, noEpoch, noEpoch, noEpoch, 0], undefined]);
});

test('blobs may have other holders if any lists one, or was restored after a loss', async () => {
  const { shares } = await start();
  const mayHaveOthers = () => shares.mayHaveOthers([blobOf(0), blob], a);
  expect(await mayHaveOthers()).toBe(true);
  await shares.release(id, b, noEpoch);
  expect(await mayHaveOthers()).toBe(false);
  await shares.restore(id, a);
  expect(await mayHaveOthers()).toBe(true);
});

test('a borrower is never the sole holder, whatever its row says', () => {
  expect(referencesOf(objectRowOf([1], 'copy'))).toMatchObject([{ soleIn: noEpoch }]);
});

test('an empty row of an earlier release makes nobody the last holder', async () => {
  const { tables, shares } = await start();
  await tables.put(shareRef, jsonRowValue('s', { owner: 0, borrowers: {}, completeIn: 0 }));
  expect(await shares.release(id, c, 0)).toBe(noEpoch);
});

test('a restored row tells release 0.5 that it may miss a holder', async () => {
  const { shares, row } = await start();
  const ownerOf = async () =>
    new JsonRow('s', (await row())?.meta ?? Buffer.alloc(0)).number('owner');
  expect(await ownerOf()).toBe(0);
  await shares.restore(id, c);
  expect(await ownerOf()).toBe(1);
});

test('a row grows to 16 KiB, and beyond only for a write that frees space', async () => {
  const { shares, add, row } = await start();
  await add(c);
  const room = 16_384 - ((await row())?.meta.length ?? 0);
  await shares.release(id, c, 0);
  const tooLong = holderOf('c'.repeat(room + 2));
  await expect(add(tooLong)).rejects.toThrow(withCode('metadata-too-large'));
  await add(holderOf('c'.repeat(room + 1)));
  await add(tooLong, true);
});

describe('for garbage collection, a blob is shared', () => {
  const later = Number.MAX_SAFE_INTEGER;

  test('if its row has changed since the fence', async () => {
    const { shares, row } = await start();
    const timeUs = (await row())?.version.timeUs ?? 0;
    expect([await shares.isShared(id, timeUs), await shares.isShared(id, timeUs + 1)]).toEqual([
      true,
      false,
    ]);
    expect(await shares.isShared(blobOf(2).id, 0)).toBe(false);
  });

  test('if any holder still refers to it', async () => {
    const { tables, shares } = await start();
    await putObjectRow(tables, a, objectRowOf([2]));
    expect(await shares.isShared(id, later)).toBe(false);
    await putObjectRow(tables, b, objectRowOf([2, 1]));
    expect(await shares.isShared(id, later)).toBe(true);
  });

  test.each(['changes', 'vanishes'])('if its row %s while the holders are read', async (how) => {
    const { tables, shares, add, afterRead } = await start();
    afterRead(a.table, () => (how === 'changes' ? add(c) : tables.delete(shareRef)));
    expect(await shares.isShared(id, later)).toBe(true);
  });

  test.each(['{}', '["object","c/0"]'])('or the check fails, as for the holder %s', async (key) => {
    const { tables, shares } = await start();
    await tables.put(shareRef, jsonRowValue('s', { owner: 0, borrowers: { [key]: '' } }));
    await expect(shares.isShared(id, later)).rejects.toThrow(withCode('row-malformed'));
  });
});
