import { expect, test } from 'vitest';
import { MemoryDisk, seededRandom } from '#common';
import { ensureEncryptionKey } from './at-rest-cipher.ts';
import { ensureAdminCredentials } from './bootstrap.ts';

test.each([
  ['the sealing key', ensureEncryptionKey],
  ["the administrator's credentials", ensureAdminCredentials],
])(
  'a file left by a killed first start survives a power loss after the next start: %s',
  async (_, ensure) => {
    const path = '/secrets/secret';
    const random = seededRandom(1);
    const disk = new MemoryDisk();
    await disk.makeDirectory('/secrets');
    let left: MemoryDisk | undefined;
    disk.faults.before = (operation) => {
      if (operation === 'syncDirectory') left = disk.survivors();
    };
    const made = await ensure(disk, path, random);
    if (left === undefined) throw new Error('no folder was synced');
    expect(await ensure(left, path, random)).toEqual(made);

    for (let seed = 1; seed <= 10; seed++)
      expect(await ensure(left.crash(seededRandom(seed)), path, random)).toEqual(made);
  },
);
