import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterAll, expect, test } from 'vitest';
import { systemDisk } from '#common';
import { copyTemplateIfNew } from './database-template.ts';
import { migrateFile } from './testing/write-template.ts';

const folder = fs.mkdtempDisposableSync(join(tmpdir(), 'pileus-template-'));
afterAll(() => folder.remove());

/** The schema and every row, apart from the times of the migrations. */
function contentOf(path: string) {
  using database = new DatabaseSync(path);
  database.exec('update state_migration set applied_at_us = 0');
  const schema = database.prepare('select type, name, sql from sqlite_schema order by name').all();
  const rowsOf = (table: unknown) =>
    database
      .prepare(`select * from "${table}"`)
      .all()
      .map((row) => JSON.stringify(row))
      .sort();
  return schema.map((one) => ({ ...one, rows: one.type === 'table' ? rowsOf(one.name) : [] }));
}

// A migration that stored a random value or the time would differ too, so the template has none.
test('a database from the template equals one from the migrations', async () => {
  const [copied, migrated] = [join(folder.path, 'state/copied'), join(folder.path, 'migrated')];
  await copyTemplateIfNew(systemDisk, copied);
  expect(fs.statSync(copied).mode & 0o777).toBe(0o600);
  expect(contentOf(copied).length).toBeGreaterThan(100);
  for (const path of [copied, migrated]) await migrateFile(path);
  expect(contentOf(copied), 'run `npm run template`').toEqual(contentOf(migrated));
});

test.each(['', '-wal'])('is not copied where the file db%s exists', async (ending) => {
  const place = fs.mkdtempSync(join(folder.path, 'used-'));
  fs.writeFileSync(join(place, `db${ending}`), 'kept');
  await copyTemplateIfNew(systemDisk, join(place, 'db'));
  expect(fs.readdirSync(place)).toEqual([`db${ending}`]);
  expect(fs.readFileSync(join(place, `db${ending}`), 'utf8')).toBe('kept');
});
