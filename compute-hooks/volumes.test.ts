import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { Failure } from '#common';
import { until } from '#common/testing/until';
import { serverDisksOf } from './disk-access.ts';
import type { ComputeTables } from './tables.ts';
import { type ComputeCloud, imageId, startComputeCloud } from './testing/cloud.ts';
import { memoryVolumes } from './testing/memory-volumes.ts';

const idOf = (number: number) => `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`;
const [old, next, large, small, absent] = [1, 2, 3, 4, 5].map(idOf) as [
  string,
  string,
  string,
  string,
  string,
];

let cloud: ComputeCloud;
const volumes = memoryVolumes();
beforeAll(async () => {
  cloud = await startComputeCloud({ volumes });
});
afterAll(async () => {
  await cloud.close();
});

let id = '';
const hypervisor = () => {
  const found = cloud.hypervisors.get('one');
  if (found === undefined) throw new Error('no such host');
  return found;
};
const attachments = async () =>
  (await cloud.call('member', 'GET', `/servers/${id}/os-volume_attachments`, undefined, '2.89'))
    .body.volumeAttachments;
const put = async (volume: string, attachment: object, token = 'admin', version = '2.93') => {
  const path = `/servers/${id}/os-volume_attachments/${volume}`;
  const answer = await cloud.call(token, 'PUT', path, { volumeAttachment: attachment }, version);
  await cloud.settled();
  return answer;
};

beforeEach(async () => {
  for (const [volume, sizeGib] of [
    [old, 2],
    [next, 2],
    [large, 3],
    [small, 1],
  ] as const)
    volumes.add(volume, sizeGib);
  const server = { name: 'web', imageRef: imageId, flavorRef: '1', networks: 'none' };
  const created = await cloud.call('member', 'POST', '/servers', { server }, '2.93');
  id = created.body.server.id;
  await cloud.settled();
  const volumeAttachment = { volumeId: old, delete_on_termination: true };
  const path = `/servers/${id}/os-volume_attachments`;
  expect((await cloud.call('member', 'POST', path, { volumeAttachment }, '2.93')).status).toBe(200);
  return async () => {
    await cloud.call('member', 'DELETE', `/servers/${id}`);
    await cloud.settled();
  };
});

test('a swap attaches the new volume and makes the old one available', async () => {
  const [before] = await attachments();
  expect((await put(old, { volumeId: next })).status).toBe(202);
  const [after, ...more] = await attachments();
  expect(more).toEqual([]);
  expect(after).toMatchObject({ volumeId: next, device: '/dev/vdb', bdm_uuid: before.bdm_uuid });
  expect(after.attachment_id).not.toBe(before.attachment_id);
  expect([volumes.holders(old), volumes.holders(next)]).toEqual(['available', id]);
  const reaches = (volume: string, { attachment_id: by }: { attachment_id: string }) =>
    cloud.isDiskAt('one', volume, by);
  expect([await reaches(next, after), await reaches(old, before)]).toEqual([true, false]);
  const disks = hypervisor().guests.get(id)?.spec.disks;
  expect(disks?.map(({ serial }) => serial).slice(1)).toEqual([next]);
  const actions = await cloud.call('member', 'GET', `/servers/${id}/os-instance-actions`);
  expect(actions.body.instanceActions[0]).toMatchObject({ action: 'swap_volume', message: null });

  // Swaps back, then detaches.
  expect((await put(next, { volumeId: old }, 'admin', '2.1')).status).toBe(202);
  const path = `/servers/${id}/os-volume_attachments/${old}`;
  expect((await cloud.call('member', 'DELETE', path)).status).toBe(202);
  await cloud.settled();
  expect([next, old].map(volumes.holders)).toEqual(['available', 'available']);
});

test('an invalid swap is rejected as in Nova', async () => {
  const cases: readonly (readonly [wanted: object, status: number, token?: string])[] = [
    [{ volumeId: next }, 403, 'member'],
    [{ volumeId: next }, 404, 'other'],
    [{ volumeId: absent }, 400],
    [{ volumeId: small }, 400],
    [{ volumeId: large }, 400],
    [{ volumeId: next, device: '/dev/vdz' }, 400],
    [{ volumeId: next, colour: 'red' }, 400],
    [{ volumeId: old, delete_on_termination: false }, 202, 'member'],
  ];
  for (const [spec, status, token] of cases)
    expect([spec, (await put(old, spec, token)).status]).toEqual([spec, status]);
  expect((await attachments())[0]).toMatchObject({ volumeId: old, delete_on_termination: false });
  expect((await put(next, { volumeId: next })).status).toBe(404);
  expect((await put(old, { volumeId: old }, 'admin', '2.84')).status).toBe(400);
  await cloud.call('member', 'POST', `/servers/${id}/action`, { 'os-stop': null });
  await cloud.settled();
  expect((await put(old, { volumeId: next })).status).toBe(409);
});

test('an interrupted swap keeps the old volume, unless the copy was complete', async () => {
  const driver = hypervisor();
  driver.failing = { call: 'mirrorDisk', failure: new Failure('conflict', 'torn', 'no') };
  expect((await put(old, { volumeId: next })).status).toBe(202);
  driver.failing = undefined;
  expect((await attachments())[0].volumeId).toBe(old);
  expect([volumes.holders(old), volumes.holders(next)]).toEqual([id, 'available']);
  expect(await driver.power(id)).toBe('running');

  driver.failing = { call: 'pivotDisk', failure: new Failure('conflict', 'torn', 'no') };
  const swapped = put(old, { volumeId: next });
  const now = async () => (await attachments())[0].volumeId;
  await until(async () => expect(await now()).toBe(next));
  driver.failing = undefined;
  await swapped;
  expect([volumes.holders(old), volumes.holders(next)]).toEqual(['available', id]);
  expect(await driver.power(id)).toBe('running');
});

test('a volume-backed server is rebuilt in place, and with another image from 2.93', async () => {
  const root = idOf(6);
  volumes.add(root, 1, 'of-another-image');
  const server = {
    name: 'from-volume',
    flavorRef: '1',
    networks: 'none',
    block_device_mapping_v2: [
      { uuid: root, source_type: 'volume', destination_type: 'volume', boot_index: 0 },
    ],
  };
  const created = await cloud.call('member', 'POST', '/servers', { server }, '2.93');
  const path = `/servers/${created.body.server.id}`;
  await cloud.settled();
  const rebuild = async (version: string, name: string) => {
    const body = { rebuild: { imageRef: imageId, name } };
    const { status } = await cloud.call('member', 'POST', `${path}/action`, body, version);
    await cloud.settled();
    return status;
  };
  expect(await rebuild('2.92', 'refused')).toBe(400);
  expect(volumes.kept.get(root)?.imageId).toBe('of-another-image');
  expect(await rebuild('2.93', 'anew')).toBe(202);
  expect(volumes.kept.get(root)?.imageId).toBe(imageId);
  // With the same image, the volume is not reimaged.
  expect(await rebuild('2.92', 'again')).toBe(202);
  const now = (await cloud.call('member', 'GET', path, undefined, '2.93')).body.server;
  expect(now).toMatchObject({ status: 'ACTIVE', name: 'again', image: '' });
  expect(volumes.holders(root)).toBe(now.id);
  await cloud.call('member', 'DELETE', path);
  await cloud.settled();
  expect(volumes.holders(root)).toBe('available');
});

test('a suspended server refuses a volume, and is shut off when one is detached', async () => {
  const path = `/servers/${id}`;
  const call = async (method: string, below: string, body?: object) => {
    const { status } = await cloud.call('member', method, `${path}${below}`, body, '2.93');
    await cloud.settled();
    return status;
  };
  const status = async () => (await cloud.call('member', 'GET', path)).body.server.status;
  expect(await call('POST', '/action', { suspend: null })).toBe(202);
  const volumeAttachment = { volumeId: next };
  expect(await call('POST', '/os-volume_attachments', { volumeAttachment })).toBe(409);
  expect([await status(), volumes.holders(next)]).toEqual(['SUSPENDED', 'available']);

  expect(await call('DELETE', `/os-volume_attachments/${old}`)).toBe(202);
  expect([await status(), volumes.holders(old)]).toEqual(['SHUTOFF', 'available']);
  expect(await call('POST', '/action', { 'os-start': null })).toBe(202);
  expect(await status()).toBe('ACTIVE');
});

test('the boot disk stays first if a volume was attached after the clock was set back', async () => {
  await cloud.state.db
    .$extendTables<ComputeTables>()
    .updateTable('compute_disk')
    .set({ created_at_us: 1 })
    .where('server_id', '=', id)
    .where('volume_id', '=', old)
    .execute();
  await cloud.call('member', 'POST', `/servers/${id}/action`, { reboot: { type: 'HARD' } });
  await cloud.settled();
  const disks = hypervisor().guests.get(id)?.spec.disks;
  expect(disks?.map(({ bootIndex }) => bootIndex)).toEqual([0, undefined]);
});

test("a volume's server counts as stopped only once its guest has ended", async () => {
  const act = (action: object) => cloud.call('member', 'POST', `/servers/${id}/action`, action);
  const { serversOf } = serverDisksOf(cloud.state);
  for (const [action, state] of [
    ['suspend', 'suspended'],
    ['resume', 'running'],
    ['os-stop', 'stopped'],
    ['os-start', 'running'],
  ] as const) {
    await act({ [action]: null });
    await cloud.settled();
    expect(await serversOf(old)).toEqual([{ id, state }]);
  }
});
