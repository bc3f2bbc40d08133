/** Power losses and kills at any disk call, with a different number of workers at each start. */
// @slow
import { expect, test } from 'vitest';
import { type Random, seededRandom } from '#common';
import { seedsOf } from '../../common/testing/cases.ts';
import { refuses } from '../../wire/testing/requests.ts';
import { actUntilCrash } from '../testing/act-until-crash.ts';
import { check, Model, type ModelledDevice } from '../testing/history.ts';
import { viaAnyWorker } from '../testing/open-workers.ts';
import { SimulatedDevice } from '../testing/simulated-device.ts';

const slices = [0, 1, 2, 3, 5, 6, 4, 9, 13, 31];
const workerCounts = [1, 4, 2, 7];

async function open(
  world: SimulatedDevice,
  random: Random,
  workers: number,
): Promise<ModelledDevice> {
  const { views, stores, close, scale } = await world.openWorkers(random, workers);
  // Stores also move while the other calls and the crash are under way.
  const compactNow = async () => {
    await scale(1 + random.below(workers));
    for (const store of stores.values()) await store.compactNow();
  };
  const devices = views.map((view) => ({ ...view, compactNow, close }));
  return viaAnyWorker(() => devices[random.below(workers)] ?? expect.unreachable());
}

async function checkAll(device: ModelledDevice, model: Model): Promise<void> {
  // Before `check`, which raises the fence again.
  const fence = { scope: 'v', epoch: model.fence - 1 };
  for (const key of model.fence > 0 ? model.keys : [])
    await refuses(device.readRow({ ...key, fence }, { body: false }), 'denied', 'row-fenced');
  await check(device, model);
}

async function story(seed: number): Promise<void> {
  const random = seededRandom(seed);
  const model = new Model(slices);
  const workersOf = (life: number) => workerCounts[(seed + life) % workerCounts.length] ?? 1;
  let world = new SimulatedDevice();
  for (let life = 0; life < 8; life++) {
    if (random.below(2) === 0) {
      world.crashAfter(1 + random.below(30 * workersOf(life)), random);
      await open(world, random, workersOf(life))
        .then((device) => device.close())
        .catch((error: unknown) => world.left ?? Promise.reject(error));
      world = world.next();
      // Reopen with a different number of workers.
      if (random.below(2) === 0) continue;
    }
    const device = await open(world, random, workersOf(life));
    await checkAll(device, model);
    world.crashAfter(1 + random.below(random.below(2) === 0 ? 30 : 400), random);
    await actUntilCrash(device, { world, model, random, refusesDirect: seed % 3 === 0 });
    world = world.next();
  }
  const device = await open(world, random, 7);
  await checkAll(device, model);
  await device.close();
}

test.each(seedsOf({ usual: 6, all: 200 }))('everything acknowledged survives, seed %i', (seed) =>
  story(seed),
);
