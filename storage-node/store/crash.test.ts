/** Repeated power losses and kills at any write or sync. */
// @slow
import { test } from 'vitest';
import { seededRandom } from '#common';
import { seedsOf } from '../../common/testing/cases.ts';
import { actUntilCrash } from '../testing/act-until-crash.ts';
import { check, Model } from '../testing/history.ts';
import { SimulatedDevice } from '../testing/simulated-device.ts';

async function story(seed: number): Promise<void> {
  const random = seededRandom(seed);
  const model = new Model();
  let world = new SimulatedDevice();
  for (let life = 0; life < 5; life++) {
    world.isHardDisk = seed % 2 === 0;
    const device = await world.open(random);
    await check(device, model);
    world.crashAfter(1 + random.below(random.below(2) === 0 ? 30 : 400), random);
    await actUntilCrash(device, { world, model, random, refusesDirect: seed % 3 === 0 });
    world = world.next();
  }
  const device = await world.open(random);
  await check(device, model);
  await world.expectCountedRight(device, random);
}

test.each(seedsOf({ usual: 12, all: 60 }))('everything acknowledged survives, seed %i', (seed) =>
  story(seed),
);
