import { expect, onTestFinished, test, vi } from 'vitest';
import { startVolumeCloud } from './testing/cloud.ts';

test('a revert is not applied if the server was suspended after the request', async () => {
  const serversOf = vi
    .fn()
    .mockResolvedValueOnce([])
    .mockResolvedValue([{ id: 'web', state: 'suspended' }]);
  const cloud = await startVolumeCloud({}, 'sqlite', { serversOf });
  onTestFinished(() => cloud.close());
  const call = async (method: string, path: string, body?: object) => {
    const answer = await cloud.call('member', method, path, body, '3.70');
    await cloud.settled();
    return answer;
  };
  const { id } = (await call('POST', '/volumes', { volume: { size: 1 } })).body.volume;
  const { snapshot } = (await call('POST', '/snapshots', { snapshot: { volume_id: id } })).body;
  const revert = vi.spyOn(cloud.engine, 'revert');
  const action = { 'pileus-revert': { snapshot_id: snapshot.id } };
  expect((await call('POST', `/volumes/${id}/action`, action)).status).toBe(202);
  expect(revert).not.toHaveBeenCalled();
  const { messages } = (await call('GET', `/messages?resource_uuid=${id}`)).body;
  expect(messages[0].user_message).toContain('server web is suspended');
  expect((await call('POST', `/volumes/${id}/action`, action)).status).toBe(409);
});
