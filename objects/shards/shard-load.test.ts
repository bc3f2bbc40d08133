import { expect, test } from 'vitest';
import { defaultsOf, seededRandom, silentLogger, VirtualClock } from '#common';
import { sliceOfPartition } from '#wire';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { planSpread } from './shard-load.ts';

const { signal } = new AbortController();
const roundSeconds = 4;

/** Requests go to a worker that only watches; the main thread moves the rows. */
async function machine(slices: number, settings = {}) {
  const cluster = createMemoryCluster(seededRandom(1));
  const clock = new VirtualClock(1_700_000_000_000_000);
  const state = { slices, used: new Set<number>() };
  const open = (seed: number) =>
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
      random: seededRandom(seed),
      slices: () => state.slices,
      settings: { ...defaultsOf(objectSettings), ...settings },
    });
  const [main, worker] = [open(1), open(2)];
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
  return { state, clock, run };
}

test('a busy container gets a shard for each worker, keeps them when idle, and follows more workers', async () => {
  const { state, clock, run } = await machine(3);
  expect(await run(4, 40)).toBe(1);
  expect(await run(3, 80)).toBe(3);
  expect([...state.used].sort()).toEqual([0, 1, 2]);
  state.slices = 8;
  expect(await run(3, 80)).toBe(8);
  expect(state.used.size).toBe(8);
  state.slices = 2;
  await clock.advance(700_000);
  expect(await run(3, 80)).toBe(8);
});

test.each([
  [1, {}],
  [4, { shardRequestsPerSecondMax: 0 }],
  [4, { shardRowsMax: 0 }],
])('with %i workers and %o a busy container stays whole', async (slices, settings) => {
  const { state, run } = await machine(slices, settings);
  expect(await run(3, 120)).toBe(1);
  expect([...state.used]).toEqual([0]);
});

test('containers that are busy only together leave slice 0 whole, until the rest is below the limit', () => {
  const loads = [10, 40, 20, 30].map((perSecond) => ({
    id: `${perSecond}`,
    perSecond,
    layout: { count: 1 },
  }));
  const moved = { id: 'moved', perSecond: 45, layout: { count: 1, slices: 4 } };
  expect([...planSpread([...loads, moved], { slices: 4, perSecondMax: 50 })]).toEqual([
    ['40', { count: 1, slices: 4 }],
    ['30', { count: 1, slices: 4 }],
  ]);
});
