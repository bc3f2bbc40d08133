/** Damaged and oversized files end in a refusal, within a capped heap and the reader's counts. */
// @slow
// @covers cli/tenants/file

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { expect, test } from 'vitest';

test('no file exhausts the heap, crashes the reader, or changes in an export', async () => {
  const worker = new Worker(new URL('./testing/fuzz-worker.ts', import.meta.url), {
    workerData: Number(process.env.PILEUS_TEST_SEED ?? 1),
    resourceLimits: { maxOldGenerationSizeMb: 512 },
  });
  const [{ accepted, refused, oversized }] = await once(worker, 'message');
  expect(Math.min(accepted, refused)).toBeGreaterThan(100);
  expect(oversized).toEqual({
    list: expect.stringContaining('too many values'),
    commas: expect.stringContaining('not YAML'),
    lines: expect.stringContaining('too many values'),
    block: expect.stringContaining('too many values'),
    fields: expect.stringContaining('and possibly more'),
    text: expect.stringContaining('aliases expand'),
    merges: expect.stringContaining('aliases expand'),
  });
}, 300_000);
