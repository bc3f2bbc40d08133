import { afterAll, expect, test } from 'vitest';
import { imageId, startComputeCloud } from '../../testing/cloud.ts';
import { memoryPorts } from '../../testing/memory-ports.ts';
import { memoryVolumes } from '../../testing/memory-volumes.ts';
import { idOf } from '../../testing/nbd-disks.ts';

const network = { id: idOf(9999), name: 'net' };
const volumes = memoryVolumes();
const cloud = await startComputeCloud({ volumes, ports: memoryPorts(network) });
afterAll(() => cloud.close());

const post = (path: string, body: object) =>
  cloud.call('member', 'POST', `/servers${path}`, body, '2.93');
const newVolume = () => volumes.add(idOf(volumes.kept.size));

async function create(count: { volumes: number; ports: number }) {
  const block_device_mapping_v2 = Array.from({ length: count.volumes }, () => ({
    uuid: newVolume(),
    source_type: 'volume',
    destination_type: 'volume',
  }));
  const networks = Array.from({ length: count.ports }, () => ({ uuid: network.id }));
  const server = {
    name: 'web',
    imageRef: imageId,
    flavorRef: '1',
    networks: count.ports === 0 ? 'none' : networks,
  };
  const created = await post('', { server: { ...server, block_device_mapping_v2 } });
  await cloud.settled();
  return created;
}

const tooManyDisks =
  'The maximum allowed number (32) of disk devices to attach to a single instance has been exceeded.';

test('a server takes 31 volumes and 11 ports, and refuses one more of either', async () => {
  const { id } = (await create({ volumes: 29, ports: 0 })).body.server;
  // The test's host has no network for a running guest's ports.
  await post(`/${id}/action`, { 'os-stop': null });
  await cloud.settled();
  const attach = (volumeId: string) =>
    post(`/${id}/os-volume_attachments`, { volumeAttachment: { volumeId } });
  const added = [newVolume(), newVolume(), newVolume()];
  const answers = await Promise.all(added.map(attach));
  const statuses = answers.map(({ status }) => status);
  expect(statuses.toSorted()).toEqual([200, 200, 403]);
  expect(answers[statuses.indexOf(403)]?.body.forbidden.message).toContain(tooManyDisks);
  expect(volumes.holders(added[statuses.indexOf(403)] ?? '')).toBe('available');

  const listed = await cloud.call('member', 'GET', `/servers/${id}/os-volume_attachments`);
  const devices = listed.body.volumeAttachments.map(({ device }: { device: string }) => device);
  const names = [...'bcdefghijklmnopqrstuvwxyz', 'aa', 'ab', 'ac', 'ad', 'ae', 'af'];
  expect(devices).toEqual(names.map((letters) => `/dev/vd${letters}`));

  const addPort = () =>
    post(`/${id}/os-interface`, { interfaceAttachment: { net_id: network.id } });
  for (let count = 0; count < 11; count++) expect((await addPort()).status).toBe(200);
  expect((await addPort()).body.forbidden.message).toContain('(43) of disks and ports');
});

test('a new server with too many devices is refused', async () => {
  expect((await create({ volumes: 32, ports: 1 })).body.forbidden.message).toContain(tooManyDisks);
  expect((await create({ volumes: 20, ports: 23 })).status).toBe(403);
});
