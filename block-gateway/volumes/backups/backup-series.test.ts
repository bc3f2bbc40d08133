import { expect, it } from 'vitest';
import { backupFixture, blocks } from '../../testing/backup-fixture.ts';

it('two backups of a volume that are started together are both made', async () => {
  const { write, backUp, calls, place } = await backupFixture();
  await write(0, blocks);
  await Promise.all([backUp({ name: 'manual' }), backUp({ name: 'nightly' })]);
  expect((await calls.list(place)).map(({ name }) => name)).toEqual(['manual', 'nightly']);
});
