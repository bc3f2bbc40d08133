/** The workloads and the verdict of `bench warp`. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readResult } from '../result.ts';
import { warpMixes } from './mixes.ts';
import { judgeWarp } from './warp-command.ts';

test('each of twenty clients lists a folder of 500 objects', () => {
  const pace = { duration: 1, warmUp: 0, threads: 1 };
  const mixes = warpMixes({ ...pace, clients: 20, objects: 2500, largeObjects: 1 });
  expect(mixes.find(({ name }) => name === 'list')).toMatchObject({
    listRows: 500,
    listed: { objects: 10_000, sizeBytes: 1000 },
  });
});

test('the cost is compared with the cheapest peer, and the rate with the fastest', () => {
  const [sample] = readResult(join(import.meta.dirname, '../golden/result-v1.json')).rows;
  if (sample === undefined) throw new Error('no row');
  const row = (target: string, server_cpu_ms_per_op: number, ops_per_s: number) => ({
    ...sample,
    workload: 'put',
    target,
    server_cpu_ms_per_op,
    total: { ...sample.total, ops_per_s },
  });
  const { text, isMet } = judgeWarp([
    row('Pileus', 1, 80),
    row('MinIO', 4, 100),
    row('RustFS', 2, 50),
  ]);
  expect(text).toMatch(/against RustFS +0.500 +0.6\n.*rate of MinIO.* 1.25 +1 +MISSED$/);
  expect(isMet).toBe(false);
});
