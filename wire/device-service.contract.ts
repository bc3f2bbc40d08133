/** Contract tests for every `DeviceService`: on disk, in memory and remote. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { BlobKey, RowKey, RowWrite } from './device-data.ts';
import { deviceScanContract, purgeContract } from './device-scans.contract.ts';
import type { DeviceService } from './device-service.ts';
import {
  blobReadBytesMax,
  localBlobReadBytesMax,
  referenceFenceScope,
  rowBodyBytesMax,
} from './device-service.ts';
import {
  at,
  blobOf,
  keyOf,
  patterned,
  refuses,
  tombstoneFields,
  writeOf,
} from './testing/requests.ts';

export interface DeviceUnderTest {
  readonly device: DeviceService;
  close(): Promise<void>;
}

export function deviceServiceContract(
  name: string,
  makeDevice: () => Promise<DeviceUnderTest>,
): void {
  describe(`${name} as a device`, () => {
    let subject: DeviceUnderTest;
    let device: DeviceService;
    beforeEach(async () => {
      subject = await makeDevice();
      device = subject.device;
    });
    afterEach(() => subject.close());
    const use = () => device;
    describe('rows', () => rowContract(use));
    describe('prepare', () => prepareContract(use));
    describe('scans', () => scanContract(use));
    describe('blobs', () => blobContract(use));
    describe('fences', () => fenceContract(use));
    describe('device scans', () => deviceScanContract(use));
    describe('purging', () => purgeContract(use));
    describe('bad input', () => boundsContract(use));
  });
}

function rowContract(use: () => DeviceService): void {
  test('a row that was never written is undefined', async () => {
    expect(await use().readRow(keyOf('a'), { body: true })).toBeUndefined();
  });

  test('reads back an accepted row, with the body only on request', async () => {
    const write = writeOf('a', at(5), { body: patterned(4096, 1) });
    expect(await use().acceptRow(write)).toEqual({ outcome: 'ok', previous: undefined });
    const row = await use().readRow(write.key, { body: true });
    expect(row).toEqual({
      sort: 'a',
      version: at(5),
      deleted: false,
      meta: write.meta,
      bytes: 10,
      bodyLength: 4096,
      body: write.body,
    });
    const plain = await use().readRow(write.key, { body: false });
    expect(plain).not.toHaveProperty('body');
    expect(plain?.bodyLength).toBe(4096);
  });

  test('the requested body of a row without one is empty', async () => {
    await use().acceptRow(writeOf('a', at(1)));
    const row = await use().readRow(keyOf('a'), { body: true });
    expect(row?.body).toEqual(Buffer.alloc(0));
  });

  test('the newest version wins, in any order of writes', async () => {
    await use().acceptRow(writeOf('a', at(5, 2)));
    expect(await use().acceptRow(writeOf('a', at(5, 1)))).toEqual({
      outcome: 'superseded',
      by: at(5, 2),
    });
    expect(await use().acceptRow(writeOf('a', at(4, 9)))).toMatchObject({ outcome: 'superseded' });
    const meta = Buffer.from('newer');
    const outcome = await use().acceptRow(writeOf('a', at(6), { meta }));
    expect(outcome).toMatchObject({ outcome: 'ok', previous: { version: at(5, 2), bytes: 10 } });
    expect(outcome).not.toHaveProperty('previous.body');
    expect((await use().readRow(keyOf('a'), { body: false }))?.meta).toEqual(meta);
  });

  test('a write with an expected version needs the row to have it', async () => {
    const swap = async (timeUs: number, expected: number) =>
      (await use().acceptRow(writeOf('a', at(timeUs), { expected: at(expected, expected && 1) })))
        .outcome;
    expect([await swap(2, 1), await swap(3, 0), await swap(4, 0), await swap(5, 3)]).toEqual([
      ...['superseded', 'ok', 'superseded', 'ok'],
    ]);
    await use().prepareRow(keyOf('a'), at(9));
    expect(await swap(8, 5)).toBe('superseded');
  });

  test("returns a row's accepted versions with their sources, on request", async () => {
    const rewrite = { version: { ...at(6), epoch: 1 }, source: at(5) };
    await use().acceptRow(writeOf('a', at(3), { source: at(3) }));
    await use().acceptRow(writeOf('b', at(5), { source: at(4) }));
    // A reader's copy overtakes the write itself.
    await use().acceptRow(writeOf('a', at(5), { copied: true }));
    await use().acceptRow(writeOf('a', at(5), { source: at(5) }));
    await use().acceptRow(writeOf('a', at(4), { source: at(4) }));
    await use().acceptRow(writeOf('a', at(6), rewrite));
    const since = async (timeUs: number) =>
      (await use().readRow(keyOf('a'), { body: false, historySince: at(timeUs) }))?.history;
    const accepted = [rewrite, { version: at(5), source: at(5) }, { version: at(5) }];
    expect(await since(4)).toEqual({ accepted, isComplete: true });
    expect((await since(1))?.accepted).toEqual([...accepted, { version: at(3), source: at(3) }]);
  });

  test('accepting the same version again is ok', async () => {
    await use().acceptRow(writeOf('a', at(5)));
    expect(await use().acceptRow(writeOf('a', at(5)))).toMatchObject({
      outcome: 'ok',
      previous: { version: at(5) },
    });
  });

  test('a tombstone is readable, but not counted in the totals', async () => {
    await use().acceptRow(writeOf('a', at(5), { bytes: 100 }));
    await use().acceptRow(writeOf('b', at(5), { bytes: 7 }));
    await use().acceptRow(writeOf('a', at(6), tombstoneFields));
    expect(await use().readRow(keyOf('a'), { body: false })).toMatchObject({
      deleted: true,
      version: at(6),
    });
    expect(await use().aggregate('objects', 'p', 7)).toMatchObject({ rows: 1, bytes: 7 });
    expect((await use().status()).rows).toBe(1);
  });

  test('concurrent writes of one row leave the newest, and count once', async () => {
    const versions = [3, 9, 1, 7, 8, 2, 6, 5, 4, 10, 12, 11];
    const outcomes = await Promise.all(
      versions.map((time) => use().acceptRow(writeOf('a', at(time), { bytes: time }))),
    );
    expect(outcomes.filter((one) => one.outcome === 'ok').length).toBeGreaterThan(0);
    expect((await use().readRow(keyOf('a'), { body: false }))?.version).toEqual(at(12));
    expect(await use().aggregate('objects', 'p', 7)).toMatchObject({ rows: 1, bytes: 12 });
  });

  test('the digest depends on content alone, not on the order of writing', async () => {
    const other = (sort: string, time: number) =>
      writeOf(sort, at(time), { key: keyOf(sort, 'other') });
    for (const sort of ['a', 'b', 'c']) await use().acceptRow(writeOf(sort, at(3)));
    await use().acceptRow(other('c', 3));
    await use().acceptRow(other('b', 1));
    await use().acceptRow(other('a', 3));
    const digest = async (partition: string) =>
      (await use().aggregate('objects', partition, 7)).digest;
    expect(await digest('p')).toMatch(/^[0-9a-f]{16}$/);
    expect(await digest('other')).not.toBe(await digest('p'));
    await use().acceptRow(other('b', 3));
    expect(await digest('other')).toBe(await digest('p'));
    expect(await digest('never written')).toBe('0000000000000000');
  });

  test('the largest body and large metadata are read back intact', async () => {
    const write = writeOf('a', at(1), {
      meta: patterned(300_000, 3),
      body: patterned(rowBodyBytesMax, 4),
    });
    await use().acceptRow(write);
    const row = await use().readRow(write.key, { body: true });
    expect(row?.meta.equals(write.meta)).toBe(true);
    expect(row?.body?.equals(write.body)).toBe(true);
  });
}

function prepareContract(use: () => DeviceService): void {
  test('nothing older than a promise is accepted after it', async () => {
    expect(await use().prepareRow(keyOf('a'), at(10))).toEqual({
      outcome: 'promised',
      row: undefined,
    });
    expect(await use().acceptRow(writeOf('a', at(9)))).toEqual({
      outcome: 'superseded',
      by: at(10),
    });
    expect(await use().readRow(keyOf('a'), { body: false })).toBeUndefined();
    expect(await use().acceptRow(writeOf('a', at(10)))).toMatchObject({ outcome: 'ok' });
  });

  test('a promise returns the accepted row with its body, or its tombstone', async () => {
    const body = patterned(100, 5);
    await use().acceptRow(writeOf('a', at(3), { body }));
    expect(await use().prepareRow(keyOf('a'), at(10))).toMatchObject({
      outcome: 'promised',
      row: { version: at(3), body },
    });
    await use().acceptRow(writeOf('a', at(10), tombstoneFields));
    expect(await use().prepareRow(keyOf('a'), at(11))).toMatchObject({
      outcome: 'promised',
      row: { version: at(10), deleted: true },
    });
  });

  test('an older or used ballot is rejected, and a repeated one is promised again', async () => {
    await use().prepareRow(keyOf('a'), at(10));
    expect(await use().prepareRow(keyOf('a'), at(9))).toEqual({
      outcome: 'superseded',
      by: at(10),
    });
    expect(await use().prepareRow(keyOf('a'), at(10))).toMatchObject({ outcome: 'promised' });
    await use().acceptRow(writeOf('a', at(10)));
    expect(await use().prepareRow(keyOf('a'), at(10))).toEqual({
      outcome: 'superseded',
      by: at(10),
    });
  });

  test('a repeated write is still ok after a newer promise', async () => {
    await use().acceptRow(writeOf('a', at(3)));
    await use().prepareRow(keyOf('a'), at(10));
    expect(await use().acceptRow(writeOf('a', at(3)))).toMatchObject({ outcome: 'ok' });
    expect(await use().acceptRow(writeOf('a', at(5)))).toEqual({
      outcome: 'superseded',
      by: at(10),
    });
  });

  test('a promise alone does not create a row', async () => {
    await use().prepareRow(keyOf('a'), at(10));
    const page = await use().scanRows({ table: 'objects', partition: 'p', hash: 7, limit: 10 });
    expect(page).toMatchObject({ rows: [], more: false, aggregate: { rows: 0 } });
  });

  test('of two racing ballots the newer wins', async () => {
    const [older, newer] = await Promise.all([
      use().prepareRow(keyOf('a'), at(10)),
      use().prepareRow(keyOf('a'), at(11)),
    ]);
    expect(newer).toMatchObject({ outcome: 'promised' });
    expect(['promised', 'superseded']).toContain(older?.outcome);
    expect(await use().acceptRow(writeOf('a', at(10)))).toEqual({
      outcome: 'superseded',
      by: at(11),
    });
  });
}

// In UTF-8 order. JavaScript's order would swap the last two.
const sorts = ['', 'a', 'a\u0000', 'a/b', 'b', 'é', '￰', '𐀀'];

function scanContract(use: () => DeviceService): void {
  const partition = { table: 'objects', partition: 'p', hash: 7 };
  const scan = async (more: object) => {
    const page = await use().scanRows({ ...partition, limit: 100, ...more });
    return page.rows.map((row) => row.sort);
  };
  beforeEach(async () => {
    const shuffled = [3, 0, 6, 1, 7, 5, 2, 4].map((index) => sorts[index] ?? '');
    await Promise.all(shuffled.map((sort) => use().acceptRow(writeOf(sort, at(2)))));
    await use().acceptRow(writeOf('x', at(2), { key: keyOf('x', 'p2') }));
    await use().acceptRow(writeOf('y', at(2), { key: { ...keyOf('y'), table: 'objects2' } }));
  });

  test("return only this partition key's rows, in UTF-8 order", async () => {
    expect(await scan({})).toEqual(sorts);
    expect(await scan({ reverse: true })).toEqual([...sorts].reverse());
  });

  test('honor from, inclusive and until in both directions', async () => {
    expect(await scan({ from: 'a' })).toEqual(sorts.slice(2));
    expect(await scan({ from: 'a', inclusive: true })).toEqual(sorts.slice(1));
    expect(await scan({ from: 'a', until: 'b' })).toEqual(['a\u0000', 'a/b']);
    expect(await scan({ from: '' })).toEqual(sorts.slice(1));
    expect(await scan({ from: 'b', reverse: true })).toEqual(sorts.slice(0, 4).reverse());
    expect(await scan({ from: 'b', reverse: true, inclusive: true, until: 'a' })).toEqual([
      'b',
      'a/b',
      'a\u0000',
    ]);
    expect(await scan({ from: 'zz', until: 'aa' })).toEqual([]);
  });

  test('report whether more rows follow the limit', async () => {
    const first = await use().scanRows({ ...partition, limit: 3 });
    expect(first.rows.map((row) => row.sort)).toEqual(sorts.slice(0, 3));
    expect(first.more).toBe(true);
    const last = await use().scanRows({ ...partition, limit: 8 });
    expect(last.more).toBe(false);
    expect(last.aggregate).toEqual(await use().aggregate('objects', 'p', 7));
  });

  test('omit tombstones and the rest of a common prefix if they are sparse', async () => {
    for (const sort of ['a', 'a/b']) await use().acceptRow(writeOf(sort, at(3), tombstoneFields));
    for (const sort of ['a/c', 'a/d']) await use().acceptRow(writeOf(sort, at(3)));
    const sparse = { prefix: 'a', delimiter: '/', tombstonesMax: 1 };
    expect(await use().scanRows({ ...partition, limit: 9, sparse })).toMatchObject({
      rows: [{ sort: 'a\u0000' }, { sort: 'a/b', deleted: true }, { sort: 'a/c' }],
      more: false,
      omitted: { rows: 1, digest: expect.stringMatching(/^(?!0+$)\w{16}$/) },
    });
  });

  test('include tombstones, and omit bodies', async () => {
    await use().acceptRow(writeOf('a', at(3), { body: patterned(50, 1) }));
    await use().acceptRow(writeOf('b', at(3), tombstoneFields));
    const { rows } = await use().scanRows({ ...partition, limit: 5 });
    expect(rows[1]).toEqual({
      sort: 'a',
      version: at(3),
      deleted: false,
      meta: Buffer.from('m-a'),
      bytes: 10,
      bodyLength: 50,
    });
    expect(rows[4]).toMatchObject({ sort: 'b', deleted: true });
  });

  test('return pages of a thousand rows without gaps or duplicates', async () => {
    const names = Array.from({ length: 1000 }, (_, i) => `n${String(i).padStart(4, '0')}`);
    await Promise.all(
      names.map((sort) => use().acceptRow(writeOf(sort, at(1), { key: keyOf(sort, 'many') }))),
    );
    const seen: string[] = [];
    for (let from: string | undefined, more = true; more; from = seen.at(-1)) {
      const page = await use().scanRows({
        ...partition,
        partition: 'many',
        limit: 150,
        ...(from === undefined ? {} : { from }),
      });
      for (const row of page.rows) seen.push(row.sort);
      more = page.more;
    }
    expect(seen).toEqual(names);
  });
}

function blobContract(use: () => DeviceService): void {
  const sizes = [0, 1, 65_536, 100_000, 1_048_576, 3_000_001];
  for (const size of sizes) {
    test(`a blob of ${size} bytes is read back whole and in parts`, async () => {
      const content = patterned(size, size);
      const key = blobOf('a1');
      await use().putBlob(key, [content.subarray(0, 10), content.subarray(10)], {});
      expect(await use().statBlob(key)).toMatchObject({ ...key, length: size });
      for (const [offset, length] of [
        [0, blobReadBytesMax],
        [65_530, 20],
        [Math.max(0, size - 5), 100],
        [size + 10, 10],
      ] as const) {
        const part = await use().readBlob(key, offset, length);
        expect(part.equals(content.subarray(offset, offset + length))).toBe(true);
      }
    });
  }

  test('a missing blob is reported as missing', async () => {
    expect(await use().statBlob(blobOf('1'))).toBeUndefined();
    await refuses(use().readBlob(blobOf('1'), 0, 1), 'missing', 'blob-missing');
    await use().deleteBlob(blobOf('1'));
  });

  test('rewriting the same content succeeds, and other content is a conflict', async () => {
    for (const size of [1000, 2_000_000]) {
      const key = blobOf(String(size));
      await use().putBlob(key, [patterned(size, 1)], {});
      await use().putBlob(key, [patterned(size, 1)], {});
      await refuses(use().putBlob(key, [patterned(size, 2)], {}), 'conflict', 'blob-exists');
      await refuses(use().putBlob(key, [patterned(10, 1)], {}), 'conflict', 'blob-exists');
      expect((await use().readBlob(key, 0, 10)).equals(patterned(10, 1))).toBe(true);
    }
  });

  test('a deleted blob is missing, and can be stored again', async () => {
    for (const size of [1000, 2_000_000]) {
      const key = blobOf(String(size));
      await use().putBlob(key, [patterned(size, 1)], {});
      await use().deleteBlob(key);
      expect(await use().statBlob(key)).toBeUndefined();
      await refuses(use().readBlob(key, 0, 1), 'missing', 'blob-missing');
      await use().putBlob(key, [patterned(size, 2)], {});
      expect((await use().readBlob(key, 0, 100)).equals(patterned(100, 2))).toBe(true);
    }
  });

  test('a streamed blob is visible only after its commit', async () => {
    const content = patterned(5_000_123, 6);
    const key = blobOf('5');
    const writer = await use().openBlob(key, { lengthHint: content.length });
    for (let done = 0; done < content.length; done += 70_001)
      await writer.append([content.subarray(done, done + 70_001)]);
    expect(await use().statBlob(key)).toBeUndefined();
    await writer.commit();
    expect(await use().statBlob(key)).toMatchObject({ ...key, length: content.length });
    for (let done = 0; done < content.length; done += blobReadBytesMax) {
      const part = await use().readBlob(key, done, blobReadBytesMax);
      expect(part.equals(content.subarray(done, done + blobReadBytesMax))).toBe(true);
    }
  });

  test('chunks of a streamed blob may be overwritten as soon as they are released', async () => {
    for (const [size, step] of [
      [5_000_123, 150_001],
      [100_000, 30_000],
    ] as const) {
      const content = patterned(size, 7);
      const key = blobOf(String(size));
      const writer = await use().openBlob(key, { lengthHint: content.length });
      let [appended, released] = [0, 0];
      for (let done = 0; done < size; done += step, appended++) {
        const chunk = Buffer.from(content.subarray(done, done + step));
        await writer.append([chunk], () => {
          released++;
          chunk.fill(0xff);
        });
      }
      await writer.commit();
      expect(released).toBeLessThanOrEqual(appended);
      for (let done = 0; done < size; done += blobReadBytesMax) {
        const part = await use().readBlob(key, done, blobReadBytesMax);
        expect(part.equals(content.subarray(done, done + blobReadBytesMax))).toBe(true);
      }
    }
  });

  test('an aborted blob leaves nothing, and one shorter than its hint is stored', async () => {
    const aborted = await use().openBlob(blobOf('1'), {});
    await aborted.append([patterned(3_000_000, 1)]);
    await aborted.abort();
    expect(await use().statBlob(blobOf('1'))).toBeUndefined();
    const short = await use().openBlob(blobOf('2'), { lengthHint: 4_000_000 });
    await short.append([patterned(100, 2)]);
    await short.commit();
    expect((await use().readBlob(blobOf('2'), 0, 1000)).equals(patterned(100, 2))).toBe(true);
    expect((await use().status()).blobs).toBe(1);
  });

  test('blobs are listed by hash, then ID', async () => {
    const keys = [blobOf('2', 1), blobOf('1', 2), blobOf('3', 2), blobOf('0', 0xffffffff)];
    for (const key of [...keys].reverse()) await use().putBlob(key, [patterned(10, 1)], {});
    const expected = keys.map((key) => ({ ...key, length: 10 }));
    expect(await use().listBlobs({ limit: 10 })).toEqual(expected);
    expect(await use().listBlobs({ limit: 2 })).toEqual(expected.slice(0, 2));
    const after = keys[1] ?? blobOf('0');
    expect(await use().listBlobs({ after, limit: 10 })).toEqual(expected.slice(2));
    expect(await use().listBlobs({ until: 2, limit: 10 })).toEqual(expected.slice(0, 1));
    expect(await use().listBlobs({ until: 0, limit: 10 })).toEqual([]);
    const last = await use().listBlobs({ after, until: 0xffffffff, limit: 10 });
    expect(last).toEqual(expected.slice(2, 3));
    expect(await use().listBlobs({ until: 2 ** 32, limit: 10 })).toEqual(expected);
  });
}

function fenceContract(use: () => DeviceService): void {
  test('every row call below the current epoch is rejected', async () => {
    const calls = (epoch: number) => {
      const key = { ...keyOf('a'), fence: { scope: 'rows', epoch } };
      return [
        () => use().prepareRow(key, at(epoch)),
        () => use().acceptRow({ ...writeOf('a', at(epoch)), key }),
        () => use().readRow(key, { body: false }),
        () => use().scanRows({ ...key, limit: 1 }),
        () => use().aggregate(key.table, key.partition, key.hash, key.fence),
      ];
    };
    const stored = async () => (await use().readRow(keyOf('a'), { body: false }))?.version;
    for (const call of calls(1)) await call();
    await use().raiseFence({ scope: 'rows', epoch: 3 });
    for (const call of calls(2)) await refuses(call(), 'denied', 'row-fenced');
    expect(await stored()).toEqual(at(1));
    for (const call of calls(3)) await call();
    expect(await stored()).toEqual(at(3));
  });

  test('a row whose references were held since before the reference fence is rejected', async () => {
    const accept = (timeUs: number, heldSinceUs: number) =>
      use().acceptRow({ ...writeOf('a', at(timeUs)), heldSinceUs });
    const stored = async () => (await use().readRow(keyOf('a'), { body: false }))?.version;
    await accept(1, 5);
    await use().raiseFence({ scope: referenceFenceScope, epoch: 10 });
    await refuses(accept(2, 9), 'denied', 'reference-late');
    expect(await stored()).toEqual(at(1));
    await accept(3, 10);
    await use().acceptRow(writeOf('a', at(4)));
    expect(await stored()).toEqual(at(4));
  });

  test('a version of a later epoch wins over any timestamp', async () => {
    const later = { ...at(1), epoch: 2 ** 32 - 1 };
    const superseded = { outcome: 'superseded', by: later };
    await use().acceptRow(writeOf('a', at(100)));
    await use().prepareRow(keyOf('a'), later);
    expect(await use().acceptRow(writeOf('a', at(200)))).toEqual(superseded);
    const write = writeOf('a', later);
    await use().acceptRow(write);
    expect(await use().prepareRow(keyOf('a'), at(300))).toEqual(superseded);
    const { rows } = await use().scanRows({ ...keyOf('a'), limit: 1 });
    expect(rows).toMatchObject([{ version: later, meta: write.meta }]);
  });

  const under = (epoch: number) => ({ fence: { scope: 'volume-1', epoch } });

  test('writes below the epoch are refused, others are not', async () => {
    expect(await use().raiseFence({ scope: 'volume-1', epoch: 5 })).toBe(5);
    expect(await use().raiseFence({ scope: 'volume-1', epoch: 3 })).toBe(5);
    await refuses(use().putBlob(blobOf('1'), [Buffer.from('x')], under(4)), 'denied', 'fenced');
    await refuses(use().openBlob(blobOf('1'), under(4)), 'denied', 'fenced');
    await use().putBlob(blobOf('1'), [Buffer.from('x')], under(5));
    await use().putBlob(blobOf('2'), [Buffer.from('x')], under(6));
    await use().putBlob(blobOf('3'), [Buffer.from('x')], { fence: { scope: 'other', epoch: 0 } });
    expect((await use().status()).blobs).toBe(3);
  });

  test('a stream that was opened before the fence was raised cannot commit', async () => {
    for (const size of [100, 2_000_000]) {
      const key = blobOf(String(size));
      const epoch = size;
      const writer = await use().openBlob(key, under(epoch));
      await writer.append([patterned(size, 1)]);
      await use().raiseFence({ scope: 'volume-1', epoch: epoch + 1 });
      await refuses(writer.commit(), 'denied', 'fenced');
      await writer.abort();
      expect(await use().statBlob(key)).toBeUndefined();
    }
  });
}

function boundsContract(use: () => DeviceService): void {
  test('rows', async () => {
    const bad = (key: Partial<RowKey>) =>
      refuses(use().readRow({ ...keyOf('a'), ...key }, { body: false }), 'invalid', 'bad-request');
    await bad({ table: 'Objects' });
    await bad({ table: '' });
    await bad({ hash: -1 });
    await bad({ partition: 'p'.repeat(1025) });
    await bad({ sort: 's'.repeat(2049) });
    await bad({ sort: '\ud800' });
    await bad({ sort: '€'.repeat(683) });
    const badWrite = (more: Partial<RowWrite>) =>
      refuses(use().acceptRow(writeOf('a', at(1), more)), 'invalid', 'bad-request');
    await badWrite({ bytes: -1 });
    await badWrite({ bytes: 2 ** 53 });
    await badWrite({ body: Buffer.alloc(rowBodyBytesMax + 1) });
    await badWrite({ deleted: true });
    await badWrite({ version: { timeUs: 1.5, coordinator: 0 } });
  });

  test('scans, blobs and fences', async () => {
    const scan = { table: 'objects', partition: 'p', hash: 7 };
    await refuses(use().scanRows({ ...scan, limit: 0 }), 'invalid', 'bad-request');
    await refuses(use().scanRows({ ...scan, limit: 10_001 }), 'invalid', 'bad-request');
    const bad: BlobKey = { id: '../../etc/passwd', hash: 0 };
    await refuses(use().putBlob(bad, [], {}), 'invalid', 'bad-request');
    await refuses(use().readBlob(bad, 0, 1), 'invalid', 'bad-request');
    await refuses(use().readBlob(blobOf('1'), -1, 1), 'invalid', 'bad-request');
    await refuses(
      use().readBlob(blobOf('1'), 0, localBlobReadBytesMax + 1),
      'invalid',
      'bad-request',
    );
    await refuses(use().listBlobs({ limit: 0 }), 'invalid', 'bad-request');
    await refuses(use().listBlobs({ until: 2 ** 33, limit: 1 }), 'invalid', 'bad-request');
    const scope = 'x'.repeat(65);
    await refuses(use().raiseFence({ scope, epoch: 1 }), 'invalid', 'bad-request');
  });
}
