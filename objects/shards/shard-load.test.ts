import { expect, test } from 'vitest';
import {
  defaultsOf,
  memoryThreads,
  noObservers,
  seededRandom,
  silentLogger,
  type ThreadCalls,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { sliceOfPartition } from '#wire';
import { type ObjectWorkers, sharedByWorkers } from '../containers/shared-by-workers.ts';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { planShardsByLoad } from './shard-load.ts';

const { signal } = new AbortController();
const roundSeconds = 4;

/** Requests go to a worker that only measures load. The main thread moves the rows. */
async function machine(slices: number, settings = {}) {
  const cluster = createMemoryCluster(seededRandom(1));
  const clock = new VirtualClock(1_700_000_000_000_000);
  const state = { used: new Set<number>() };
  const open = (seed: number, workers?: ObjectWorkers) =>
    createObjectService({
      ...cluster,
      tables: {
        ...cluster.tables,
        put: (ref, ...rest) => {
          state.used.add(sliceOfPartition(ref.table, ref.partition));
          return cluster.tables.put(ref, ...rest);
        },
      },
      clock,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      random: seededRandom(seed),
      workers,
      settings: { ...defaultsOf(objectSettings), ...settings },
    });
  let all: ThreadCalls[] = [];
  const activate = (workers: number) => {
    for (const threads of all) threads.active = workers;
  };
  const start = (count: number) => {
    const shared = sharedByWorkers('a1', 16);
    all = count === 1 ? [] : memoryThreads(count);
    const [main = open(1), worker = open(2)] = all.map((threads) =>
      open(10 * count + threads.self, { ...shared, threads }),
    );
    return { main, worker };
  };
  let { main, worker } = start(slices);
  const restart = (count: number) => {
    ({ main, worker } = start(count));
  };
  await main.containers.create({ account: 'AUTH_k', name: 'photos' });
  const photos = () => worker.containers.open('AUTH_k', 'photos');
  let written = 0;
  const run = async (rounds: number, perSecond: number) => {
    for (let round = 0; round < rounds; round++) {
      state.used.clear();
      const container = await photos();
      for (let count = 0; count < perSecond * roundSeconds; count++)
        await worker.objects.put({ container, name: `é${written++}`, body: Buffer.from('x') });
      await worker.shards.watch.step(signal);
      while ((await main.shards.work.step(signal)) === 'busy');
      await clock.advance(roundSeconds * 1000);
    }
    const container = await photos();
    expect((await worker.containers.usage(container)).objects).toBe(written);
    return (await main.shards.show(container)).shards;
  };
  return { state, clock, run, restart, activate };
}

test('a container is sharded only while several workers are active, and keeps its shards afterwards', async () => {
  const { state, clock, run, activate } = await machine(3);
  activate(1);
  expect(await run(2, 60)).toBe(1);
  activate(2);
  expect(await run(2, 80)).toBe(2);
  activate(1);
  await clock.advance(86_400_000);
  expect(await run(3, 1)).toBe(2);
  expect(state.used.size).toBe(2);
});

test('a busy container gets a shard for every four workers, keeps them when idle, and grows with the workers', async () => {
  const { state, clock, run, restart } = await machine(3);
  expect(await run(4, 40)).toBe(1);
  expect(await run(3, 80)).toBe(2);
  expect(state.used.size).toBe(2);
  restart(16);
  expect(await run(4, 80)).toBe(4);
  expect(state.used.size).toBe(4);
  restart(2);
  await clock.advance(700_000);
  expect(await run(4, 80)).toBe(4);
});

test('a large container is sharded by a lasting load, not by a short burst', async () => {
  const { run, activate } = await machine(2);
  activate(1);
  expect(await run(1, 1200)).toBe(1);
  expect(await run(1, 1)).toBe(1);
  activate(2);
  expect(await run(3, 80)).toBe(1);
  expect(await run(5, 80)).toBe(2);
});

test.each([
  [1, {}],
  [4, { shardRequestsPerSecondMax: 0 }],
  [4, { shardRowsMax: 0 }],
])('with %i workers and %o a busy container is not sharded', async (slices, settings) => {
  const { state, run } = await machine(slices, settings);
  expect(await run(3, 120)).toBe(1);
  expect([...state.used]).toEqual([0]);
});

test('containers that are busy only together move out of slice 0 unsplit, until its load is below the limit', () => {
  const loads = [10, 40, 20, 30].map((perSecond) => ({
    id: `${perSecond}`,
    perSecond,
    layout: { count: 1 },
  }));
  const moved = { id: 'moved', perSecond: 45, layout: { count: 1, slices: 4 } };
  expect([...planShardsByLoad([...loads, moved], { slices: 4, perSecondMax: 50 })]).toEqual([
    ['40', { count: 1, slices: 4 }],
    ['30', { count: 1, slices: 4 }],
  ]);
});
