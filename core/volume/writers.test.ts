/** What the database records about the users of a volume. */

import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { updateRows } from '#core/state';
import type { VolumeTables } from './tables.ts';
import { lastingUsers, projects, startVolumeCloud, type VolumeCloud } from './testing/cloud.ts';

let cloud: VolumeCloud;
const serversOf = vi.fn(async (): Promise<{ id: string; state: string }[]> => []);
const users = { ...lastingUsers };
beforeAll(async () => {
  cloud = await startVolumeCloud({ volumesPerProject: 50, snapshotsPerProject: 50 }, 'sqlite', {
    serversOf,
    users,
  });
});
afterAll(() => cloud.close());

async function ask(status: number, method: string, path: string, body?: object) {
  const answer = await cloud.call('member', method, path, body, '3.70');
  expect(answer.status, answer.text).toBe(status);
  await cloud.settled();
  return answer;
}

async function newVolume() {
  const { id } = (await ask(202, 'POST', '/volumes', { volume: { size: 1 } })).body.volume;
  const { snapshot } = (await ask(202, 'POST', '/snapshots', { snapshot: { volume_id: id } })).body;
  const path = `/volumes/${id}`;
  return {
    id,
    revert: (status: number) =>
      ask(status, 'POST', `${path}/action`, { 'pileus-revert': { snapshot_id: snapshot.id } }),
    add: (status: number, spec: object) => ask(status, 'POST', `${path}/exports`, { export: spec }),
    credentials: () => [...(cloud.engine.volumes.get(id)?.attachments.keys() ?? [])],
  };
}

test('an attached volume is reverted only if its server is one of ours, and stopped', async () => {
  const { id, revert } = await newVolume();
  const attachment = { attachmentId: 'disk', volumeId: id, projectId: projects.one };
  await cloud.forServers.reserve({ ...attachment, serverId: 'web' });
  expect((await revert(409)).text).toContain('attached to server web');
  for (const state of ['running', 'paused', 'suspended']) {
    serversOf.mockResolvedValue([{ id: 'web', state }]);
    expect((await revert(409)).text).toContain(`server web is ${state}`);
  }
  serversOf.mockResolvedValue([{ id: 'web', state: 'stopped' }]);
  await revert(202);
  serversOf.mockResolvedValue([]);
});

const idle = [{ attachment: 'kvm', address: '192.0.2.7', isConnected: false }];

test('a volume with an idle writer is not reimaged', async () => {
  const { id } = await newVolume();
  const image = { id: '11111111-2222-3333-4444-555555555555', name: 'os', checksum: null };
  const sizes = { virtualBytes: 512, sizeBytes: 512, minDiskGib: 0, minRamMib: 0 };
  const formats = { containerFormat: 'bare', diskFormat: 'raw', properties: {} };
  cloud.images.set(image.id, { ...image, ...sizes, ...formats });
  vi.spyOn(cloud.engine, 'writers').mockResolvedValueOnce(idle);
  const reimage = { 'os-reimage': { image_id: image.id } };
  expect((await ask(400, 'POST', `/volumes/${id}/action`, reimage)).text).toContain(
    'may only be idle',
  );
});

test('a writer that appears after the request stops the revert', async () => {
  const { id, revert } = await newVolume();
  const reverts = vi.spyOn(cloud.engine, 'revert');
  const writers = vi
    .spyOn(cloud.engine, 'writers')
    .mockResolvedValueOnce([])
    .mockResolvedValue(idle);
  await revert(202);
  writers.mockRestore();
  expect(reverts).not.toHaveBeenCalled();
  expect((await ask(200, 'GET', `/messages?resource_uuid=${id}`)).text).toContain(
    'may only be idle',
  );
  expect((await ask(200, 'GET', `/volumes/${id}`)).body.volume.status).toBe('available');
});

test('a deleted volume that was written while it was restorable is kept', async () => {
  const { id } = await newVolume();
  for (const one of [id, (await newVolume()).id])
    await ask(200, 'PUT', `/volumes/${one}`, { volume: { name: 'db' } });
  const unheld = { holders: [], fenced: [] };
  const holding = vi
    .spyOn(cloud.engine, 'holding')
    .mockResolvedValueOnce({ ...unheld, generation: 1 })
    .mockResolvedValue({ ...unheld, generation: 2 });
  await ask(202, 'DELETE', `/volumes/${id}?retire_for=1&cascade=true`);
  holding.mockRestore();
  const kept = { status: 'available', name: `db-${id.slice(0, 8)}` };
  expect((await ask(200, 'GET', `/volumes/${id}`)).body.volume).toMatchObject(kept);
  expect((await ask(200, 'GET', `/messages?resource_uuid=${id}`)).text).toContain(
    'after its deletion',
  );
  await ask(202, 'DELETE', `/volumes/${id}?retire_for=1&cascade=true`);
  expect(cloud.engine.volumes.has(id)).toBe(false);
});

test('the creator that release 0.7 stored becomes the holder, once', async () => {
  const { id, add } = await newVolume();
  await add(201, { name: 'old' });
  await cloud.engine.detach(id, 'old');
  await cloud.engine.attach({ id: 'old', volume: id });
  const db = cloud.state.db.$extendTables<VolumeTables>();
  const holders = async (export_creator: string) => {
    await updateRows(db, 'volume_attachment', { volume_id: id }, { export_creator });
    await cloud.credentials.recordCreators();
    return (await cloud.credentials.list({ volumeId: id })).map(({ record }) => record.parent);
  };
  expect(await holders('ann')).toEqual([{ userId: 'ann' }]);
  // A restored database must not undo a hand-over.
  expect(await holders('bob')).toEqual([{ userId: 'ann' }]);
});
