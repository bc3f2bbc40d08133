import { expect, onTestFinished, test, vi } from 'vitest';
import { startVolumeCloud } from './testing/cloud.ts';

test('an encrypted volume leaves the cloud only with a passphrase, unless it did before', async () => {
  const backupTargets: Record<string, { passphrase?: string }> = {
    bare: {},
    safe: { passphrase: 'words' },
  };
  const cloud = await startVolumeCloud({}, 'sqlite', { backupTargets });
  onTestFinished(() => cloud.close());
  const call = async (method: string, path: string, body?: object) => {
    const answer = await cloud.call('admin', method, path, body, '3.70');
    await cloud.settled();
    return answer;
  };
  const type = (await call('POST', '/types', { volume_type: { name: 'secret' } })).body.volume_type;
  const encryption = { provider: 'luks', cipher: 'aes-xts-plain64', control_location: 'front-end' };
  await call('POST', `/types/${type.id}/encryption`, { encryption });
  const create = async (more: object) =>
    (await call('POST', '/volumes', { volume: { size: 1, ...more } })).body.volume.id;
  const [plain, secret] = [await create({}), await create({ volume_type: 'secret' })];
  const made = vi.spyOn(cloud.engine, 'backup');
  const backUp = async (volume_id: string, container: string) => {
    made.mockClear();
    const { status } = await call('POST', '/backups', { backup: { volume_id, container } });
    return [status, made.mock.lastCall?.[0].passphrase];
  };
  expect(await backUp(secret, 'bare')).toEqual([400, undefined]);
  expect(await backUp(secret, 'safe')).toEqual([202, 'words']);
  expect(await backUp(plain, 'bare')).toEqual([202, undefined]);
  expect(await backUp(plain, 'safe')).toEqual([202, undefined]);
  expect(await backUp(secret, 'earlier')).toEqual([202, undefined]);
  expect((await call('GET', '/messages')).body.messages).toEqual([]);
  backupTargets.earlier = {};
  expect(await backUp(secret, 'earlier')).toEqual([202, undefined]);
  expect((await call('GET', '/messages')).text).toContain('give its target a passphrase');
});
