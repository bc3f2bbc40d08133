import { expect, test } from 'vitest';
import type { MigrationStatus } from '#replicator/foreign/migration/migration-report';
import { MigrationWait } from './migration-wait.ts';
import { renderMigration } from './render-migration.ts';

const counting = (source: string, unit: 'keys' | 'versions', listed: number): MigrationStatus => ({
  ...{ id: 'one', source, account: 'AUTH_a', state: 'importing', follows: false },
  ...{ bytesPerSecond: 0, startedUs: 1, error: '', items: [], imports: [] },
  comparison: {
    lastPassUs: 1,
    differing: 1,
    differences: [{ bucket: 'app', unit, listed, counted: 20 }],
  },
});

test("a wait outlasts the lag of MinIO's count, shows its progress, and ends", () => {
  const status = counting('http://old', 'keys', 16);
  let minutes = 100;
  const wait = new MigrationWait(30, () => minutes * 60_000);
  expect(wait.hasEnded(status)).toBe(false);
  minutes += 29;
  expect(wait.hasEnded(status)).toBe(false);
  expect(wait.progress(status)).toMatch(/counts 20 keys, and lists 16.*29 of at most 30 minutes/s);
  minutes += 1;
  expect(wait.hasEnded(status)).toBe(true);
  expect(renderMigration(status)).toMatch(/leave it running.*completes by itself.*accept-counts/s);
});

test.each([
  ['in a folder', counting('/data', 'keys', 16)],
  ['of versions that are not copied', counting('http://old', 'versions', 0)],
])('a higher count %s ends the wait at once', (_, status) => {
  expect(new MigrationWait(30, () => 0).hasEnded(status)).toBe(true);
  expect(renderMigration(status)).not.toContain('completes by itself');
});
