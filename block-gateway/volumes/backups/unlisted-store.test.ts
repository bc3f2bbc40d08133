import { expect, it } from 'vitest';
import { Failure } from '#common';
import { backupFixture, blockBytes, blocks } from '../../testing/backup-fixture.ts';

it("Cinder's backups need no right to list their bucket", async () => {
  const { write, hooked, volumes, id: volume, restored, content } = await backupFixture();
  const { store } = hooked(async (method) => {
    if (method === 'list') throw new Failure('denied', 'backup-target-refused', 'AccessDenied');
  });
  const pinned = async (id: string) => {
    await volumes.snapshot(volume, { id });
    return { id, volume, snapshot: id, store, prefix: `volume_${volume}/backup_${id}` };
  };
  await write(0, blocks);
  const parent = await volumes.backup(await pinned('one'));
  await write(0, 1);
  const { prefix, shippedBytes } = await volumes.backup({ ...(await pinned('two')), parent });
  expect(shippedBytes).toBeLessThan(2 * blockBytes);
  expect(await restored(prefix)).toBe(await content());
});
