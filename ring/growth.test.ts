import { describe, expect, test } from 'vitest';
import { buildClusterRing } from './cluster-ring.ts';
import { fragmentFormula } from './fragment-formula.ts';
import { alignedWith, growRing } from './growth.ts';
import { largestGroup } from './machines.ts';
import { planMoves } from './moves.ts';
import type { Ring } from './placement.ts';
import { decodeRingFile, encodeRingFile } from './ring-file.ts';
import { fragmentMovesAt, placementTable, withFirstTables, withTables } from './tables.ts';
import { equal, grow, partitionsOf, specOf } from './testing/layouts.ts';
import { countWaves, nextWave } from './waves.ts';

test('the first tables and a doubling move nothing, and keep the order of handoffs', () => {
  const old = buildClusterRing(specOf(equal(5, 3), 4));
  const aligned = alignedWith(old, grow(old, equal(6, 3)));
  expect(aligned.partPower).toBe(10);
  const devices = old.devices.filter((one) => one !== undefined);
  const handoffsOf = (ring: Ring, at: number) => [...ring.handoffs(at)].map((one) => one.device.id);
  for (const width of [6, 11, 5]) {
    const [formula, { rows }] = [fragmentFormula(devices, width), placementTable(aligned, width)];
    const owners = partitionsOf(aligned).map((at) => rows.map((row) => row[at]));
    expect(owners).toEqual(partitionsOf(aligned).map((at) => formula(at >> 6)));
  }
  for (let at = 0; at < aligned.partitionCount; at += 7) {
    expect(aligned.primaries(at)).toEqual(old.primaries(at >> 6));
    const former = handoffsOf(old, at >> 6);
    expect(handoffsOf(aligned, at).slice(0, former.length)).toEqual(former);
  }
});

test('a ring gets no table and no partition while an older release runs', () => {
  const old = buildClusterRing(specOf(equal(3, 2), 4));
  const next = growRing({ spec: specOf(equal(4, 2), 4), old }, buildClusterRing);
  expect([next.partPower, next.tables]).toEqual([4, []]);
});

test('a table uses only the devices that it names, and the ring file keeps it', () => {
  const old = withFirstTables(buildClusterRing(specOf(equal(3, 4), 4)), [6]);
  const named = [0, 1, 4, 5, 8, 9, 10];
  const limited = withTables(
    old,
    old.tables.map((table) => ({ ...table, devices: named })),
  );
  const ring = decodeRingFile(encodeRingFile(grow(limited, equal(3, 4), [6])));
  const [table] = ring.tables;
  expect([ring.doublings, table?.devices]).toEqual([5, named]);
  expect(new Set(table?.rows.flatMap((row) => [...row]))).toEqual(new Set(named));
});

test('fragments that shared devices get one each when there are enough', () => {
  const old = withFirstTables(buildClusterRing(specOf(equal(1, 4), 4)), [6]);
  const ring = grow(old, equal(1, 7), [6]);
  const { rows } = placementTable(ring, 6);
  expect(new Set(partitionsOf(ring).map((at) => largestGroup(rows.map((row) => row[at]))))).toEqual(
    new Set([1]),
  );
});

describe('the waves of a change with fragments', () => {
  const start = grow(buildClusterRing(specOf(equal(1, 6))), equal(1, 6), [6]);
  const target = grow(start, equal(1, 8), [6]);
  const options = { partitionsMax: 0 };
  const movesOf = (ring: Ring, next: Ring) => {
    const { from, to } = planMoves(ring, next);
    const [old, table] = [placementTable(ring, 6), placementTable(next, 6)];
    return [
      ...[...from].map((id, at) => ({ from: id, to: to[at] ?? 0 })),
      ...partitionsOf(ring).flatMap((at) => fragmentMovesAt(old, table, at)),
    ];
  };
  const spaceOf = (free: readonly number[]) =>
    new Map(free.map((freeBytes, id) => [id, { freeBytes, usedBytes: 1e6 - freeBytes }]));

  test('reach the target, and never move anything to a disk that they relieve', () => {
    let [ring, waves] = [start, 0];
    for (let next = nextWave(ring, target, options); next; next = nextWave(ring, target, options)) {
      expect(movesOf(ring, next).filter(({ to }) => to < 6)).toEqual([]);
      [ring, waves] = [next, waves + 1];
    }
    expect([ring.tables, waves]).toEqual([target.tables, countWaves(start, target, options)]);
    expect(waves).toBeGreaterThan(8);
  });

  test('begin with the fullest disk, and leave out a disk without room', () => {
    const space = spaceOf([5e5, 5e5, 5e5, 1e5, 5e5, 5e5, 0, 1e6]);
    const moves = movesOf(start, nextWave(start, target, { partitionsMax: 10, space }) ?? start);
    expect(new Set(moves.map(({ from, to }) => `${from} to ${to}`))).toEqual(new Set(['3 to 7']));
  });

  test('exceed their limit for a disk that is full, and still leave out one without room', () => {
    const space = spaceOf([5e5, 5e5, 5e5, 0, 5e5, 5e5, 0, 1e6]);
    const moves = movesOf(start, nextWave(start, target, { partitionsMax: 10, space }) ?? start);
    expect(new Set(moves.map(({ to }) => to))).toEqual(new Set([7]));
    expect(moves.filter(({ from }) => from === 3).length).toBeGreaterThan(60);
  });

  test('relieve all disks alike if they are equally full', () => {
    const space = spaceOf([0, 0, 0, 0, 0, 0, 1e6, 1e6]);
    const moves = movesOf(start, nextWave(start, target, { ...options, space }) ?? start);
    const counts = [...Map.groupBy(moves, ({ from }) => from).values()].map(({ length }) => length);
    expect(counts).toHaveLength(6);
    expect(Math.min(...counts)).toBeGreaterThan(0.8 * Math.max(...counts));
  });

  test('still begin if no disk has room, so that one can say what it waits for', () => {
    const space = spaceOf(Array.from({ length: 8 }, () => 0));
    expect(movesOf(start, nextWave(start, target, { ...options, space }) ?? start)).not.toEqual([]);
  });
});

test('a larger ring takes no more waves', () => {
  const [small, large] = [10, 14].map((power) => {
    const ring = buildClusterRing(specOf(equal(1, 3), power));
    return countWaves(ring, grow(ring, equal(3, 3), []), { partitionsMax: 0 });
  });
  expect(large).toBeLessThanOrEqual((small ?? 0) + 1);
});

test.each([0, 4])('a doubling adds no waves of %i partitions', (partitionsMax) => {
  const old = buildClusterRing(specOf(equal(3, 2), 4));
  const plain = buildClusterRing(specOf(equal(4, 2), 4), old);
  const doubled = grow(old, equal(4, 2), []);
  expect(doubled.doublings).toBe(5);
  expect(countWaves(alignedWith(old, doubled), doubled, { partitionsMax })).toBe(
    countWaves(old, plain, { partitionsMax }),
  );
});
