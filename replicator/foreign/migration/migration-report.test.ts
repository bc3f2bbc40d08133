import { expect, test } from 'vitest';
import { type MigrationStatus, renderOutcome, unprovenOf } from './migration-report.ts';

test('a complete migration from a folder advises no deletion, and names the other files', () => {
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
  const lines = renderOutcome(status);
  expect(lines.join('\n')).not.toMatch(/\brm\b|be deleted|Nothing was left/);
  expect(lines.at(-1)).toMatch(/^Keep the folder/);
  expect(unprovenOf(status)).toEqual([expect.stringContaining('postgres/base and 2 more')]);
});
