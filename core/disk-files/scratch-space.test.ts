import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { seededRandom, VirtualClock } from '#common';
import { type ScratchJob, ScratchSpace } from './scratch-space.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-scratch-'));
afterAll(() => fs.rmSync(folder, { recursive: true, force: true }));

const unit = 2 ** 16;

/** A file system of 20 units, so the budget is 10. */
function smallDisk() {
  const clock = new VirtualClock();
  const files = new Map<string, number>();
  const usedUnits = () =>
    [...files].reduce((sum, [path, units]) => sum + (fs.existsSync(path) ? units : 0), 0);
  const grow = async (job: ScratchJob, units: number) => {
    const path = join(job.folder, 'file');
    fs.writeFileSync(path, seededRandom(units).bytes(units * unit));
    files.set(path, units);
  };
  return { clock, grow, scratch: new ScratchSpace(folder, clock, () => (20 - usedUnits()) * unit) };
}

test('beyond the shared budget the largest growing job is stopped, and jobs then take turns', async () => {
  const { clock, grow, scratch } = smallDisk();
  const [small, large] = [await scratch.open('a.image'), await scratch.open('b.container')];
  await Promise.all([grow(small, 3), grow(large, 6)]);
  await clock.advance(100);
  expect(large.signal.aborted).toBe(false);
  await Promise.all([grow(small, 4), grow(large, 8)]);
  await clock.advance(100);
  expect([small.signal.aborted, large.signal.reason]).toMatchObject([false, { kind: 'busy' }]);
  await large.close();
  const retry = scratch.open('b.container');
  await clock.advance(1_000);
  expect(fs.readdirSync(folder)).toEqual(['a.image']);
  await small.close();
  await clock.advance(100);
  await (await retry).close();
  expect(fs.readdirSync(folder)).toEqual([]);
});

test('a job that exceeds the budget alone fails for good', async () => {
  const { clock, grow, scratch } = smallDisk();
  const working = scratch.within('a.image', undefined, async (job) => {
    await grow(job, 12);
    await clock.advance(100);
    throw new Error('the tool was killed');
  });
  await expect(working).rejects.toMatchObject({ kind: 'invalid', code: 'conversion-failed' });
});
