/** Deletions of volumes and backups over the real gateway recheck their conditions, and finish. */
// @slow
import { describe, expect, it } from 'vitest';
import { Failure, randomUuid, systemClock, systemRandom } from '#common';
import { projects } from '../../core/volume/testing/cloud.ts';
import { bytes, VolumeFixture } from './volume-fixture.ts';

it('a volume that is restored just as its restore period ends is not deleted', async () => {
  const scene = await VolumeFixture.start();
  const { volumeId, gateway, volumes } = scene;
  // This is the operation's last call before it becomes irreversible.
  gateway.listSnapshots = async (id) => {
    // The request makes the same call.
    if ((await scene.show()).status !== 'deleted') return await volumes.listSnapshots(id);
    gateway.listSnapshots = (other) => volumes.listSnapshots(other);
    await scene.begin('POST', `/volumes/${volumeId}/action`, { restore: null });
    return await volumes.listSnapshots(id);
  };
  await scene.ask('DELETE', `/volumes/${volumeId}?retire_for=1`);
  expect([(await scene.show()).status, await scene.read()]).toEqual(['available', bytes.present]);
  await scene.end();
});

it('a snapshot from the command line fails a deletion without cascade', async () => {
  const scene = await VolumeFixture.start();
  await scene.volumes.snapshot(scene.volumeId, { id: 'by-operator' });
  await scene.ask('DELETE', `/volumes/${scene.volumeId}`);
  expect((await scene.show()).status).toBe('error_deleting');
  expect(await scene.messages()).toEqual([expect.stringContaining('snapshot by-operator')]);
  expect(await scene.volumes.listSnapshots(scene.volumeId)).toHaveLength(2);
  await scene.end();
});

it('a backup can be restored into a volume whose checkpoint is corrupt', async () => {
  const scene = await VolumeFixture.start();
  const { volumeId, backupId, store } = scene;
  await scene.volumes.change(volumeId, { sealed: true });
  const damaged = [...store.contents].filter(([id]) => !scene.imageBlobs.has(id));
  for (const [, blob] of damaged) blob.fill(7);
  await scene.ask('POST', `/backups/${backupId}/restore`, { restore: { volume_id: volumeId } });
  expect([await scene.read(), scene.contents().length]).toEqual([bytes.backup, 1]);
  // As the replicator does with blobs that no row refers to.
  for (const [id] of damaged) store.contents.delete(id);
  await scene.end();
});

describe('delete_on_termination', () => {
  const attach = async ({ cloud, volumeId }: VolumeFixture) => {
    const attachmentId = randomUuid(systemRandom);
    const server = { projectId: projects.one, serverId: randomUuid(systemRandom) };
    await cloud.forServers.reserve({ attachmentId, volumeId, ...server });
    return attachmentId;
  };
  const isDeleted = async (scene: VolumeFixture, attachmentId: string, unusedSinceUs?: number) => {
    const { cloud, volumeId } = scene;
    const volume = { volumeId, projectId: projects.one };
    await cloud.forServers.releaseAndDelete({ ...volume, attachmentId, unusedSinceUs });
    await cloud.settled();
    return (await scene.listed()).length === 0;
  };

  it('deletes a volume only while the server holds it', async () => {
    const scene = await VolumeFixture.start();
    const detached = await attach(scene);
    await scene.cloud.forServers.release(detached, { force: true });
    expect(await isDeleted(scene, detached)).toBe(false);
    expect(await isDeleted(scene, await attach(scene))).toBe(true);
    await scene.end();
  });

  it('of a server that was never built spares a volume that was used since', async () => {
    const scene = await VolumeFixture.start();
    const failedUs = systemClock.nowUs() - 1;
    await scene.cloud.forServers.release(await attach(scene));
    expect(await isDeleted(scene, 'never-made', failedUs)).toBe(false);
    expect(await isDeleted(scene, 'never-made', systemClock.nowUs())).toBe(true);
    await scene.end();
  });
});

it("a backup's deletion ends when its target is down, and no later backup uses it as a parent", async () => {
  const scene = await VolumeFixture.start();
  const path = `/backups/${scene.backupId}`;
  const away = new Failure('unreachable', 'backup-target-away', 'The target is out of reach');
  scene.gateway.deleteBackup = () => Promise.reject(away);
  const { backup } = await scene.ask('DELETE', path).then(() => scene.ask('GET', path));
  expect(backup).toMatchObject({ status: 'error_deleting', fail_reason: away.message });
  const incremental = { backup: { volume_id: scene.volumeId, incremental: true } };
  expect((await scene.cloud.call('member', 'POST', '/backups', incremental)).status).toBe(400);
  await scene.cloud.call('admin', 'POST', `${path}/action`, { 'os-force_delete': {} });
  await scene.cloud.settled();
  expect((await scene.ask('GET', '/backups')).backups).toEqual([]);
  expect(await scene.messages()).toContainEqual(expect.stringContaining('remain in volumebackups'));
  await scene.end();
});
