/** A server's revert to its snapshot can be undone for a day. */
import { afterAll, expect, test, vi } from 'vitest';
import { Failure, systemClock } from '#common';
import { updateRows } from '#core/state';
import { serverDisksOf } from './disk-access.ts';
import type { ComputeTables } from './tables.ts';
import { imageId, startComputeCloud } from './testing/cloud.ts';
import { memoryVolumes } from './testing/memory-volumes.ts';

let aheadUs = 0;
const snapshotId = '00000000-0000-4000-8000-00000000000a';
const properties = { instance_uuid: '' };
const volumes = memoryVolumes();
const cloud = await startComputeCloud({
  volumes,
  images: { [snapshotId]: { properties } },
  clock: { ...systemClock, nowUs: () => systemClock.nowUs() + aheadUs },
});
const hypervisor = cloud.hypervisors.get('one');
if (hypervisor === undefined) throw new Error('no such host');
afterAll(() => cloud.close());

async function ask(status: number, method: string, path: string, body?: object, token = 'member') {
  const answer = await cloud.call(token, method, path, body, '2.93');
  expect(answer.status, JSON.stringify(answer.body)).toBe(status);
  await cloud.settled();
  return answer.body;
}

async function newServer(more: object = { imageRef: imageId }) {
  const server = { name: 'web', flavorRef: '1', networks: 'none', ...more };
  const { id } = (await ask(202, 'POST', '/servers', { server })).server;
  properties.instance_uuid = id;
  const path = `/servers/${id}`;
  return {
    path,
    bootDisk: () => hypervisor?.guests.get(id)?.spec.disks[0]?.exportName.split('/')[0] ?? '',
    revert: (imageRef = snapshotId) =>
      ask(202, 'POST', `${path}/action`, { rebuild: { imageRef } }),
    undo: (point: string, status = 202, token?: string) =>
      ask(status, 'POST', `${path}/action`, { 'pileus-undo-revert': { id: point } }, token),
    points: async (): Promise<string[]> =>
      (await ask(200, 'GET', `${path}/undo-points`)).undo_points.map(
        (one: { id: string }) => one.id,
      ),
  };
}

test('a revert keeps the root disk, without access, until it expires', async () => {
  const { path, bootDisk, revert, undo, points } = await newServer();
  const old = bootDisk();
  await revert();
  const reverted = bootDisk();
  expect(await points()).toEqual([old]);
  expect(cloud.disks.kept.get(old)?.attachments).toEqual(new Set());
  expect(await serverDisksOf(cloud.state).hasVolume(old)).toBe(true);
  await undo(old, 403, 'reader');
  await undo(reverted, 400);
  await undo(old);
  expect(cloud.disks.kept.get(bootDisk())?.from).toEqual({ volume: old });
  expect((await ask(200, 'GET', path)).server).toMatchObject({
    status: 'ACTIVE',
    image: { id: imageId },
  });
  aheadUs += 23 * 3_600_000_000;
  await cloud.reconcile();
  expect(await points()).toEqual([old, reverted]);
  expect(cloud.disks.kept.has(old)).toBe(true);
  aheadUs += 3_600_000_000;
  await undo(old, 400);
  await cloud.reconcile();
  expect([old, reverted, bootDisk()].map((id) => cloud.disks.kept.has(id))).toEqual([
    false,
    false,
    true,
  ]);
});

test('a failed revert, and a rebuild from another image, leave no undo point', async () => {
  const { bootDisk, revert, points } = await newServer();
  const old = bootDisk();
  vi.spyOn(hypervisor, 'start').mockRejectedValueOnce(new Failure('conflict', 'refused', 'No'));
  await revert();
  aheadUs += 25 * 3_600_000_000;
  await cloud.reconcile();
  expect(cloud.disks.kept.has(old)).toBe(true);
  await revert(imageId);
  expect([await points(), cloud.disks.kept.has(old)]).toEqual([[], false]);
});

test('an expired undo point stays if the server boots from it again', async () => {
  const { bootDisk, revert, points } = await newServer();
  const old = bootDisk();
  await revert();
  // As the comparison after a restore of the control plane does.
  await updateRows(
    cloud.state.db.$extendTables<ComputeTables>(),
    'compute_disk',
    { volume_id: bootDisk() },
    { volume_id: old },
  );
  aheadUs += 25 * 3_600_000_000;
  await cloud.reconcile();
  expect([await points(), cloud.disks.kept.has(old)]).toEqual([[], true]);
});

test('a server keeps every undo point until it is deleted, and refuses a revert beyond 16', async () => {
  const { path, bootDisk, revert, undo, points } = await newServer();
  const disks: string[] = [];
  for (let count = 0; count < 16; count++) {
    disks.push(bootDisk());
    await revert();
  }
  await ask(400, 'POST', `${path}/action`, { rebuild: { imageRef: snapshotId } });
  await cloud.reconcile();
  expect(await points()).toEqual(disks);
  expect(disks.filter((id) => cloud.disks.kept.has(id))).toEqual(disks);
  await (await newServer()).undo(disks[0] ?? '', 400);
  const unwanted = `${path}/undo-points/${disks[1]}`;
  await ask(403, 'DELETE', unwanted, undefined, 'reader');
  await ask(404, 'DELETE', `${(await newServer()).path}/undo-points/${disks[1]}`);
  await ask(204, 'DELETE', unwanted);
  await cloud.reconcile();
  expect(disks.filter((id) => !cloud.disks.kept.has(id))).toEqual([disks[1]]);
  properties.instance_uuid = path.slice('/servers/'.length);
  await revert();
  expect(await points()).toHaveLength(16);
  await undo(disks[0] ?? '');
  await ask(204, 'DELETE', path);
  expect(disks.filter((id) => cloud.disks.kept.has(id))).toEqual([]);
});

test('a boot volume is cloned before a revert replaces its content', async () => {
  const uuid = volumes.add('00000000-0000-4000-8000-000000000001', 1, imageId);
  const mapping = { uuid, source_type: 'volume', destination_type: 'volume', boot_index: 0 };
  const { revert, undo, points } = await newServer({ block_device_mapping_v2: [mapping] });
  const [create, reimage] = [vi.spyOn(cloud.disks, 'create'), vi.spyOn(volumes, 'reimage')];
  await revert();
  expect(create).toHaveBeenCalledBefore(reimage);
  const [point = ''] = await points();
  expect(cloud.disks.kept.get(point)?.from).toEqual({ volume: uuid });
  await undo(point);
  expect(reimage).toHaveBeenLastCalledWith(uuid, { copyOf: point }, expect.anything());
});
