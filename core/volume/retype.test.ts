/** Retype and key rotation: refusals, results, and a crash at each point. */
// @slow
import { expect, it } from 'vitest';
import { crashTestWorkflow } from '../operations/testing/crash-test.ts';
import { newVolumeTestStorage, startVolumeCloud, type VolumeCloud } from './testing/cloud.ts';

it('encrypts a volume, rotates its key, and decrypts it', async () => {
  const cloud = await startVolumeCloud();
  const call = async (status: number, method: string, path: string, body?: object) => {
    const answer = await cloud.call('member', method, path, body, '3.70');
    expect(answer.status, JSON.stringify(answer.body)).toBe(status);
    await cloud.settled();
    return answer.body;
  };
  const id = await volumeOf(cloud, '__DEFAULT__');
  const act = (status: number, action: object) =>
    call(status, 'POST', `/volumes/${id}/action`, action);
  const retype = (status: number, type: string, policy?: string) =>
    act(status, { 'os-retype': { new_type: type, migration_policy: policy } });
  const show = async () => (await call(200, 'GET', `/volumes/${id}`)).volume;
  const keyOf = () => cloud.engine.volumes.get(id)?.keyId;

  expect((await act(400, { 'pileus:rotate-key': null })).badRequest.message).toContain(
    'is not encrypted',
  );
  expect((await retype(400, 'safe')).badRequest.message).toBe(
    'Volume migration failed: Retype requires migration but is not allowed. Set the migration policy to on-demand.',
  );
  const { snapshot } = await call(202, 'POST', '/snapshots', { snapshot: { volume_id: id } });
  expect((await retype(400, 'safe', 'on-demand')).badRequest.message).toBe(
    'Invalid volume: Volume must not have snapshots.',
  );
  await call(202, 'DELETE', `/snapshots/${snapshot.id}`);
  const { attachment } = await call(200, 'POST', '/attachments', {
    attachment: { volume_uuid: id, connector: { host: 'h' } },
  });
  await call(204, 'POST', `/attachments/${attachment.id}/action`, { 'os-complete': null });
  expect((await retype(400, 'safe', 'on-demand')).badRequest.message).toContain('in-use');
  await call(200, 'DELETE', `/attachments/${attachment.id}`);

  await retype(202, 'safe', 'on-demand');
  const sealed = await show();
  expect(sealed).toMatchObject({ status: 'available', volume_type: 'safe', encrypted: true });
  expect([[...cloud.keys], keyOf()]).toEqual([
    [sealed.encryption_key_id],
    sealed.encryption_key_id,
  ]);
  await act(202, { 'pileus:rotate-key': null });
  const { encryption_key_id: rotated } = await show();
  expect(rotated).not.toBe(sealed.encryption_key_id);
  expect([[...cloud.keys], keyOf()]).toEqual([[rotated], rotated]);
  await retype(202, '__DEFAULT__', 'on-demand');
  expect(await show()).toMatchObject({ status: 'available', encrypted: false });
  expect([cloud.keys.size, keyOf(), cloud.engine.volumes.size]).toEqual([0, undefined, 1]);
  await cloud.close();
});

it.each([
  {
    what: 'a volume that is being encrypted',
    before: '__DEFAULT__',
    action: { 'os-retype': { new_type: 'safe', migration_policy: 'on-demand' } },
  },
  {
    what: 'a volume whose key is being rotated',
    before: 'safe',
    action: { 'pileus:rotate-key': {} },
  },
])('$what survives a crash with one copy and one key', async ({ before, action }) => {
  const { points } = await crashTestWorkflow(async () => {
    const remains = newVolumeTestStorage();
    let volume = '';
    let keysBefore: string[] = [];
    let cloud: VolumeCloud;
    return {
      open: async (reached) => {
        cloud = await startVolumeCloud({}, 'sqlite', {
          remains,
          // The creation of the volume is not examined.
          reached: (point) => (volume === '' ? undefined : reached(point)),
        });
        return cloud;
      },
      start: async (operations) => {
        volume = await volumeOf(cloud, before);
        keysBefore = [...remains.keys];
        const answer = await cloud.call('member', 'POST', `/volumes/${volume}/action`, action);
        expect(answer.status).toBe(202);
        const operation = await operations.findLatest({ type: 'volume', id: volume });
        return operation?.id ?? '';
      },
      check: async ({ state }, diedAt) => {
        const kept = [...remains.engine.volumes.values()].map(({ id, keyId }) => ({ id, keyId }));
        const [keyId, ...more] = remains.keys;
        expect({ diedAt, state, kept, more }).toEqual({
          diedAt,
          state: 'succeeded',
          kept: [{ id: volume, keyId }],
          more: [],
        });
        expect(keysBefore).not.toContain(keyId);
      },
      remove: () => remains.database.remove(),
    };
  });
  expect(points.length).toBeGreaterThanOrEqual(7);
});

async function volumeOf(cloud: VolumeCloud, type: string): Promise<string> {
  const admin = async (path: string, body: object) =>
    (await cloud.call('admin', 'POST', path, body)).body;
  const { volume_type: safe } = await admin('/types', { volume_type: { name: 'safe' } });
  await admin(`/types/${safe.id}/encryption`, { encryption: { provider: 'luks' } });
  const { body } = await cloud.call('member', 'POST', '/volumes', {
    volume: { size: 1, volume_type: type },
  });
  await cloud.settled();
  return body.volume.id;
}
