import { Readable } from 'node:stream';
import { assert, expect, test } from 'vitest';
import type { BackedUpVolume } from '#replicator/backup/cloud-volumes';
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
  expect(await adapter.compare(work, first.volume)).toContain('was deleted');
  for (const { volume, content } of kept) {
    const site = await emptyCloud();
    await adapterOf(site).restore(work, volume);
    expect(await contentOf(site.volumes, id)).toBe(content);
  }
  await adapter.prune(work, '4');
  expect([...source.objects.keys()]).toEqual([]);
});

test('it names the files of a backup, and those that it adds to an earlier one', async () => {
  const source = await backupFixture();
  const [adapter, work] = [adapterOf(source), { store: source.place.store, signal }];
  const damage: string[] = [];
  const onDamage = ({ code }: { code: string }) => damage.push(code);
  const [listed, stored] = [new Set<string>(), () => [...source.objects.keys()]];
  let earlier: BackedUpVolume | undefined;
  const list = (volume: BackedUpVolume) =>
    Readable.from(adapter.filesOf(work, volume, { earlier, onDamage })).toArray();
  for (const block of [0, 20, 2]) {
    await source.write(block, 9);
    await source.volumes.snapshot(source.id, { id: `at-${block}`, name: 'snapshot' });
    await source.write(block, 1);
    const volume = (await adapter.backUp(work, { id: source.id, backupId: '1' })) ?? assert.fail();
    for (const { name, bytes } of await list(volume)) {
      expect([listed.has(name), source.objects.get(name)?.length]).toEqual([false, bytes]);
      listed.add(name);
    }
    expect([...listed].sort()).toEqual(
      stored()
        .filter((name) => name.includes('/data/'))
        .sort(),
    );
    earlier = volume;
  }
  source.objects.clear();
  expect([await list(earlier ?? assert.fail()), damage]).toEqual([
    [],
    ['backup-missing', 'backup-missing'],
  ]);
});
