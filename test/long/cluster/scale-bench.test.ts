/** `pileus bench scale` at a tiny size. The command verifies its own reads and rounds. */
// @covers bench/scale

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { ScaleResult } from '../../../bench/scale/stores/render-report.ts';
import { freePortBase, launcher, run, scratchFolder } from '../../support/cloud.ts';

const folder = scratchFolder('scale');
afterAll(() => fs.rmSync(folder, { recursive: true, force: true }));

const scale = (...args: string[]) =>
  run(launcher, ['bench', 'scale', '--keep', folder, ...args], { timeoutMs: 600_000 });

/** The command runs two clouds, 20 ports apart. */
async function twoPortBases(): Promise<number> {
  for (let first = await freePortBase(); ;) {
    const second = await freePortBase();
    if (second === first + 20) return first;
    first = second;
  }
}

test('builds sharded stores in one run, and measures them in another', async () => {
  const sizes = ['--small', '1000', '--large', '2000', '--replicas', '2', '--workers', '2'];
  const options = [...sizes, '--port-base', `${await twoPortBases()}`];
  const built = await scale(...options, '--buckets', '2', '--only', 'build');
  expect(built.code, built.stderr).toBe(0);

  const other = await scale(...options, '--buckets', '3');
  expect(other.stderr).toContain('with other buckets or devices');

  const json = join(folder, 'result.json');
  const brief = ['--rounds', '1', '--requests', '40', '--json', json];
  const ran = await scale(...options, '--buckets', '2', ...brief);
  expect(ran.stderr).not.toContain('building');
  // Whether a limit is met is noise at this size.
  expect([0, 1], ran.stderr).toContain(ran.code);
  const result: ScaleResult = JSON.parse(fs.readFileSync(json, 'utf8'));
  expect(ran.code).toBe(result.met ? 0 : 1);
  expect(ran.stdout.includes('MISSED')).toBe(!result.met);
  expect(result.rows.filter(({ limit }) => limit !== null).map(({ id }) => id)).toEqual([
    ...['start_after_stop', 'start_after_kill', 'memory', 'descriptors'],
    ...['put_cpu', 'get_cpu', 'list_cpu'],
    ...['garbage', 'repair', 'scrub'].flatMap((job) => [`${job}_cpu`, `${job}_elapsed`]),
  ]);
  expect(result.rows.find(({ id }) => id === 'descriptors')?.small).toBeGreaterThan(20);
  expect(result.calculated).toHaveLength(5);
  expect(fs.globSync('*/data/run/pid', { cwd: folder })).toEqual([]);
});

test('refuses stores that do not fit on the file system', async () => {
  const refused = await scale('--small', '999999999', '--large', '1000000000', '--replicas', '16');
  expect(refused.stderr).toContain('and the stores need');
  expect(fs.globSync('store-*-r16-*', { cwd: folder })).toEqual([]);
});
