/** Garbage collection finds every row of a container, wherever resharding has put it. */
import { Readable } from 'node:stream';
import { expect, test, vi } from 'vitest';
import type { MovingRowsPage } from '#quorum';
import { encodeJsonRow } from '../rows/json-row.ts';
import { containerTable, objectTable, versionTable } from '../rows/tables.ts';
import { encodeShardRow, partitionOf, shardMapRef } from '../shards/shard-map.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { ContainerRows } from './container-rows.ts';

const id = 'c1';
const setOf = (generation: number) => ({ generation, count: generation + 1 });

function start() {
  const { tables } = createMemoryCluster();
  const rows = new ContainerRows(tables);
  const put = (generation: number, sort: string, table = objectTable) => {
    const value = { meta: Buffer.from(sort), bytes: 0, body: Buffer.alloc(0) };
    return tables.put({ table, partition: partitionOf(id, setOf(generation), sort), sort }, value);
  };
  /** The rows move from the generation `now` to the next. */
  const reshard = (now: number) => {
    const after = { objects: '', versions: '' };
    const move = { to: setOf(now + 1), step: 'carry', startedUs: 0, rowsMoved: 0, after } as const;
    const map = { epoch: 1, now: setOf(now), left: now > 0 ? [setOf(now - 1)] : [], move };
    return tables.put(shardMapRef(id), encodeShardRow({ id, account: 'a', name: 'c', map }));
  };
  const pages = (cursor?: string): Promise<MovingRowsPage[]> =>
    Readable.from(rows.read(id, cursor)).toArray();
  const read = async (cursor?: string) =>
    (await pages(cursor)).flatMap((page) => page.rows.map(({ sort }) => sort)).join(' ');
  return { tables, rows, put, reshard, pages, read };
}

test('earlier, present and next shards are read in that order, objects before versions', async () => {
  const { put, reshard, read } = start();
  await reshard(1);
  await Promise.all([put(2, 'next'), put(1, 'now'), put(0, 'old'), put(2, 'a', versionTable)]);
  expect(await read()).toBe('old now next a');
});

test('a row that a new resharding moves during the read is found', async () => {
  const { tables, put, reshard, read } = start();
  const { list } = tables;
  vi.spyOn(tables, 'list').mockImplementationOnce(async (request) => {
    await Promise.all([reshard(0), put(1, 'moved')]);
    return await list(request);
  });
  expect(await read()).toBe('moved');
});

test('each range of keys is read in all shards, and a cursor continues after it', async () => {
  const { tables, put, reshard, pages, read } = start();
  const { list } = tables;
  tables.list = (request) => list({ ...request, limit: 2 });
  await reshard(0);
  await Promise.all(
    [...'bdf'].map((sort) => put(0, sort)).concat([...'ae'].map((sort) => put(1, sort))),
  );
  await put(0, 'c', versionTable);
  expect(await read()).toBe('b d a f e c');
  const rests = await Promise.all((await pages()).map(({ cursor }) => read(cursor)));
  expect(rests).toEqual(['f e c', 'c', '']);
});

test('the last range has no end', async () => {
  const { put, read } = start();
  await put(0, '\u{10ffff}');
  expect(await read()).toBe('\u{10ffff}');
});

test("only a container's row names a scope", () => {
  const row = { partition: 'a', sort: 'c', meta: encodeJsonRow('c', { id }) };
  const scopes = [containerTable, objectTable].map((table) =>
    start().rows.scopeOf({ ...row, table }),
  );
  expect(scopes).toEqual([id, undefined]);
});
