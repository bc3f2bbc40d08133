/** What happens to a server's data when a rebuild, a resize or a backup fails. */

import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { until } from '#common/testing/until';
import { tablesOf, updateRows } from '#core/state';
import type { ServiceCallRequest } from './neighbours.ts';
import type { ComputeTables } from './tables.ts';
import { imageId, projects, startComputeCloud } from './testing/cloud.ts';
import { memoryVolumes } from './testing/memory-volumes.ts';

const volumes = memoryVolumes();
const asked: ServiceCallRequest[] = [];
const cloud = await startComputeCloud({
  volumes,
  // The image service lists the completed backups, after one with a later timestamp.
  services: {
    call: async (question) => {
      asked.push(question);
      const ids = ['future', 'old', ...cloud.filled.keys()];
      return { status: 200, body: { images: ids.map((id) => ({ id })) } };
    },
  },
});
const hypervisor = cloud.hypervisors.get('one');
if (hypervisor === undefined) throw new Error('no such host');
const refusal = new Failure('conflict', 'refused', 'It does not work');

afterAll(() => cloud.close());
afterEach(() => {
  hypervisor.failing = undefined;
  cloud.disks.failing = undefined;
  vi.restoreAllMocks();
});

async function make(more: object = { imageRef: imageId }): Promise<string> {
  const server = { name: 'web', flavorRef: '1', networks: 'none', ...more };
  const { body } = await cloud.call('member', 'POST', '/servers', { server }, '2.93');
  await cloud.settled();
  return body.server.id;
}

async function act(id: string, action: object) {
  const answer = await cloud.call('member', 'POST', `/servers/${id}/action`, action, '2.93');
  expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
  await cloud.settled();
  return (await cloud.call('member', 'GET', `/servers/${id}`)).body.server;
}

const rebuild = { rebuild: { imageRef: imageId, name: 'rebuilt' } };
const diskIds = () => [...cloud.disks.kept.keys()];
const bootDisk = (id: string) => hypervisor.guests.get(id)?.spec.disks[0]?.exportName.split('/')[0];

test.each([
  {
    when: 'its new disk cannot be made',
    fail: () => Object.assign(cloud.disks, { failing: refusal }),
  },
  {
    when: 'its guest does not start',
    fail: () => Object.assign(hypervisor, { failing: { call: 'start', failure: refusal } }),
  },
])("a rebuild keeps the server's root disk when $when", async ({ fail }) => {
  const id = await make();
  const [before, root] = [diskIds(), bootDisk(id)];
  fail();
  expect(await act(id, rebuild)).toMatchObject({
    status: 'ERROR',
    name: 'web',
    fault: { message: refusal.message },
  });
  expect(diskIds()).toEqual(before);
  hypervisor.failing = undefined;
  expect((await act(id, { reboot: { type: 'HARD' } })).status).toBe('ACTIVE');
  expect(bootDisk(id)).toBe(root);
});

test('a rebuild deletes the old root disk after the guest has started on the new one', async () => {
  const id = await make();
  const old = bootDisk(id);
  const start = vi.spyOn(hypervisor, 'start');
  const remove = vi.spyOn(cloud.disks, 'delete');
  expect(await act(id, rebuild)).toMatchObject({ status: 'ACTIVE', name: 'rebuilt' });
  expect(start).toHaveBeenCalledBefore(remove);
  expect(diskIds()).toContain(bootDisk(id));
  expect(diskIds()).not.toContain(old);
});

test('a rebuild reimages a boot volume once, and a paused controller cannot do it later', async () => {
  const uuid = volumes.add('00000000-0000-4000-8000-000000000001', 1, 'of-another-image');
  const mapping = { uuid, source_type: 'volume', destination_type: 'volume', boot_index: 0 };
  const id = await make({ block_device_mapping_v2: [mapping] });
  const reimage = vi.spyOn(volumes, 'reimage');
  vi.spyOn(hypervisor, 'start').mockRejectedValueOnce(new Failure('busy', 'busy', 'Not now'));
  expect((await act(id, rebuild)).status).toBe('ACTIVE');
  expect(reimage).toHaveBeenCalledOnce();
  const late = cloud.state.transaction(async (tx) => reimage.mock.calls[0]?.[2].check(tx));
  await expect(late).rejects.toMatchObject({ code: 'rebuild-superseded' });
});

test('a failed resize terminates, and does not revert the root disk', async () => {
  const id = await make();
  const revert = vi.spyOn(cloud.disks, 'revert');
  hypervisor.failing = { call: 'start', failure: refusal };
  const failed = await act(id, { resize: { flavorRef: '2' } });
  expect(failed).toMatchObject({ status: 'ERROR', flavor: { id: '1' } });
  expect(revert).not.toHaveBeenCalled();
  const { body } = await cloud.call('member', 'GET', `/servers/${id}`, undefined, '2.93');
  expect(body.server.flavor).toMatchObject({ original_name: 'm1.tiny', disk: 20 });
  expect(body.server['os-extended-volumes:volumes_attached']).toEqual([]);
  hypervisor.failing = undefined;
  expect((await act(id, { reboot: { type: 'HARD' } })).status).toBe('ACTIVE');
  expect(cloud.disks.kept.get(bootDisk(id) ?? '')?.snapshots).toEqual(new Set());
});

test('a reverted resize leaves one disk, which has the former size', async () => {
  const id = await make({ imageRef: imageId, name: 'n'.repeat(255) });
  const [before, count] = [cloud.disks.kept.get(bootDisk(id) ?? '')?.sizeBytes, diskIds().length];
  await act(id, { resize: { flavorRef: '2' } });
  const grown = bootDisk(id);
  expect((await act(id, { revertResize: null })).status).toBe('ACTIVE');
  expect(cloud.disks.kept.get(bootDisk(id) ?? '')).toMatchObject({
    sizeBytes: before,
    from: { volume: grown },
  });
  expect(diskIds()).toHaveLength(count);
});

test.each(['disk', 'guest'])('a revert whose %s fails leaves the server one disk', async (part) => {
  const id = await make();
  await act(id, { resize: { flavorRef: '2' } });
  const count = diskIds().length;
  if (part === 'disk') cloud.disks.failing = refusal;
  else hypervisor.failing = { call: 'start', failure: refusal };
  await act(id, { revertResize: null });
  expect(diskIds()).toHaveLength(count);
  cloud.disks.failing = undefined;
  hypervisor.failing = undefined;
  const { status } = (await cloud.call('member', 'GET', `/servers/${id}`)).body.server;
  const retry = status === 'ERROR' ? { reboot: { type: 'HARD' } } : { revertResize: null };
  expect((await act(id, retry)).status).not.toBe('ERROR');
  expect(diskIds()).toContain(bootDisk(id));
});

test('a failed revert keeps the old disk even if a paused controller swaps it meanwhile', async () => {
  const id = await make();
  await act(id, { resize: { flavorRef: '2' } });
  const old = bootDisk(id);
  cloud.disks.failing = refusal;
  vi.spyOn(cloud.disks, 'delete').mockImplementationOnce((volume_id) =>
    cloud.state.transaction(async (tx) => {
      await updateRows(
        tablesOf<ComputeTables>(tx),
        'compute_disk',
        { server_id: id },
        { volume_id },
      );
    }),
  );
  await act(id, { revertResize: null });
  expect(diskIds()).toContain(old);
  await cloud.call('member', 'DELETE', `/servers/${id}`);
  await cloud.settled();
});

test("a failed creation keeps the user's existing volumes", async () => {
  const uuid = volumes.add('00000000-0000-4000-8000-000000000002', 1, imageId);
  const mapping = { uuid, source_type: 'volume', destination_type: 'volume', boot_index: 0 };
  hypervisor.failing = { call: 'start', failure: refusal };
  const id = await make({ block_device_mapping_v2: [{ ...mapping, delete_on_termination: true }] });
  expect(volumes.holders(uuid)).toBe('available');
  const ending = vi.spyOn(volumes, 'releaseAndDelete');
  const failedByUs = Date.now() * 1000 + 1000;
  await cloud.call('member', 'DELETE', `/servers/${id}`);
  await cloud.settled();
  // The volume service deletes it only if it has not been used since the failure.
  expect(ending.mock.calls[0]?.[0].unusedSinceUs).toBeLessThanOrEqual(failedByUs);
});

test('older backups are rotated out only when the new one is complete', async () => {
  const id = await make();
  const backUp = (name: string) =>
    act(id, { createBackup: { name, backup_type: 'daily', rotation: 1 } });
  const deleted = () => asked.filter(({ method }) => method === 'DELETE').map(({ path }) => path);
  vi.spyOn(cloud.disks, 'snapshot').mockRejectedValueOnce(refusal);
  await backUp('failed');
  await until(() => expect(asked.length).toBe(1));
  await backUp('new');
  await until(async () => expect(await deleted()).toEqual(['/v2/images/future', '/v2/images/old']));
  expect(asked[0]?.path).toContain(`owner=${projects.one}`);
});
