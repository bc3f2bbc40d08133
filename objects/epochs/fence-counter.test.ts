/** The counter of a container fence. `container-fences.test.ts` has the requests that it fences. */
import { expect, test, vi } from 'vitest';
import { encodeShardRow, shardMapRef } from '../shards/shard-map.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { ContainerFences } from './container-fences.ts';

const id = 'aa01';

function start() {
  const cluster = createMemoryCluster();
  const calls: string[] = [];
  cluster.fault = (operation) => void calls.push(operation);
  const { tables } = cluster;
  return { tables, calls, fences: new ContainerFences(tables), other: new ContainerFences(tables) };
}

test('a known epoch only rises, and only for its own containers', () => {
  const { fences } = start();
  fences.learn(id, 2);
  const { tick } = fences;
  for (const epoch of [2, 1]) fences.learn(id, epoch);
  fences.learn('bb01', 1);
  expect(fences.of(id).epoch).toBe(2);
  expect([fences.hasRisen(id, tick - 1), fences.hasRisen(id, tick)]).toEqual([true, false]);
});

test('refused requests share one read of the counter', async () => {
  const { fences, other, calls } = start();
  const refused = fences.of(id);
  await other.raise(id);
  calls.length = 0;
  await Promise.all([fences.catchUp(id, refused, 1), fences.catchUp(id, refused, 1)]);
  await fences.catchUp(id, refused, 1);
  expect([fences.of(id).epoch, calls]).toEqual([1, ['get']]);
});

test('a lost counter is restored from the devices, and never lowered', async () => {
  const { fences, other } = start();
  const refused = fences.of(id);
  await Promise.all([5, 3].map((inForce) => fences.catchUp(id, refused, inForce)));
  await other.read(id);
  expect([fences.of(id).epoch, other.of(id).epoch]).toEqual([5, 5]);
});

test('a fence is announced first, and covers the shards on both sides of a move', async () => {
  const { tables, fences, calls } = start();
  const after = { objects: '', versions: '' };
  const move = {
    to: { generation: 2, count: 1 },
    step: 'seal',
    startedUs: 0,
    rowsMoved: 0,
    after,
  } as const;
  const map = { epoch: 1, now: { generation: 1, count: 1 }, left: [], move };
  await tables.put(shardMapRef(id), encodeShardRow({ id, account: 'a', name: 'c', map }));
  const raiseFence = vi.spyOn(tables, 'raiseFence');
  await fences.raise(id, async () => calls.push('announce'));
  const partitions = new Set(raiseFence.mock.calls[0]?.[1].map(({ partition }) => partition));
  expect([...partitions]).toEqual([id, `${id}/1.0`, `${id}/2.0`]);
  expect(calls.slice(-3)).toEqual(['announce', 'get', 'fence']);
});
