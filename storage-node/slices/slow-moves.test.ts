/** Moves of stores that take longer than a device's timeout, as the cluster client sees them. */
// @slow
import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  memoryThreads,
  seededRandom,
  silentLogger,
  systemError,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { clusterSettings, createCluster, fixedPlacement } from '#quorum';
import { partitionInSlice } from '#wire';
import { salt } from '../../quorum/testing/world.ts';
import { refusalOf } from '../failures.ts';
import { SimulatedDevice } from '../testing/simulated-device.ts';
import { openSlices } from './open-slices.ts';
import { WorkerStores } from './worker-stores.ts';

const workers = 7;
const refIn = (slice: number) => ({
  table: 'object',
  partition: partitionInSlice('c', slice),
  sort: 'a',
});
const value = { meta: Buffer.from('m'), bytes: 1, body: Buffer.from('b') };

/** A process with a store for each worker on each device. `openMs` delays a device's stores. */
async function machine(deviceCount: number) {
  const peers = { areInService: true };
  const arePeersInService = async () => peers.areInService;
  const clock = new VirtualClock();
  const random = seededRandom(1);
  const ids = Array.from({ length: deviceCount }, (_, id) => id);
  const disks = ids.map(() => new SimulatedDevice());
  const diskOf = (id: number) => disks[id] ?? expect.unreachable();
  const openMs = ids.map(() => 0);
  const threads = memoryThreads(workers);
  const [main = expect.unreachable()] = threads.map(
    (calls) =>
      new WorkerStores({ threads: calls, clock, arePeersInService }, async (spec) => {
        const delayMs = openMs[spec.device] ?? 0;
        if (delayMs > 0) await clock.sleep(delayMs);
        return await diskOf(spec.device).openStore(random, spec);
      }),
  );
  for (const { self } of threads.slice(1)) await main.join(self);
  const handles = await Promise.all(
    ids.map(async (device) => {
      const stores = await main.announce(device, () => Promise.reject(refusalOf('failed')));
      const { disk } = diskOf(device);
      const parts = {
        device,
        folder: '/device',
        disk,
        log: silentLogger,
        hasPeers: () => true,
        stores,
      };
      await openSlices(await diskOf(device).open(random), parts);
      return stores;
    }),
  );
  const { tables } = createCluster({
    ring: fixedPlacement(ids, []),
    devices: main.devices,
    salt,
    coordinator: 1,
    clock,
    random,
    settings: defaultsOf(clusterSettings),
    log: silentLogger,
    memoryBudget: unlimitedMemory,
    metrics: createMetrics(),
  });
  /** Advances the time until `work` has settled. */
  const run = async <T>(work: Promise<T>, onStep = () => {}): Promise<T> => {
    let isSettled = false;
    void Promise.allSettled([work]).then(() => {
      isSettled = true;
    });
    while (!isSettled) {
      await new Promise(setImmediate);
      await clock.advance(250);
      onStep();
    }
    return await work;
  };
  for (let slice = 0; slice < workers; slice++) await run(tables.put(refIn(slice), value));
  const shrink = () => {
    (threads[0] ?? expect.unreachable()).active = 1;
    return main.place();
  };
  const misplaced = () => handles.map((stores) => stores.misplaced.length);
  return { clock, tables, handles, openMs, run, shrink, diskOf, peers, misplaced };
}

test.each([1, 2])('requests that need all %i replicas wait for a slow move', async (replicas) => {
  const { clock, tables, openMs, run, shrink } = await machine(replicas);
  openMs.fill(20_000);
  const moved = shrink();
  const ref = refIn(1);
  const requests = async (afterMs: number) => {
    await clock.sleep(afterMs);
    const [row, page] = await Promise.all([
      tables.get(ref),
      tables.list({ ...ref, limit: 1 }),
      tables.put({ ...ref, sort: `b${afterMs}` }, value),
      tables.update({ ...ref, sort: `c${afterMs}` }, () => value),
    ]);
    expect([row?.sort, page.entries[0]?.row?.sort]).toEqual(['a', 'a']);
  };
  await run(Promise.all([moved, ...[500, 3_900, 7_000, 19_000].map(requests)]));
});

test('devices take turns, however long all moves of one take together', async () => {
  const { handles, openMs, run, shrink } = await machine(3);
  openMs.fill(12_000);
  const moving = new Set<number>();
  await run(shrink(), () => moving.add(handles.filter(({ isMoving }) => isMoving).length));
  expect(Math.max(...moving)).toBe(1);
  expect(handles.flatMap(({ misplaced }) => misplaced)).toEqual([]);
});

test('while a move hangs, no other replica closes, and requests are served', async () => {
  const { tables, handles, openMs, run, shrink, misplaced } = await machine(3);
  openMs.fill(3_600_000);
  await run(shrink());
  await run(shrink());
  expect(handles.map(({ isMoving }) => isMoving)).toEqual([true, false, false]);
  expect(misplaced()).toEqual([workers - 1, workers - 1, workers - 1]);
  expect(await run(tables.get(refIn(1)))).toBeDefined();
});

type Machine = Awaited<ReturnType<typeof machine>>;

test.each<[string, (scene: Machine, isBroken: boolean) => unknown]>([
  ['has lost its index process', ({ diskOf }, isGone) => diskOf(2).endIndexProcess(isGone)],
  ['is held', ({ handles }, isHeld) => handles[2]?.hold(isHeld)],
  ['is down on another machine', ({ peers }, isDown) => (peers.areInService = !isDown)],
])('no store moves while another replica %s, and all do afterwards', async (_name, setBroken) => {
  const scene = await machine(3);
  await setBroken(scene, true);
  await scene.run(scene.shrink());
  expect(scene.misplaced()).toEqual([workers - 1, workers - 1, workers - 1]);
  await setBroken(scene, false);
  await scene.run(scene.shrink());
  expect(scene.misplaced()).toEqual([0, 0, 0]);
});

test('a store that did not open again stops all other moves until it has opened', async () => {
  const { run, shrink, diskOf, misplaced } = await machine(3);
  const { faults } = diskOf(0).disk;
  faults.before = (operation, path) => {
    if (operation === 'open' && path.includes('/stores/1/'))
      throw systemError('ESTALE', operation, path);
  };
  await run(shrink());
  expect(misplaced().slice(1)).toEqual([workers - 1, workers - 1]);
  delete faults.before;
  await run(shrink());
  expect(misplaced()).toEqual([0, 0, 0]);
});

test('requests that need a store whose move hangs fail as busy', async () => {
  const { clock, tables, openMs, run, shrink } = await machine(1);
  openMs[0] = 3_600_000;
  const read = clock.sleep(500).then(() => tables.get(refIn(1)));
  await expect(run(Promise.all([shrink(), read]))).rejects.toMatchObject({
    code: 'too-many-waiting',
  });
});
