/** Contract tests for device scans and purges, which the replicator uses. */
import { expect, test } from 'vitest';
import type { RowKey } from './device-data.ts';
import type { DeviceScanRequest } from './device-scan.ts';
import type { DeviceService } from './device-service.ts';
import {
  at,
  blobOf,
  keyOf,
  patterned,
  refuses,
  tombstoneFields,
  writeOf,
} from './testing/requests.ts';
import type { Version } from './versions.ts';

export function deviceScanContract(use: () => DeviceService): void {
  const halves = { power: 1, first: 0, count: 2 } as const;
  const digests = async () => (await use().survey({ what: 'digests', ...halves })).digests;
  const named = (sort: string, hash: number): RowKey => ({ ...keyOf(sort, `p${hash}`), hash });

  test('the change feed lists new versions of object rows from its first read until it stops', async () => {
    const read = async (after: string, trim = '', newId = 'a1') => {
      const { feed } = await use().survey({ what: 'feed', after, trim, newId, limit: 2 });
      return feed ?? expect.unreachable();
    };
    const change = (timeUs: number, table = 'object') => ({
      key: { ...keyOf('a ö'), table },
      version: at(timeUs),
    });
    const empty = { meta: Buffer.alloc(0), body: Buffer.alloc(0), bytes: 0, deleted: true };
    await use().acceptRow({ ...empty, ...change(1) });
    const start = await read('');
    expect(start).toMatchObject({ changes: [], hasGap: true, more: false });
    for (const row of [change(2), change(2), change(9, 'other'), change(3), change(4)])
      await use().acceptRow({ ...empty, ...row });
    const page = await read(start.cursor);
    expect(page).toMatchObject({ changes: [change(2), change(3)], hasGap: false, more: true });
    const end = await read(page.cursor, page.cursor);
    expect(end).toMatchObject({ changes: [change(4)], hasGap: false, more: false });
    expect(await read(start.cursor)).toMatchObject({ changes: [change(4)], hasGap: true });
    await use().survey({ what: 'feed-stop' });
    expect(await read(end.cursor, '', 'b2')).toMatchObject({ changes: [], hasGap: true });
  });

  test('fragments are separate blobs, and are excluded from digests', async () => {
    const whole = blobOf('7', 0x90000000);
    const request = { what: 'digests', power: 1, first: 0, count: 2 } as const;
    await use().putBlob(whole, [patterned(10, 1)], {});
    const before = (await use().survey(request)).digests;
    const sizes = [100, 2_000_000];
    const fragments = sizes.map((_, at) => ({ ...whole, id: `${whole.id}0104020${at}` }));
    for (const [at, key] of fragments.entries())
      await use().putBlob(key, [patterned(sizes[at] ?? 0, at)], {});
    const written = await use().openBlob({ ...whole, id: `${whole.id}01040202` }, {});
    await written.append([patterned(1_500_000, 9)]);
    await written.commit();
    expect((await use().listBlobs({ limit: 10 })).map(({ id }) => id)).toEqual([
      whole.id,
      ...fragments.map(({ id }) => id),
      `${whole.id}01040202`,
    ]);
    for (const [at, key] of fragments.entries()) {
      const content = patterned(sizes[at] ?? 0, at).subarray(0, 1000);
      expect((await use().readBlob(key, 0, 1000)).equals(content)).toBe(true);
    }
    expect((await use().survey(request)).digests.equals(before)).toBe(true);
    await use().deleteBlob(fragments[0] ?? whole);
    expect((await use().readBlob(whole, 0, 10)).equals(patterned(10, 1))).toBe(true);
    await refuses(use().statBlob({ ...whole, id: `${whole.id}01` }), 'invalid', 'bad-request');
  });

  test('digests cover the rows and blobs of each hash range, in any order of writes', async () => {
    const empty = await digests();
    expect(empty).toEqual(Buffer.alloc(32));
    await use().acceptRow({ ...writeOf('a', at(1)), key: named('a', 1) });
    const one = await digests();
    expect(one.subarray(0, 8).equals(empty.subarray(0, 8))).toBe(false);
    expect(one.subarray(8).equals(empty.subarray(8))).toBe(true);
    await use().acceptRow({ ...writeOf('b', at(2)), key: named('b', 0x90000000) });
    await use().putBlob(blobOf('7', 0x90000000), [patterned(10, 1)], {});
    const all = await digests();
    expect(all.subarray(0, 16).equals(one.subarray(0, 16))).toBe(true);
    expect(all.subarray(16, 24).equals(empty.subarray(16, 24))).toBe(false);
    expect(all.subarray(24).equals(empty.subarray(24))).toBe(false);
    await use().deleteBlob(blobOf('7', 0x90000000));
    expect((await digests()).subarray(24).equals(empty.subarray(24))).toBe(true);
  });

  test('lists partition keys by hash with their aggregates, in pages', async () => {
    for (const hash of [9, 3, 0xffffffff, 5])
      await use().acceptRow({
        ...writeOf('a', at(1)),
        key: { table: 't', partition: `p${hash}`, sort: 'a', hash },
      });
    const request = { what: 'partitions', from: 3, until: 2 ** 32 } as const;
    const first = await use().survey({ ...request, limit: 2 });
    expect(first.partitions.map(({ hash }) => hash)).toEqual([3, 5]);
    expect(first.partitions[0]?.aggregate).toEqual(await use().aggregate('t', 'p3', 3));
    expect(first.next).toBeDefined();
    const after = { table: 't', partition: 'p5', hash: 5 };
    const second = await use().survey({ ...request, after, limit: 9 });
    expect(second.partitions.map(({ hash }) => hash)).toEqual([9, 0xffffffff]);
    expect(second.next).toBeUndefined();
    const none = await use().survey({ what: 'partitions', from: 6, until: 9, limit: 9 });
    expect(none.partitions).toEqual([]);
  });

  test('lists versions, including tombstones, of only the requested buckets', async () => {
    const sorts = ['a', 'b', 'c', 'ö', '\u{1f600}'];
    for (const [index, sort] of sorts.entries())
      await use().acceptRow(writeOf(sort, at(index + 1)));
    const { table, partition, hash } = keyOf('a');
    const of = { table, partition, hash };
    const whole = await use().survey({ what: 'versions', of, limit: 9 });
    expect(whole.versions).toEqual(sorts.map((sort, index) => ({ sort, version: at(index + 1) })));
    const page = await use().survey({ what: 'versions', of, after: 'b', limit: 2 });
    expect(page.versions.map(({ sort }) => sort)).toEqual(['c', 'ö']);
    expect(page.next).toBe('ö');
    const power = 3;
    const within = await use().survey({
      what: 'digests',
      power,
      first: 0,
      count: 8,
      within: of,
    });
    expect(within.digests.length).toBe(64);
    const found: string[] = [];
    for (let bucket = 0; bucket < 8; bucket++) {
      const request = { what: 'versions', of, power, buckets: [bucket], limit: 9 } as const;
      const { versions } = await use().survey(request);
      const sum = within.digests.subarray(bucket * 8, bucket * 8 + 8);
      expect(versions.length > 0).toBe(!sum.equals(Buffer.alloc(8)));
      found.push(...versions.map(({ sort }) => sort));
    }
    expect(found.sort()).toEqual([...sorts].sort());
  });

  test('returns rows with their versions, in pages', async () => {
    const body = patterned(3000, 1);
    const sorts = ['a', 'b', 'c', 'd'];
    for (const sort of sorts) await use().acceptRow(writeOf(sort, at(1), { body }));
    await use().acceptRow(writeOf('b', at(2), { body: Buffer.alloc(0) }));
    await use().acceptRow(writeOf('d', at(2), tombstoneFields));
    const { table, partition, hash } = keyOf('a');
    const request = { what: 'versions', of: { table, partition, hash }, limit: 9 } as const;
    const whole = await use().survey({ ...request, contentBytesMax: 1_000_000 });
    expect(whole.next).toBeUndefined();
    for (const [index, sort] of sorts.entries())
      expect(whole.versions[index]?.row).toEqual(await use().readRow(keyOf(sort), { body: true }));
    const page = await use().survey({ ...request, contentBytesMax: 3010 });
    expect(page.versions.map(({ sort }) => sort)).toEqual(['a', 'b', 'c']);
    expect(page.next).toBe('c');
  });

  test('lists fences, and a scrub reports no corruption in intact data', async () => {
    await use().raiseFence({ scope: 'v2', epoch: 4 });
    await use().raiseFence({ scope: 'v1', epoch: 3 });
    expect((await use().survey({ what: 'fences', limit: 9 })).fences).toEqual([
      { scope: 'v1', epoch: 3 },
      { scope: 'v2', epoch: 4 },
    ]);
    const after = (await use().survey({ what: 'fences', after: 'v1', limit: 9 })).fences;
    expect(after).toEqual([{ scope: 'v2', epoch: 4 }]);
    await use().acceptRow(writeOf('a', at(1)));
    await use().putBlob(blobOf('1'), [patterned(2_000_000, 1)], {});
    let next: string | undefined;
    do {
      const where = next === undefined ? {} : { after: next };
      const reply = await use().survey({ what: 'scrub', bytesMax: 100_000, ...where });
      expect(reply.bad).toBe(0);
      next = reply.next;
    } while (next !== undefined);
    expect((await use().survey({ what: 'quarantined', limit: 9 })).quarantined).toEqual([]);
  });

  test('rejects invalid requests', async () => {
    const bad = (request: DeviceScanRequest) =>
      refuses(use().survey(request), 'invalid', 'bad-request');
    await bad({ what: 'digests', power: 2, first: 3, count: 2 });
    await bad({ what: 'digests', power: 32, first: 0, count: 1 });
    await bad({ what: 'partitions', from: 0, until: 1, limit: 10_001 });
    await bad({ what: 'scrub', bytesMax: 2 ** 40 });
    const of = { table: 't', partition: 'p', hash: 0 };
    await bad({ what: 'versions', of, limit: 1, contentBytesMax: 2 ** 30 });
  });
}

export function purgeContract(use: () => DeviceService): void {
  const tombstone = { deleted: true, meta: Buffer.alloc(0), bytes: 0, body: Buffer.alloc(0) };
  const { table, partition, hash } = keyOf('a');
  const purge = async (sort: string, version: Version) => {
    const rows = [{ key: keyOf(sort), version }];
    return (await use().survey({ what: 'forget', rows })).records;
  };
  const digest = async () => (await use().aggregate(table, partition, hash)).digest;

  test('a row is purged without a trace, and only if it has the given version', async () => {
    const empty = await digest();
    await use().acceptRow(writeOf('a', at(5), { bytes: 7 }));
    expect(await purge('a', at(4))).toBe(0);
    expect(await purge('b', at(5))).toBe(0);
    expect((await use().readRow(keyOf('a'), { body: false }))?.version).toEqual(at(5));
    expect(await purge('a', at(5))).toBe(1);
    expect(await use().readRow(keyOf('a'), { body: false })).toBeUndefined();
    expect(await digest()).toBe(empty);
    const everything = { what: 'partitions', from: 0, until: 2 ** 32, limit: 9 } as const;
    expect((await use().survey(everything)).partitions).toEqual([]);
    expect((await use().scanRows({ table, partition, hash, limit: 9 })).rows).toEqual([]);
    expect((await use().status()).rows).toBe(0);
    // The row was not a tombstone, so the same version may be written again.
    expect(await use().acceptRow(writeOf('a', at(5)))).toMatchObject({ outcome: 'ok' });
  });

  test('after a tombstone is purged, only newer writes and replicated copies are accepted', async () => {
    await use().acceptRow(writeOf('a', at(5), tombstone));
    await use().acceptRow(writeOf('known', at(2)));
    const { versions } = await use().survey({
      what: 'versions',
      of: { table, partition, hash },
      limit: 9,
    });
    expect(versions[0]).toEqual({ sort: 'a', version: at(5), deleted: true });
    expect(await purge('a', at(5))).toBe(1);
    for (const sort of ['a', 'b'])
      expect(await use().acceptRow(writeOf(sort, at(5)))).toMatchObject({ outcome: 'superseded' });
    expect(await use().prepareRow(keyOf('c'), at(5))).toMatchObject({ outcome: 'superseded' });
    expect(await use().acceptRow(writeOf('known', at(3)))).toMatchObject({ outcome: 'ok' });
    expect(await use().acceptRow({ ...writeOf('b', at(4)), copied: true })).toMatchObject({
      outcome: 'ok',
    });
    expect(await use().acceptRow(writeOf('a', at(6)))).toMatchObject({ outcome: 'ok' });
    expect((await use().readRow(keyOf('a'), { body: false }))?.version).toEqual(at(6));
  });

  test('the purge fence honors the promise of a purged row, deleted or not', async () => {
    await use().acceptRow(writeOf('a', at(5), tombstone));
    await use().prepareRow(keyOf('a'), at(8));
    expect(await purge('a', at(5))).toBe(1);
    expect(await use().acceptRow(writeOf('a', at(7)))).toMatchObject({ outcome: 'superseded' });
    expect(await use().acceptRow(writeOf('a', at(9)))).toMatchObject({ outcome: 'ok' });
    await use().prepareRow(keyOf('a'), at(11));
    expect(await purge('a', at(9))).toBe(1);
    expect(await use().acceptRow(writeOf('a', at(10)))).toMatchObject({ outcome: 'superseded' });
    expect(await use().acceptRow(writeOf('a', at(12)))).toMatchObject({ outcome: 'ok' });
  });

  test('rejects a purge of too many rows', async () => {
    const rows = Array.from({ length: 1001 }, () => ({ key: keyOf('a'), version: at(1) }));
    await refuses(use().survey({ what: 'forget', rows }), 'invalid', 'bad-request');
  });
}
