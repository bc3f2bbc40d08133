/** The control records that a restore relies on. Release 88e80482 wrote all but the mirror's. */
import { expect, test } from 'vitest';
import type { RestoreState } from '#core/operations';
import { Generation } from '#core/recovery/generation';
import { StoredProjects } from '#core/recovery/stored-projects';
import { table } from '#quorum/control-records';
import { MemoryStore } from '../../../../block-gateway/testing/memory-store.ts';
import { backupCatalog } from '../backup-catalog.ts';
import { mirrorRecords } from '../mirror-records.ts';
import golden from './control-records-1.json' with { type: 'json' };

const { tables } = new MemoryStore();
for (const { partition, sort, meta, body } of golden) {
  const value = { meta: Buffer.from(meta), body: Buffer.from(body), bytes: 0 };
  await tables.put({ table, partition, sort }, value);
}

test('a generation of version 1 reveals an older database', async () => {
  const begun: unknown[] = [];
  const restore = {
    generation: async () => 6,
    begin: async (...args: unknown[]) => begun.push(args),
    markChecked: () => {},
  } as unknown as RestoreState;
  await new Generation({ tables, restore, database: 'sqlite/pileus', markerPath: '' }).check();
  expect(begun).toEqual([['generation', 7]]);
});

test('reads project and volume backup records of version 1', async () => {
  expect(await new StoredProjects(tables).list()).toEqual(['p']);
  expect(await backupCatalog(tables).find('b1')).toMatchObject({
    volume_id: 'v1',
    container: 'backups',
    parent_id: null,
    size_gib: 1,
  });
});

test("reads a volume mirror's record of version 1", async () => {
  expect(await mirrorRecords(tables).find('v1')).toMatchObject({
    role: 'primary',
    peer_id: 'r2',
    term: 2,
    revision: 1_700_000_000_000_003,
  });
});
