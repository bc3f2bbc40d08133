import { expect, test } from 'vitest';
import { backupFixture, blockBytes } from '../../../block-gateway/testing/backup-fixture.ts';
import type { VolumeCallParts } from './find-volume.ts';
import { volumeBackupCalls } from './volume-backup-calls.ts';

test('a backup that cannot be opened does not stop the verification of the others', async () => {
  const { write, backUp, calls, place } = await backupFixture();
  await write(0, 1);
  const [locked, plain] = [await backUp({ passphrase: 'secret' }), await backUp({ full: true })];
  const handlers = volumeBackupCalls({
    gateway: { backups: calls },
    records: {},
  } as VolumeCallParts);
  expect(await handlers['volume-backup-verify']({ memberFolder: place }, () => {})).toMatchObject([
    { backup: locked.prefix, readBytes: 0, obstacle: expect.stringContaining('passphrase') },
    { backup: plain.prefix, readBytes: blockBytes },
  ]);
});
