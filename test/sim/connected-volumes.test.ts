/** The volume API and NBD clients without an attachment, over the real gateway. */
// @slow
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { volumeExports } from '../../block-gateway/volumes/nbd-exports.ts';
import { bytes, VolumeFixture } from './volume-fixture.ts';

let scene: VolumeFixture;
let path: string;
beforeEach(async () => {
  scene = await VolumeFixture.start();
  path = `/volumes/${scene.volumeId}`;
});
afterEach(() => scene.end());

/** Connects as an NBD client does after `pileus volume export`. */
async function connect(mode: 'rw' | 'ro' = 'rw', more: { readonly host?: string } = {}) {
  const { exportName } = await scene.volumes.attach({ volume: scene.volumeId, mode });
  const exports = volumeExports(scene.volumes, { trustsLocalGuests: () => true });
  const client = { local: false, tls: false, ...more };
  const disk = await exports.attach(exportName, {
    client,
    contexts: [],
    cut: () => disk.release(),
  });
  return disk;
}

const statusOf = async (method: string, target: string, body?: object, token = 'member') =>
  (await scene.cloud.call(token, method, target, body, '3.70')).status;

test.each(['rw', 'ro'] as const)('a volume with a %s client is in use', async (mode) => {
  const client = await connect(mode);
  expect((await scene.show()).status).toBe('in-use');
  expect((await scene.ask('GET', '/volumes?status=in-use')).volumes).toHaveLength(1);
  for (const query of ['', '?cascade=true', '?restorable=true', '?retire_for=60'])
    expect(await statusOf('DELETE', path + query)).toBe(400);
  await expect(scene.volumes.delete(scene.volumeId, { cascade: true })).rejects.toMatchObject({
    code: 'volume-in-use',
  });
  client.release();
  expect((await scene.show()).status).toBe('available');
});

test('a client that connects during the restore period keeps the volume', async () => {
  let client: Awaited<ReturnType<typeof connect>> | undefined;
  // It connects right after the request's own check.
  scene.gateway.connected = async (ids) => {
    const found = await scene.volumes.connected(ids);
    client ??= await connect();
    return found;
  };
  await scene.ask('DELETE', `${path}?retire_for=1&cascade=true`);
  expect((await scene.show()).status).toBe('in-use');
  expect(await scene.messages()).toEqual([expect.stringContaining('NBD or iSCSI client')]);
  expect(await scene.volumes.listSnapshots(scene.volumeId)).toHaveLength(1);
  client?.release();
});

test('a client that connects after the last check keeps the volume and its snapshots', async () => {
  await scene.ask('POST', '/snapshots', { snapshot: { volume_id: scene.volumeId } });
  const snapshots = await scene.volumes.listSnapshots(scene.volumeId);
  const client = await connect();
  const { router } = scene.volumes;
  scene.volumes.router = { ...router, connected: async () => [], atEveryGateway: async () => [] };
  await scene.volumes.releaseWriters(scene.volumeId);
  await scene.ask('DELETE', `${path}?cascade=true`);
  scene.volumes.router = router;
  expect((await scene.show()).status).toBe('in-use');
  expect(await scene.messages()).toEqual([expect.stringContaining('NBD or iSCSI client')]);
  expect(await scene.volumes.listSnapshots(scene.volumeId)).toEqual(snapshots);
  client.release();
});

test.each([
  ['deleted', 'DELETE', '?cascade=true', undefined],
  ['attached', 'POST', '/action', { 'os-attach': { mountpoint: '/dev/vdb', host_name: 'kvm' } }],
  [
    'retyped',
    'POST',
    '/action',
    { 'os-retype': { new_type: 'safe', migration_policy: 'on-demand' } },
  ],
])('a volume is not %s until its silent writer is released', async (change, method, end, body) => {
  const client = await connect();
  await client.device.zero(0, 512);
  client.noteEnd?.('interrupted');
  client.release();
  const { status, text } = await scene.cloud.call('member', method, path + end, body, '3.70');
  expect([status, text]).toEqual([400, expect.stringContaining(`cannot be ${change}. It has no`)]);
  await scene.ask('POST', `${path}/action`, { 'pileus-release': {} });
  expect(await scene.volumes.writers(scene.volumeId)).toEqual([]);
});

test('a program that has ended without closing the volume prevents no deletion', async () => {
  const client = await connect();
  await client.device.zero(0, 512);
  client.release();
  expect(await scene.volumes.writers(scene.volumeId)).toMatchObject([{ hasHungUp: true }]);
  await scene.ask('DELETE', `${path}?cascade=true`);
  expect(await statusOf('GET', path)).toBe(404);
});

test('a writer that appears after the request keeps the content from being replaced', async () => {
  const writers = vi.spyOn(scene.gateway, 'writers');
  writers.mockResolvedValueOnce([]);
  writers.mockResolvedValueOnce([{ attachment: 'late', address: '', isConnected: false }]);
  const restore = { volume_id: scene.volumeId };
  await scene.ask('POST', `/backups/${scene.backupId}/restore`, { restore });
  expect(await scene.messages()).toEqual([expect.stringContaining('cannot be overwritten')]);
  expect(await scene.read()).toBe(bytes.present);
});

test('no client connects once the deletion has begun', async () => {
  await scene.volumes.connections.whileUnconnected(scene.volumeId, () =>
    expect(connect()).rejects.toMatchObject({ code: 'volume-missing' }),
  );
});

test.each([
  ['DELETE', '?force=true', undefined],
  ['POST', '/action', { 'os-force_delete': null }],
])("an administrator's %s %s deletes it anyway", async (method, suffix, body) => {
  await connect();
  expect(await statusOf(method, path + suffix, body)).toBe(403);
  expect(await statusOf(method, path + suffix, body, 'admin')).toBe(202);
  await scene.cloud.settled();
  expect(await statusOf('GET', path)).toBe(404);
});

test("a guest's remaining connection does not keep the volume of a deleted server", async () => {
  const { forServers } = scene.cloud;
  const projectId = (await scene.show())['os-vol-tenant-attr:tenant_id'];
  const ids = { attachmentId: 'disk', volumeId: scene.volumeId, projectId };
  await forServers.reserve({ ...ids, serverId: 'server' });
  await connect('rw', { host: 'host' });
  await forServers.releaseAndDelete({ ...ids, unusedSinceUs: undefined });
  await scene.cloud.settled();
  expect(await statusOf('GET', path)).toBe(404);
});
