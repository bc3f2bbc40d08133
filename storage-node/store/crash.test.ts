/** A power loss or a kill at any write or sync, several times over. */
import { expect, test } from 'vitest';
import { isFailure, seededRandom } from '#common';
import { seedsOf } from '../../common/testing/cases.ts';
import { DeviceWorld } from '../testing/device-world.ts';
import { act, check, Model, settings } from '../testing/history.ts';

async function story(seed: number): Promise<void> {
  const random = seededRandom(seed);
  const model = new Model();
  let world = new DeviceWorld();
  for (let life = 0; life < 5; life++) {
    const device = await world.open(random);
    await check(device, model);
    world.crashAfter(1 + random.below(random.below(2) === 0 ? 30 : 400), random);
    while (world.left === undefined) {
      if (seed % 3 === 0) world.refuseDirectAtTimes(random);
      const acts = Array.from({ length: 1 + random.below(8) }, () => act(device, model, random));
      for (const result of await Promise.allSettled(acts)) {
        if (result.status === 'rejected' && world.left === undefined) throw result.reason;
      }
      // Checkpoints and compaction go on beside it.
      if (random.below(4) === 0) await world.clock.advance(settings.upkeepIdleMs);
      if (random.below(40) === 0) await device.close().catch(() => {});
      if ((await device.status().catch(() => undefined))?.state === 'closed') break;
    }
    await device.close().catch((error: unknown) => expect(isFailure(error, 'bug')).toBe(false));
    world = world.next();
  }
  const device = await world.open(random);
  await check(device, model);
  await world.expectCountedRight(device, random);
}

test.each(seedsOf({ usual: 12, all: 60 }))('everything acknowledged survives, seed %i', (seed) =>
  story(seed),
);
