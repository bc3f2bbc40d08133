import { expect, test } from 'vitest';
import { ScanCache } from './scan-cache.ts';

const key = (at: number) => String(at).padStart(5, '0');
const run = (at: number) => ({
  from: key(at),
  until: key(at + 1),
  rows: 128,
  bytes: 0,
  low: 1,
  high: 2,
});

test('a full cache joins adjacent runs, and never across a gap', async () => {
  await new ScanCache(10_000).during('p', async (scan) => {
    for (let at = 0; at < 1000; at++) if (at !== 500) scan.addRun(run(at));
    expect(scan.runs().length).toBeLessThan(75);
    let covered = 0;
    for (const { from, until, rows, low, high } of scan.runs()) {
      const length = Number(until) - Number(from);
      expect([rows, low, high]).toEqual([128 * length, length, 2 * length]);
      covered += length;
    }
    expect(covered).toBe(999);
  });
});

test('a change drops only the run around its row', async () => {
  const cache = new ScanCache();
  await cache.during('p', async (scan) => {
    for (const at of [1, 2, 4]) scan.addRun(run(at));
    for (const at of [2, 3, 5]) cache.rowChanged('p', { key: key(at), sort: '' }, undefined);
    cache.rowChanged('other', { key: key(1), sort: '' }, undefined);
    expect(scan.runs()).toEqual([run(1), run(4)]);
  });
});
