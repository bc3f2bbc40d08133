import { expect, test } from 'vitest';
import { MemoryDisk, seededRandom } from '#common';
import { RefillMark } from './refill-mark.ts';

test('a deleted refill marker does not reappear after a power loss', async () => {
  const disk = new MemoryDisk();
  await disk.makeDirectory('/device');
  const mark = await RefillMark.open(disk, '/device', true);
  expect(mark.active).toBe(true);
  await mark.end();
  for (let seed = 1; seed <= 20; seed++) {
    const after = disk.crash(seededRandom(seed));
    expect(await after.exists('/device/refilling'), `seed ${seed}`).toBe(false);
    expect((await RefillMark.open(after, '/device', false)).lacksFragments).toBe(true);
  }
});
