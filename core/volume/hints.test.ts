/** What a client may ask of a new volume or snapshot, besides its type. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { tightened } from './own-limits.ts';
import { startVolumeCloud, type VolumeCloud } from './testing/cloud.ts';

let cloud: VolumeCloud;
beforeAll(async () => {
  cloud = await startVolumeCloud();
});
afterAll(() => cloud.close());

async function post(status: number, token: string, path: string, body: object) {
  const answer = await cloud.call(token, 'POST', path, body);
  expect(answer.status, answer.text).toBe(status);
  await cloud.settled();
  return answer.body;
}

const create = (status: number, hints: object, token = 'member') =>
  post(status, token, '/volumes', {
    volume: { name: 'claim', size: 1 },
    'OS-SCH-HNT:scheduler_hints': hints,
  });

test('a unique name is given once in a project', async () => {
  const unique = { 'pileus:unique-name': 'true' };
  const { volume } = await create(202, unique);
  await create(409, unique);
  await create(202, unique, 'other');
  await create(202, {});
  const snapshot = { name: 'before', volume_id: volume.id, metadata: unique };
  for (const status of [202, 409]) await post(status, 'member', '/snapshots', { snapshot });
});

test('a volume gets a key and limits of its own', async () => {
  const { volume } = await create(202, { 'pileus:encrypted': true, 'pileus:iops': '500' });
  expect([volume.encrypted, cloud.keys.size]).toEqual([true, 1]);
  expect(cloud.engine.volumes.get(volume.id)?.qos).toEqual({ iops: 500 });
  await create(400, { 'pileus:iops': '0' });
});

test("a volume's limits never exceed its type's", () => {
  const ofType = { iops: 100, iopsPerGib: 10, bytesPerS: 1000 };
  expect(tightened(ofType, { iops: 201, bytesPerS: 1001 }, 10)).toEqual(ofType);
  expect(tightened(ofType, { iops: 199 }, 10)).toEqual({ iops: 199, bytesPerS: 1000 });
});
