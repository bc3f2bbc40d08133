// @slow
import { expect, it } from 'vitest';
import { withCode } from '#common/testing/failures';
import { backupFixture, blocks } from '../../testing/backup-fixture.ts';
import { manifestName } from './stored/manifest.ts';

it('two backups of a volume that are started together are both made', async () => {
  const { write, backUp, calls, place } = await backupFixture();
  await write(0, blocks);
  await Promise.all([backUp({ name: 'manual' }), backUp({ name: 'nightly' })]);
  expect((await calls.list(place)).map(({ name }) => name)).toEqual(['manual', 'nightly']);
});

const losses = ['nothing', 'the snapshot', 'the manifest', 'all files'] as const;
it.each(losses)('a forgotten passphrase sends no plaintext after the loss of %s', async (lost) => {
  const { write, backUp, objects, calls, place, id } = await backupFixture();
  await write(0, 1, 'a secret');
  const { prefix } = await backUp({ passphrase: 'right' });
  if (lost === 'the snapshot') await calls.release(place, id);
  if (lost === 'the manifest') objects.delete(manifestName(prefix));
  if (lost === 'all files') objects.clear();
  const isReadable = () => Buffer.concat([...objects.values()]).includes('a secret');
  await expect(backUp()).rejects.toThrow(withCode('backup-key'));
  expect(isReadable()).toBe(false);
  await backUp({ full: true });
  await backUp();
  expect(isReadable()).toBe(true);
});

it.each(['was interrupted', 'is damaged and has no snapshot'])(
  'a forgotten passphrase is noticed if the last backup %s',
  async (how) => {
    const { write, backUp, objects, calls, place, id } = await backupFixture();
    await write(0, 1, 'a secret');
    if (how === 'was interrupted') {
      const cancelled = backUp({ passphrase: 'right', signal: AbortSignal.abort() });
      await expect(cancelled).rejects.toThrow(withCode('backup-cancelled'));
    } else {
      await backUp({ passphrase: 'right' });
      await calls.release(place, id);
      objects.set(manifestName(`${id}/2100-01-01T00-00-00-000Z`), Buffer.alloc(1));
    }
    await expect(backUp()).rejects.toThrow(withCode('backup-key'));
    expect(Buffer.concat([...objects.values()]).includes('a secret')).toBe(false);
    await backUp({ full: true });
    expect((await backUp()).chain).toHaveLength(1);
  },
);

it('a volume that has become encrypted needs no passphrase any more', async () => {
  const { backUp, place, id } = await backupFixture();
  await backUp({ passphrase: 'right' });
  const retyped = await backupFixture({ id, encryption: { keyId: 'key', cipher: 'aes-256-xts' } });
  const { fullReason } = await retyped.calls.create(place, { volume: id });
  expect(fullReason).toContain('another key');
});
