import * as fs from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import {
  decodeShardRow,
  encodeShardRow,
  locateRow,
  partitionOf,
  partitionsOf,
  partitionsToList,
  type ShardRow,
  unshardedMap,
} from './shard-map.ts';
import { targetShardCount } from './shard-planner.ts';

const golden = join(import.meta.dirname, '../rows/golden/container-shards-v1.bin');

const moving: ShardRow = {
  id: '0c3b1f5e-0000-4000-8000-000000000001',
  account: 'AUTH_a',
  name: 'photos',
  map: {
    epoch: 7,
    now: { generation: 1, count: 4 },
    wanted: 16,
    left: [{ generation: 0, count: 1 }],
    move: {
      to: { generation: 2, count: 16 },
      step: 'carry',
      startedUs: 1_700_000_000_000_000,
      rowsMoved: 12,
      after: { objects: 'm', versions: '' },
    },
  },
};

function rowOf(row: ShardRow) {
  const version = { timeUs: 1, coordinator: 1 };
  return { sort: row.id, version, meta: encodeShardRow(row).meta, bytes: 0, bodyLength: 0 };
}

describe('a shard map', () => {
  test('matches its golden file', () => {
    expect(encodeShardRow(moving).meta).toEqual(fs.readFileSync(golden));
    expect(decodeShardRow(rowOf(moving))).toEqual(moving);
    const still = { ...moving, map: unshardedMap };
    expect(decodeShardRow(rowOf(still))).toEqual(still);
  });

  test('with slices has version 2, and its shards name their slices', () => {
    const now = { generation: 2, count: 4, slices: 3 };
    const left = [unshardedMap.now, { generation: 1, count: 1, slices: 2 }];
    const sliced = { ...moving, map: { epoch: 8, now, left, wanted: 8, wantedSlices: 8 } };
    const meta = fs.readFileSync(golden.replace('v1.bin', 'v2.bin'));
    expect(encodeShardRow(sliced).meta).toEqual(meta);
    expect(decodeShardRow({ ...rowOf(sliced), meta })).toEqual(sliced);
    expect(partitionsOf('0c3b', now)).toEqual([
      '0c3b/2.0@2',
      '0c3b/2.1',
      '0c3b/2.2@1',
      '0c3b/2.3@2',
    ]);
  });

  test('hashes names to the same shards as earlier releases', () => {
    const at = (name: string, generation: number) =>
      partitionOf('id', { generation, count: 16 }, name);
    expect(['', 'a', 'photos/é.jpg'].map((name) => at(name, 0))).toEqual(['id/5', 'id/12', 'id/0']);
    expect(at('a', 3)).toBe('id/3.12');
  });

  test('locates each row before and after it has moved', () => {
    const place = (table: string, sort: string) =>
      locateRow({ table, partition: 'id', sort }, moving.map);
    expect(place('object', 'm').passage).toBe(undefined);
    expect(place('object', 'm').partition).toMatch(/^id\/2\./);
    expect(place('object', 'n').partition).toMatch(/^id\/1\./);
    expect(place('object', 'n').passage?.to).toMatch(/^id\/2\./);
    // Noncurrent versions are placed by their object's name.
    expect(place('object-version', 'n\0f00')).toMatchObject({
      partition: place('object', 'n').partition,
      passage: place('object', 'n').passage,
    });
  });

  test('lists moved rows only in their new shard', () => {
    const { leaving, partitions } = partitionsToList('id', moving.map, 'object');
    expect([partitions.length, leaving?.partitions.length, leaving?.after]).toEqual([16, 4, 'm']);
    expect(
      partitionsToList('id', moving.map, 'object-version', 'n').leaving?.partitions.length,
    ).toBe(1);
  });
});

test('shards are split when full, and merged when few are needed', () => {
  const counts = (count: number) =>
    [0, 1_000, 250_000, 1_000_001, 4_000_001, 10_000_000, 16_000_001].map((rows) =>
      targetShardCount(rows, count, 1_000_000),
    );
  expect(counts(1)).toEqual([1, 1, 1, 8, 32, 64, 128]);
  expect(counts(16)).toEqual([1, 1, 1, 16, 16, 16, 128]);
});
