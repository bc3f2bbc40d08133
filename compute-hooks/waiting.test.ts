import { afterAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { imageId, startComputeCloud } from './testing/cloud.ts';
import { memoryVolumes } from './testing/memory-volumes.ts';

const known = memoryVolumes();
const looked = new Set<string>();
let filled = false;
let imageVolume: string | undefined = 'content';
const cloud = await startComputeCloud({
  imageVolume: () => imageVolume,
  settings: { instancesPerProject: -1, coresPerProject: -1 },
  volumes: {
    ...known,
    // The image is ready when the server is requested, and loses its volume afterwards.
    find: async (id, projectId) => {
      const volume = await known.find(id, projectId);
      const isFilling = looked.has(id) && !filled;
      looked.add(id);
      return isFilling ? { ...volume, status: 'creating' } : volume;
    },
  },
});
afterAll(() => cloud.close());

const make = async (server: object) => {
  const body = { server: { name: 'web', flavorRef: '1', networks: 'none', ...server } };
  return (await cloud.call('member', 'POST', '/servers', body, '2.93')).body.server.id;
};
const statusOf = async (id: string) =>
  (await cloud.call('member', 'GET', `/servers/${id}`)).body.server.status;

test('servers that wait for their volumes do not occupy operation slots', async () => {
  // More than the executor runs at once.
  const waiting: string[] = [];
  for (let at = 0; at < 20; at++) {
    const uuid = known.add(`00000000-0000-4000-8000-${String(at).padStart(12, '0')}`, 1, imageId);
    const disk = { source_type: 'volume', destination_type: 'volume', boot_index: 0, uuid };
    waiting.push(await make({ block_device_mapping_v2: [disk] }));
  }
  const quick = await make({ imageRef: imageId });
  await until(async () => expect(await statusOf(quick)).toBe('ACTIVE'));
  expect(new Set(await Promise.all(waiting.map(statusOf)))).toEqual(new Set(['BUILD']));
  filled = true;
  await cloud.settled();
  expect(new Set(await Promise.all(waiting.map(statusOf)))).toEqual(new Set(['ACTIVE']));
});

test('a server is accepted while its image is being converted, and built afterwards', async () => {
  imageVolume = undefined;
  const [rebuilt, rescued] = [await make({ imageRef: imageId }), await make({ imageRef: imageId })];
  expect([await statusOf(rebuilt), await statusOf(rescued)]).toEqual(['BUILD', 'BUILD']);
  imageVolume = 'content';
  await cloud.settled();
  expect([await statusOf(rebuilt), await statusOf(rescued)]).toEqual(['ACTIVE', 'ACTIVE']);

  imageVolume = undefined;
  const act = (id: string, body: object) =>
    cloud.call('member', 'POST', `/servers/${id}/action`, body);
  expect((await act(rebuilt, { rebuild: { imageRef: imageId } })).status).toBe(202);
  expect((await act(rescued, { rescue: null })).status).toBe(200);
  expect(await statusOf(rebuilt)).toBe('REBUILD');
  // Guests keep running until their new root disk is ready.
  const guests = cloud.hypervisors.get('one')?.guests;
  expect([guests?.get(rebuilt)?.power, guests?.get(rescued)?.power]).toEqual([
    'running',
    'running',
  ]);
  imageVolume = 'content';
  await cloud.settled();
  expect([await statusOf(rebuilt), await statusOf(rescued)]).toEqual(['ACTIVE', 'RESCUE']);
});
