/** The number of replicas follows the disks, unless the operator has chosen one. */
import { expect, test } from 'vitest';
import type { RingChangeRequest } from '#membership/call-types';
import { ChangingCluster } from './changing-cluster.ts';

async function applied(store: ChangingCluster, request: Partial<RingChangeRequest>) {
  const { replicas } = await store.apply(request);
  await store.repairUntil();
  await store.expectReadable();
  expect(store.membership.map.ring.replicaCount).toBe(replicas?.after);
  return replicas;
}

/** One device is in use, and three are empty. Each is a disk. */
async function oneDisk(choice?: RingChangeRequest['replicas']): Promise<ChangingCluster> {
  const store = new ChangingCluster([1, 0, 0, 0], undefined, 1);
  // The ring is then not doubled, which keeps the passes short.
  store.releases = [''];
  for (let blob = 0; blob < 16; blob++)
    store.ids.push((await store.cluster.blobs.put([store.data])).id);
  if (choice !== undefined) await applied(store, { replicas: choice });
  return store;
}

test('each added disk raises the number, up to three, and a removal does not lower it', async () => {
  const store = await oneDisk('auto');
  const counts = [];
  for (const device of ['d2', 'd3', 'd4'])
    counts.push((await applied(store, { weights: { [device]: 1 } }))?.after);
  expect(counts).toEqual([2, 3, 3]);
  expect((await store.holdings()).flat()).toHaveLength(3 * store.ids.length);
  await expect(store.apply({ remove: ['d3', 'd4'] })).rejects.toThrow('its own device');
  expect((await applied(store, { remove: ['d3', 'd4'], replicas: 'auto' }))?.after).toBe(2);
});

test('a number that the operator gave, or that an older map has, is kept', async () => {
  const chosen = await oneDisk('auto');
  await applied(chosen, { replicas: 1 });
  for (const store of [chosen, await oneDisk()])
    expect(await applied(store, { weights: { d2: 1, d3: 1 } })).toEqual({ before: 1, after: 1 });
});

test('an undo also takes back the number that the operator gave', async () => {
  const store = await oneDisk('auto');
  await store.apply({ weights: { d2: 1 }, replicas: 1 });
  await store.undo();
  await store.repairUntil();
  expect(await applied(store, { weights: { d2: 1 } })).toEqual({ before: 1, after: 2 });
});

test('a disk beside a full one adds space, and the number rises once there is room', async () => {
  const store = await oneDisk('auto');
  store.reportFree(0, 0);
  expect(await applied(store, { weights: { d2: 1 } })).toEqual({
    ...{ before: 1, after: 1 },
    limit: { wanted: 2, because: 'the disk of d1 would be more than 80 % full' },
  });
  store.reportFree(0, 2 ** 30);
  expect((await applied(store, {}))?.after).toBe(2);
});

test('a disk that is too small for a replica still takes its share', async () => {
  const store = await oneDisk('auto');
  store.reportFree(1, 8 * store.data.length);
  const replicas = await applied(store, { weights: { d2: 0.2 } });
  expect([replicas?.after, replicas?.limit?.because]).toEqual([1, expect.stringMatching(/lacks/)]);
});
