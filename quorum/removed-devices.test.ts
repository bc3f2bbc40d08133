import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { removedMark } from '#ring';
import { TestReplicas } from './testing/world.ts';

const place = { region: 1, zone: 1, ip: 'h', port: 1, weight: 1 };
const ringOf = (ids: number[], removed?: number) => ({
  devices: [0, 1, 2, 3].map((id) => ({ id, ...place, meta: id === removed ? removedMark : '' })),
  partitionCount: 1,
  partitionOf: () => 0,
  primaries: () => ids.map((id) => ({ id })),
  handoffs: () => [],
});

test('a device that returns after a recovery serves its blobs, but no outdated row', async () => {
  const options = { devices: 4, ring: ringOf([0, 1, 2]) };
  const world = new TestReplicas(options);
  const ref = { table: 't', partition: 'p', sort: 'k' };
  const before = world.cluster();
  const { id } = await world.run(before.blobs.put([Buffer.from('blob')]));
  world.device(0).faults.down = true;
  await world.run(
    before.tables.put(ref, { meta: Buffer.from('m'), bytes: 1, body: Buffer.alloc(0) }),
  );
  options.ring = ringOf([0, 3, 2], 0);
  for (const device of [0, 1, 2]) world.device(device).faults.down = device > 0;
  const { tables, blobs } = world.cluster();
  await expect(world.run(tables.get(ref))).rejects.toThrow(withCode('no-quorum'));
  expect(String(await world.run(blobs.read(id, 0, 4)))).toBe('blob');
  world.device(2).faults.down = false;
  expect((await world.run(tables.get(ref)))?.bytes).toBe(1);
});

test('a device that returns after a recovery hides no write or fence of a volume', async () => {
  const options = { devices: 4, ring: ringOf([0, 1, 2]) };
  const world = new TestReplicas(options);
  const [data, fence] = [Buffer.from('data'), { scope: 'v', epoch: 2 }];
  const [segment, journal] = ['a'.repeat(32), 'b'.repeat(32)];
  const before = world.cluster().blobs;
  world.device(0).faults.down = true;
  await world.run(before.raiseFence(fence));
  await world.run(before.put([data], { id: segment, fence }));
  await world.run(before.fenced.append(journal, 0, data, fence));
  options.ring = ringOf([0, 3, 2], 0);
  for (const device of [0, 1, 2]) world.device(device).faults.down = device > 0;
  const { blobs } = world.cluster();
  const calls: (() => Promise<unknown>)[] = [
    () => blobs.put([data], { fence: { ...fence, epoch: 1 } }),
    () => blobs.raiseFence({ ...fence, epoch: 1 }),
    () => blobs.fenced.exists(segment, fence),
    () => blobs.fenced.readJournal(journal, fence),
    () => blobs.read(segment, 0, 4),
  ];
  for (const call of calls) await expect(world.run(call())).rejects.toThrow(withCode('no-quorum'));
  world.device(2).faults.down = false;
  expect((await world.run(blobs.fenced.readJournal(journal, fence))).records).toEqual([data]);
});
