/** Which classes a ring uses, and where their partitions are. */
// @slow
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { type ClassSurvey, usedClasses, withDetectedClasses } from './classes.ts';
import { buildClusterRing } from './cluster-ring.ts';
import { alignedWith, growRing, isGrown } from './growth.ts';
import { halvesOf } from './halves.ts';
import { bulkHashOf, firstBulkHash, hashesOfPartition, partitionOfHash } from './hash-ranges.ts';
import { measureRing } from './measure.ts';
import type { Ring } from './placement.ts';
import { decodeRingFile, encodeRingFile } from './ring-file.ts';
import { partitionsOf, specOf } from './testing/layouts.ts';
import { nextWave } from './waves.ts';

const majorityOn = '10.0.0.1:1';

/** A word for each machine, and a letter for each disk. `-` is a removed one. */
function caseOf(layout: string, neededBytes = { ssd: 0, hdd: 0 }) {
  const machines = layout.split(' ').map((disks) => [...disks]);
  const letters = machines.flat();
  const weights = machines.map((disks) => disks.map((one) => (one === '-' ? undefined : 100)));
  const classes: ClassSurvey = {
    detected: new Map(letters.map((one, id) => [id, one === 's' ? 'ssd' : 'hdd'])),
    sizes: new Map(letters.map((_, id) => [id, 100])),
    neededBytes,
  };
  const spec = specOf(weights, 3);
  const lettersOf = (rows: readonly Uint16Array[] = []) =>
    [...new Set(rows.flatMap((row) => [...row].map((id) => letters[id])))].sort().join('');
  return { spec, classes, lettersOf, mixed: buildClusterRing(spec, undefined, { majorityOn }) };
}

function plan(layout: string, old?: Ring, needed?: ClassSurvey['neededBytes'], widths = [3]) {
  const { spec, classes, mixed } = caseOf(layout, needed);
  return growRing(
    { spec, old: old ?? mixed, growth: { widths, classes }, majorityOn },
    (one, base) => buildClusterRing(one, base, { majorityOn }),
  );
}

test.each([0, 4, 15])('the partitions of power %i divide all hashes in order', (partPower) => {
  const shape = { partPower, classes: [] };
  const count = 2 ** partPower;
  for (const partition of [0, count - 1, count, 2 * count - 1]) {
    const [from, until] = hashesOfPartition(shape, partition);
    expect([from, until - 1].map((hash) => partitionOfHash(shape, hash))).toEqual([
      partition,
      partition,
    ]);
    expect(until).toBe(
      partition + 1 < 2 * count ? hashesOfPartition(shape, partition + 1)[0] : 2 ** 32,
    );
  }
  expect(partitionOfHash(shape, bulkHashOf(0))).toBe(count);
  expect(partitionOfHash(shape, bulkHashOf(firstBulkHash - 1))).toBe(2 * count - 1);
});

test.each([
  ['shh shh shh', 's', 'h', 'h'],
  ['ssshhh', 's', 'h', 'h'],
  ['sshh sh', 's', 'h', 'h'],
  ['ssh ssh ss', 's', 'hs', 'hs'],
  // The SSDs would not survive the loss of a machine, or of the second of two.
  ['ssh sh hh', 'hs', 'hs', 'hs'],
  ['shh ssh', 'hs', 'hs', 'hs'],
  ['sshhh', 'hs', 'hs', 'hs'],
])('of %s, rows are on %s, large objects on %s and fragments on %s', (layout, ...expected) => {
  const [ring, { lettersOf }] = [plan(layout), caseOf(layout)];
  const { ssd, hdd } = halvesOf(ring);
  expect([ssd.rows, hdd.rows, ring.tables[0]?.rows].map(lettersOf)).toEqual(expected);
  expect(decodeRingFile(encodeRingFile(ring))).toEqual(ring);
});

test('a code that is too wide for the hard disks uses all disks', () => {
  const ring = plan('sh sh sh', undefined, undefined, [3, 6]);
  expect(ring.tables.map(({ rows }) => caseOf('sh sh sh').lettersOf(rows))).toEqual(['h', 'hs']);
  expect(measureRing(ring).balance).toBeLessThan(2);
});

test('disks of one class, or a change without a survey, add no bulk partitions', () => {
  expect(plan('ss ss ss').classes).toBeUndefined();
  const { spec, mixed } = caseOf('sh sh sh');
  const ring = growRing({ spec, old: mixed }, buildClusterRing);
  expect([isGrown(ring), ring.rows]).toEqual([false, mixed.rows]);
});

test('a class needs room for its data, and more to begin than to continue', () => {
  const layout = 'sh sh sh';
  const needing = (ssd: number, old?: Ring) => plan(layout, old, { ssd, hdd: 0 }).classes;
  expect([needing(240), needing(241)]).toEqual([['ssd', 'hdd'], ['hdd']]);
  const used = plan(layout);
  expect([needing(285, used), needing(286, used)]).toEqual([['ssd', 'hdd'], ['hdd']]);
});

test('the large SSDs of one machine give the others no room', () => {
  const needing = (ssd: number) => plan('sssh sh sh', undefined, { ssd, hdd: 0 }).classes;
  expect([needing(240), needing(241)]).toEqual([['ssd', 'hdd'], ['hdd']]);
});

test('each zone must have room for its replica', () => {
  const { spec, classes } = caseOf('shh shh shh shh', { ssd: 300, hdd: 0 });
  const usedIn = (...zones: number[]) => {
    const zoned = spec.devices.map((one) => ({ ...one, zone: zones[Math.floor(one.id / 3)] ?? 0 }));
    const devices = withDetectedClasses(zoned, classes);
    const old = { classes: ['ssd', 'hdd'] as const, devices };
    return usedClasses({ devices, width: 3 }, { old, survey: classes });
  };
  expect([usedIn(1, 2, 3, 4), usedIn(1, 1, 2, 3)]).toEqual([['ssd', 'hdd'], ['hdd']]);
});

test('a class ends with the disk that it needs, and each machine keeps one replica', () => {
  const ring = plan('shh shh -hh', plan('shh shh shh'));
  expect(ring.classes).toEqual(['hdd']);
  for (const partition of partitionsOf(ring))
    expect(new Set(ring.primaries(partition).map(({ ip }) => ip)).size).toBe(3);
});

test('bulk partitions move no hash, and waves then lead to the target', () => {
  const [{ mixed }, target] = [caseOf('shh shh shh'), plan('shh shh shh')];
  let ring = alignedWith(mixed, target);
  const ownersOf = (one: Ring, hash: number) => one.primaries(one.partitionOf(hash));
  for (const hash of [0, 2 ** 31, firstBulkHash - 1, firstBulkHash, 2 ** 32 - 1])
    expect(ownersOf(ring, hash)).toEqual(ownersOf(mixed, hash));
  const step = () => nextWave(ring, target, { partitionsMax: 0 });
  for (let next = step(); next !== undefined; next = step()) ring = next;
  const idsOf = (one: Ring) =>
    partitionsOf(one).map((at) =>
      one
        .primaries(at)
        .map(({ id }) => id)
        .sort(),
    );
  expect(idsOf(ring)).toEqual(idsOf(target));
});

test('handoffs are of the same class first, and then of the other', () => {
  const [ring, { lettersOf }] = [plan('sssshhhh'), caseOf('sssshhhh')];
  const orderOf = (partition: number) =>
    [...ring.handoffs(partition)]
      .map(({ device }) => lettersOf([Uint16Array.of(device.id)]))
      .join('');
  expect([orderOf(0), orderOf(ring.partitionCount - 1)]).toEqual(['shhhh', 'hssss']);
});

test('the golden file with classes', () => {
  const file = readFileSync(new URL('golden/pileus-classes.ring.gz', import.meta.url));
  const ring = decodeRingFile(file);
  expect([ring.partPower, ring.partitionCount, ring.classes]).toEqual([1, 4, ['ssd', 'hdd']]);
  expect(ring.rows.map((row) => row.join(''))).toEqual(['0123', '1032']);
  expect(ring.devices[3]).toMatchObject({ detectedClass: 'ssd', chosenClass: 'hdd' });
  expect(gunzipSync(encodeRingFile(ring, 'little')).equals(gunzipSync(file))).toBe(true);
});
