/** `pileus bench scale --only reads`: disk reads per request, counted at the block layer. */
// @covers bench/scale storage-node/index
// @alone
// @needs root e2fsprogs

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { ScaleResult } from '../../../bench/scale/stores/render-report.ts';
import { freePortBase, launcher, run, scratchFolder } from '../../support/cloud.ts';

const folder = scratchFolder('reads');
afterAll(() => fs.rmSync(folder, { recursive: true, force: true }));

test('an uncached GET reads its body from a disk, and the loop devices are removed', async () => {
  const json = join(folder, 'result.json');
  const ran = await run(launcher, [
    ...['bench', 'scale', '--only', 'reads', '--small', '2000', '--rounds', '1'],
    ...['--requests', '20', '--keep', folder, '--json', json],
    ...['--port-base', `${await freePortBase()}`],
  ]);
  expect([0, 1], ran.stderr).toContain(ran.code);
  const { disk_reads: rows }: ScaleResult = JSON.parse(fs.readFileSync(json, 'utf8'));
  expect(rows).toHaveLength(8);
  for (const { request, read_bytes: bytes, writes } of rows) {
    if (request.endsWith('PUT')) expect(writes).toBeGreaterThanOrEqual(3);
    else expect(bytes).toBeGreaterThanOrEqual(request === 'large GET' ? 16 * 2 ** 20 : 1024);
  }
  expect(fs.readdirSync(folder)).toEqual(['result.json']);
});
