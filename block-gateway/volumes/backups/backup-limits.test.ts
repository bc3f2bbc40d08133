/** A tenant can edit its backups. Small objects must not cost the cloud much time or memory. */
import { assert, expect, it } from 'vitest';
import { withCode } from '#common/testing/failures';
import { backupFixture } from '../../testing/backup-fixture.ts';
import { compressSync } from '../../testing/engine-fixture.ts';
import { checkBackup } from './check-backup.ts';
import { encodeObject, nameOf } from './stored/data-object.ts';
import { encodeManifest, type Manifest, readManifest } from './stored/manifest.ts';

async function editable() {
  const scene = await backupFixture();
  const { objects, place, id } = scene;
  const record = await scene.backUp();
  const manifest = await readManifest(place, record.prefix);
  assert(manifest.version === 2);
  return {
    ...scene,
    manifest,
    reading: { record, store: place.store },
    edit: (change: Partial<Manifest>) =>
      objects.set(`${record.prefix}/manifest`, encodeManifest({ ...manifest, ...change })),
    async put(area: string, content: object, length = 0) {
      const text = JSON.stringify(content).padEnd(length);
      const stored = await encodeObject(Buffer.from(text), compressSync);
      const name = nameOf('0'.repeat(16), stored);
      objects.set(`${id}/data/${area}/${name}`, stored);
      return name;
    },
  };
}

it('refuses more tables than the size needs, a long table, and an index of many objects', async () => {
  const { put, edit, reading } = await editable();
  const index = { packs: [], extents: [] };
  const table = await put('tables', { 0: await put('0', index) });
  edit({ tables: [table] });
  await checkBackup(reading);
  const crowded = await put('0', { ...index, more: new Array(50_000).fill({}) });
  for (const tables of [
    [table, table],
    [await put('tables', {}, 2 ** 20)],
    [await put('tables', { 0: crowded })],
  ]) {
    edit({ tables });
    await expect(checkBackup(reading)).rejects.toThrow(withCode('backup-damaged'));
  }
});

it('a check can be cancelled although it meets no pack', async () => {
  const { put, edit, reading } = await editable();
  edit({ tables: [await put('tables', { 0: await put('0', { packs: [], extents: [] }) })] });
  await expect(checkBackup({ ...reading, signal: AbortSignal.abort() })).rejects.toThrow(
    withCode('restore-cancelled'),
  );
});

it.each(['size', 'snapshots'])("reads no tables for a parent's invented %s", async (what) => {
  const { put, edit, manifest, calls, hooked, id } = await editable();
  const huge = { ...manifest, sizeBytes: 2 ** 50, tables: [await put('tables', {})] };
  edit(what === 'size' ? huge : { snapshots: [huge] });
  const place = hooked(async (_method, name) => expect(name).not.toContain('tables'));
  await calls.create(place, { volume: id });
});
