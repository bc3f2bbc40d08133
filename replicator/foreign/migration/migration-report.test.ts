import { expect, test } from 'vitest';
import { type MigrationStatus, renderOutcome, unprovenOf } from './migration-report.ts';

const status: MigrationStatus = {
  id: 'one',
  source: '/data',
  account: 'AUTH_a',
  state: 'completed',
  follows: false,
  bytesPerSecond: 0,
  startedUs: 1,
  error: '',
  items: [{ kind: 'bucket', name: 'postgres', state: 'taken', notes: [] }],
  imports: [],
  comparison: {
    lastPassUs: 1,
    differing: 0,
    differences: [],
    others: { count: 3, examples: ['postgres/base'] },
  },
  folder: { hasMinioRunSince: false },
};

test('a complete migration from a folder advises no deletion, and names the other files', () => {
  const lines = renderOutcome(status);
  expect(lines.join('\n')).not.toMatch(/\brm\b|be deleted|Nothing was left/);
  expect(lines.at(-1)).toMatch(/^Keep the folder/);
  expect(unprovenOf(status)).toEqual([expect.stringContaining('postgres/base and 2 more')]);
});

test('it is not said that nothing was left in a folder on which MinIO has run since', () => {
  const comparison = { lastPassUs: 1, differing: 0, differences: [] };
  const says = (hasMinioRunSince: boolean) =>
    renderOutcome({ ...status, comparison, folder: { hasMinioRunSince } }).includes(
      'Nothing was left.',
    );
  expect([says(false), says(true)]).toEqual([true, false]);
});

test('a count that may stay lower is not only blamed on its lag', () => {
  const differences = [{ bucket: 'b', unit: 'keys' as const, listed: 6, counted: 5 }];
  const comparison = { lastPassUs: 1, differing: 1, differences };
  const waiting = { ...status, source: 'http://old', state: 'importing' as const, comparison };
  expect(renderOutcome(waiting).join(' ')).toContain('a count stays lower');
});
