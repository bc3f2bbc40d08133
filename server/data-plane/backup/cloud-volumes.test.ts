import { assert, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import {
  backupFixture,
  contentOf,
  emptyCloud,
} from '../../../block-gateway/testing/backup-fixture.ts';
import { adapterOf } from './testing/volume-adapter.ts';

const { signal } = new AbortController();

test('a prune keeps the backups from the first kept one on, also of a deleted volume', async () => {
  const source = await backupFixture();
  const { id, volumes } = source;
  const [adapter, work] = [adapterOf(source), { store: source.place.store, signal }];
  const backUp = async (number: number) => {
    await source.write(number, 4);
    const volume = (await adapter.backUp(work, { id, backupId: String(number) })) ?? assert.fail();
    return { volume, content: await contentOf(volumes, id) };
  };
  const [first, ...kept] = [await backUp(1), await backUp(2), await backUp(3)] as const;
  await adapter.release(id);
  expect(await volumes.listSnapshots(id)).toEqual([]);
  await volumes.delete(id);
  expect(await adapter.backUp(work, { id, backupId: '4' })).toBeUndefined();

  await adapter.prune(work, '2');
  await expect(adapter.verify(work, first.volume, true)).rejects.toThrow(
    withCode('backup-damaged'),
  );
  for (const { volume, content } of kept) {
    const site = await emptyCloud();
    await adapterOf(site).restore(work, volume);
    expect(await contentOf(site.volumes, id)).toBe(content);
  }
  await adapter.prune(work, '4');
  expect([...source.objects.keys()]).toEqual([]);
});
