import { expect, test } from 'vitest';
import type { ListedBackup } from '#block-gateway/backups';
import { withCode } from '#common/testing/failures';
import { refuseNewWithoutPassphrase } from './volume-backup-calls.ts';

const bare: ListedBackup = { backup: 'v/1', volume: 'v', id: '1', state: 'complete', keyId: 'k' };

test('a series without a passphrase goes on, also after an interrupted backup', () => {
  const earlier = [bare, { backup: 'v/2', volume: 'v', id: '2', state: 'unfinished' } as const];
  expect(refuseNewWithoutPassphrase('db', earlier)).toBeUndefined();
});

test.each<[string, ListedBackup[]]>([
  ['is new', []],
  ['has had a passphrase since', [bare, { ...bare, hasPassphrase: true }]],
  ["has only Cinder's backups", [{ ...bare, backup: 'volume_v/backup_1' }]],
])('a series that %s needs a passphrase', (_, earlier) => {
  expect(() => refuseNewWithoutPassphrase('db', earlier)).toThrow(withCode('passphrase-needed'));
});
