/** Which names share a scan, and which must scan by themselves. */
import { expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { TestReplicas } from '../../quorum/testing/world.ts';
import type { Container } from '../containers/container-service.ts';
import { versionRef } from '../rows/tables.ts';
import { SharedScans } from './shared-scans.ts';

const container: Container = {
  ...{ account: 'a', name: 'box', id: 'id', createdUs: 0, modifiedUs: 0 },
  ...{ policy: 'default', shards: 1, metadata: {}, system: {} },
};
const value = { meta: Buffer.from('m'), bytes: 0, body: Buffer.alloc(0) };

function start() {
  const world = new TestReplicas();
  const { tables } = world.cluster();
  const scans = new SharedScans();
  const ordersOf = async (name: string) =>
    (await scans.rowsOf(tables, { container, name }))?.map(({ sort }) => sort.split('\0')[1]);
  return {
    tables,
    list: vi.spyOn(tables, 'list'),
    put: (name: string, order: string) => tables.put(versionRef(container, name, order), value),
    ordersOf: (...names: string[]) => Promise.all(names.map(ordersOf)),
  };
}

test('names share a scan, and each gets its own rows', async () => {
  const { put, ordersOf, list } = start();
  await Promise.all([
    put('a', '1'),
    put('a', '2'),
    put('a\x01', '3'),
    put('b', '4'),
    put('c', '5'),
  ]);
  expect(await ordersOf('c', 'a', 'ab')).toEqual([['5'], ['1', '2'], []]);
  expect(list).toHaveBeenCalledOnce();
});

test.each(['rows', 'tombstones'])('a scan ends within a long run of %s', async (kind) => {
  const { tables, put, ordersOf } = start();
  const write = (order: string) =>
    kind === 'rows' ? put('b', order) : tables.delete(versionRef(container, 'b', order));
  await Promise.all([put('a', '1'), put('c', '1'), ...[...'abcdefghijklmnopqrst'].map(write)]);
  expect(await ordersOf('a', 'b', 'c')).toEqual([['1'], undefined, undefined]);
});

test('a name does not join a scan that has begun', async () => {
  const { put, ordersOf, list } = start();
  const scanned = Promise.withResolvers<{ entries: []; more: false }>();
  list.mockReturnValueOnce(scanned.promise);
  const early = ordersOf('a', 'c');
  await put('b', '1');
  const late = ordersOf('b');
  scanned.resolve({ entries: [], more: false });
  expect([await early, await late]).toEqual([[[], []], [['1']]]);
});

test('a corrupt row fails no other name', async () => {
  const { ordersOf, list } = start();
  list.mockRejectedValueOnce(new Failure('corrupt', 'row-corrupt', 'The row is corrupt'));
  expect(await ordersOf('a', 'b')).toEqual([undefined, undefined]);
});
