/** The records of shares. No machine serves them here, so no holder protects their volumes. */
import { afterAll, assert, beforeAll, expect, test } from 'vitest';
import { updateRows } from '#core/state';
import type { ComparisonParts } from '../recovery/comparison.ts';
import type { VolumeTables } from '../tables.ts';
import { projects, startVolumeCloud, type VolumeCloud } from '../testing/cloud.ts';
import { getShareRow } from './share-changes.ts';
import { changeTerms } from './share-rules.ts';

let cloud: VolumeCloud;
beforeAll(async () => {
  cloud = await startVolumeCloud({ volumesPerProject: 50, gigabytesPerProject: 100 });
});
afterAll(() => cloud.close());

async function ask(status: number, request: string, body?: object, token = 'member') {
  const [method = '', path = ''] = request.split(' ');
  const answer = await cloud.call(token, method, path, body, '3.70');
  expect(answer.status, `${request}: ${answer.text}`).toBe(status);
  // The operation that keeps a deleted volume does not end.
  if (/^POST \/(snapshots|backups|volumes)$/.test(request)) await cloud.settled();
  return answer;
}

const create = async (name: string, more = {}) =>
  (await ask(202, 'POST /shares', { share: { name, size: 1, ...more } })).body.share;

test("no request gives a share's volume another writer or other content", async () => {
  const { id } = await create('guarded');
  const ofVolume = { volume_id: id, force: true };
  const { snapshot } = (await ask(202, 'POST /snapshots', { snapshot: ofVolume })).body;
  const { backup } = (await ask(202, 'POST /backups', { backup: ofVolume })).body;
  await ask(200, 'POST /types', { volume_type: { name: 'other' } }, 'admin');
  const image = { id: '11111111-2222-3333-4444-555555555555', name: 'os', checksum: null };
  const sizes = { virtualBytes: 512, sizeBytes: 512, minDiskGib: 0, minRamMib: 0 };
  const formats = { containerFormat: 'bare', diskFormat: 'raw', properties: {} };
  cloud.images.set(image.id, { ...image, ...sizes, ...formats });
  const actions = {
    'os-reserve': {},
    'os-attach': { host_name: 'kvm', mountpoint: '/dev/vdb' },
    'os-initialize_connection': { connector: { host: 'kvm' } },
    revert: { snapshot_id: snapshot.id },
    'pileus-revert': { snapshot_id: snapshot.id },
    'os-reimage': { image_id: image.id },
    'os-retype': { new_type: 'other' },
    'os-force_delete': {},
  };
  const requests: [string, object?][] = [
    [`POST /volumes/${id}/exports`, { export: {} }],
    [`POST /volumes/${id}/exports`, { export: { protocol: 'iscsi' } }],
    ['POST /attachments', { attachment: { volume_uuid: id, connector: { host: 'kvm' } } }],
    [`POST /backups/${backup.id}/restore`, { restore: { volume_id: id } }],
    ['POST /volume-transfers', { transfer: { volume_id: id } }],
    [`DELETE /volumes/${id}?cascade=true`],
    ...Object.entries(actions).map(([name, body]): [string, object] => [
      `POST /volumes/${id}/action`,
      { [name]: body },
    ]),
  ];
  for (const [request, body] of requests)
    expect((await ask(400, request, body, 'admin')).text, JSON.stringify(body)).toContain(
      'holds the share guarded',
    );
  const attachment = { attachmentId: 'a', volumeId: id, projectId: projects.one, serverId: 'web' };
  await expect(cloud.forServers.reserve(attachment)).rejects.toMatchObject({
    code: 'invalid-volume',
  });
  expect([...(cloud.engine.volumes.get(id)?.attachments.keys() ?? [])]).toEqual([id]);

  const { volume } = (await ask(202, 'POST /volumes', { volume: { source_volid: id } })).body;
  await ask(404, `GET /shares/${volume.id}`);
  await ask(201, `POST /volumes/${volume.id}/exports`, { export: {} });
});

test("the copy of a share's group has no share, and a refused deletion stops nothing", async () => {
  const { id } = await create('grouped');
  const ofType = (await ask(202, 'POST /group_types', { group_type: { name: 'any' } }, 'admin'))
    .body;
  const { volume_type: type } = (await ask(200, `GET /volumes/${id}`)).body.volume;
  const spec = { group_type: ofType.group_type.id, volume_types: [type] };
  const { group } = (await ask(202, 'POST /groups', { group: spec })).body;
  await ask(202, `PUT /groups/${group.id}`, { group: { add_volumes: id } });
  await cloud.settled();
  await ask(202, 'POST /groups/action', { 'create-from-src': { source_group_id: group.id } });
  const { shares } = (await ask(200, 'GET /shares')).body;
  expect(shares.filter(({ name }: { name: string }) => name === 'grouped')).toHaveLength(1);

  const attachment = () => cloud.engine.volumes.get(id)?.attachments.get(id);
  const before = attachment();
  expect(before).toBeDefined();
  expect((await ask(400, `DELETE /shares/${id}`)).text).toContain('while in group');
  expect(attachment()).toBe(before);
});

test('a share is closed to NFS by default, and invisible to other projects', async () => {
  const { id, nfs } = await create('private');
  expect(nfs).toBeNull();
  for (const request of ['GET /shares/private', `DELETE /shares/${id}`])
    await ask(404, request, undefined, 'other');
  await ask(404, `PUT /shares/${id}`, { share: { networks: ['0.0.0.0/0'] } }, 'other');
  await ask(403, `PUT /shares/${id}`, { share: { networks: ['0.0.0.0/0'] } }, 'reader');
  expect((await ask(200, 'GET /shares', undefined, 'other')).body.shares).toEqual([]);
  await ask(409, 'POST /shares', { share: { name: 'private', size: 1 } }, 'other');
});

test('a refused change changes nothing', async () => {
  const { id } = await create('steady', { size: 2, networks: ['10.0.0.1'] });
  for (const [status, share] of [
    [400, { size: 1, networks: [] }],
    [413, { size: 500, networks: [] }],
    [400, { size: 3, networks: ['*'] }],
    [400, { networks: ['fd00::/112'] }],
    [400, { networks: ['::ffff:10.0.0.1'] }],
    [400, { size: 3, snapshots: 'often' }],
  ] as const)
    await ask(status, `PUT /shares/${id}`, { share });
  const { share } = (await ask(200, `GET /shares/${id}`)).body;
  expect(share).toMatchObject({ size: 2, nfs: { networks: ['10.0.0.1/32'] } });
  await ask(413, 'POST /shares', { share: { name: 'huge', size: 500 } });
  await ask(400, 'POST /shares', { share: { name: 'a]\n[b', size: 1 } });
});

test('a share is served again if a restart has interrupted its deletion', async () => {
  const { id } = await create('interrupted');
  const db = cloud.state.db.$extendTables<VolumeTables>();
  await changeTerms(db, await getShareRow(db, id), { stoppedUs: 0 });
  // A creation sends the plan.
  await create('next');
  expect((await ask(200, `GET /shares/${id}`)).body.share.status).toBe('starting');
});

test('a deleted share frees its name, keeps its port, and can be restored', async () => {
  const networks = ['10.0.0.0/8'];
  const first = await create('twice', { networks });
  await ask(204, `DELETE /shares/${first.id}`);
  await ask(404, `GET /shares/${first.id}`);
  await ask(400, `POST /volumes/${first.id}/exports`, { export: {} });
  expect((await create('twice', { networks })).nfs.port).not.toBe(first.nfs.port);
  await ask(202, `POST /volumes/${first.id}/action`, { restore: {} });
  expect((await ask(200, `GET /shares/${first.id}`)).body.share).toMatchObject({
    name: `twice-${first.id.slice(0, 8)}`,
    status: 'starting',
    nfs: { port: first.nfs.port },
  });
});

/** Returns how to put the share's row back, as a restore of the database does. */
async function backUpRow(id: string) {
  const db = cloud.state.db.$extendTables<VolumeTables>();
  // A creation sends the plan.
  await create(`before-${id}`);
  const { share_json, operation_id, operation_kind } = await getShareRow(db, id);
  return async () => {
    await create(`between-${id}`);
    await updateRows(db, 'volume', { id }, { share_json, operation_id, operation_kind });
    await create(`after-${id}`);
    return (await ask(200, `GET /shares/${id}`)).body.share;
  };
}

test('a restored database does not reopen a share to networks or to SMB', async () => {
  const { id } = await create('narrowed', { networks: ['10.0.0.0/8'] });
  const restore = await backUpRow(id);
  await ask(200, `PUT /shares/${id}`, { share: { networks: ['10.1.0.0/16'], smb: false } });
  expect(await restore()).toMatchObject({ smb: null, nfs: { networks: ['10.1.0.0/16'] } });
  await ask(200, `PUT /shares/${id}`, { share: { smb: true } });
  await create('widened');
  expect((await ask(200, `GET /shares/${id}`)).body.share.smb).not.toBeNull();
});

test('a share that was deleted after the backup returns without NFS', async () => {
  const { id } = await create('ended', { networks: ['10.0.0.0/8'] });
  const restore = await backUpRow(id);
  await ask(204, `DELETE /shares/${id}`);
  expect((await restore()).nfs).toBeNull();
});

test('a share that is newer than the database is adopted as a share', async () => {
  const { id, nfs } = await create('newer', { networks: ['10.0.0.0/8'], smb: false });
  await create('newest');
  const volume = cloud.engine.volumes.get(id);
  assert(volume !== undefined);
  const attachments = [...volume.attachments.values()];
  const store = { listAttachments: async () => attachments.map((one) => ({ ...one, note: '' })) };
  const restored = await startVolumeCloud({}, 'sqlite', { gateway: cloud.engine });
  await using closing = new AsyncDisposableStack();
  closing.defer(() => restored.close());
  const parts = { store } as unknown as ComparisonParts;
  const found = await restored.recovery.findUnknown(parts, { ...volume, createdUs: 0 });
  expect(found?.detail).toContain('holds the share newer');
  await found?.adopt?.({ userId: 'admin' });
  const { share } = (await restored.call('member', 'GET', `/shares/${id}`)).body;
  expect(share).toMatchObject({ name: 'newer', smb: null, nfs });
});
