import { expect, it } from 'vitest';
import { withCode } from '#common/testing/failures';
import { backupFixture, blocks } from '../../testing/backup-fixture.ts';

it('two backups of a volume that are started together are both made', async () => {
  const { write, backUp, calls, place } = await backupFixture();
  await write(0, blocks);
  await Promise.all([backUp({ name: 'manual' }), backUp({ name: 'nightly' })]);
  expect((await calls.list(place)).map(({ name }) => name)).toEqual(['manual', 'nightly']);
});

it('a forgotten passphrase does not send the volume in the clear', async () => {
  const { write, backUp, objects } = await backupFixture();
  await write(0, 1, 'a secret');
  await backUp({ passphrase: 'right' });
  const isReadable = () => Buffer.concat([...objects.values()]).includes('a secret');
  await expect(backUp()).rejects.toThrow(withCode('backup-key'));
  expect(isReadable()).toBe(false);
  await backUp({ full: true });
  await backUp();
  expect(isReadable()).toBe(true);
});
