/**
 * A migration that a release has is never edited or removed: databases that have applied it would
 * differ from new ones. Its code may change as long as it sends the same SQL.
 */
import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import type { Migration } from '#core/state';
import { allMigrations } from '#server/control-plane/services/migrations';
import { migrationDigest } from './migration-digest.ts';

const released: Record<string, string[]> = parse(
  fs.readFileSync(new URL('released-migrations.yaml', import.meta.url), 'utf8'),
);

const remedy =
  'A released migration was changed or removed. Restore its SQL, and make the change in a new ' +
  'migration with the next number: see "Migrations" in core/state/DESIGN.md';

test.each(Object.entries(released))('the migrations of %s are unchanged', async (name, digests) => {
  const steps = allMigrations.find(({ room }) => room === name)?.steps ?? [];
  const current = await Promise.all(steps.slice(0, digests.length).map(migrationDigest));
  expect(current, remedy).toEqual(digests);
});

test('a digest changes with the SQL', async () => {
  const adding = (type: 'text' | 'integer'): Migration => ({
    number: 1,
    name: 'add a column',
    apply: ({ schema }) => schema.alterTable('fruit').addColumn('size', type).execute(),
  });
  expect(await migrationDigest(adding('text'))).not.toBe(await migrationDigest(adding('integer')));
});
