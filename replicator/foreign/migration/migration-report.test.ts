import { expect, test } from 'vitest';
import { type MigrationStatus, renderOutcome } from './migration-report.ts';

test('a complete migration from a folder advises no deletion, and says what it has not compared', () => {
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
    folder: { hasMinioRunSince: false },
  };
  const lines = renderOutcome(status);
  expect(lines.join('\n')).not.toMatch(/\brm\b|be deleted/);
  expect(lines.at(-1)).toMatch(/no other files in \/data\. Keep the folder/);
});
