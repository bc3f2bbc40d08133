/** Faults of regions and of the links between them. */
import { account } from './history.ts';
import type { Region } from './region.ts';
import { type RegionsWorld, stallMsMax } from './regions-world.ts';

type Fault = (world: RegionsWorld, region: Region) => unknown;

export const faults: Readonly<Record<string, Fault>> = {
  cut: (world, region) => world.cut(region, world.pick(world.regions)),
  isolate: (world, region) => {
    for (const other of world.regions) world.cut(region, other);
  },
  reconnect: (world) => world.network.cuts.clear(),
  'lossy-links': (world) => {
    world.network.loss = world.pick([0, 0.1, 0.3]);
  },
  'lossy-devices': (world, region) => {
    region.loss = world.pick([0, 0.01, 0.05]);
  },
  'device-down': (world, region) => {
    region.deviceDown = world.random.below(4);
  },
  'index-rebuilt': async (world, region) => {
    for (const device of region.devices)
      if (world.random.below(2) === 0) await device.survey({ what: 'feed-stop' });
  },
  kill: (world, region) => region.restart(world.random.below(region.size)),
  'sender-moves': (_world, region) => {
    region.sender = (region.sender + 1) % region.size;
  },
  stall: async (world, region) => {
    const { clock } = region.member();
    clock.stall();
    await world.time.sleep(world.random.unit() * stallMsMax);
    clock.wake();
  },
  'clock-jump': (world, region) =>
    region.setSkew(region.skew.us + world.pick([-5, 5, 3_600]) * 1e6),
  snapshot: (_world, region) => region.takeSnapshot(),
  reshard: async (world, region) => {
    const { containers, shards } = region.member().objects;
    const container = await containers.open(account, world.pick(['plain', 'versioned']));
    await shards.spread(container, world.pick([1, 2, 3]));
    while ((await shards.show(container)).moving !== undefined) {
      await shards.work.step(new AbortController().signal);
      await world.time.sleep(1_000);
    }
  },
  policy: (world, region) =>
    applyPolicy(world, region, world.pick(['all', 'all', 'two', 'default'])),
};

export async function applyPolicy(
  world: RegionsWorld,
  region: Region,
  policy: string,
): Promise<void> {
  const { objects, buckets } = region.member();
  await buckets.setPolicy(await objects.containers.open(account, 'changing'), policy);
  world.note(`${region.name}: policy apply ${policy} succeeds`);
}

export function heal(world: RegionsWorld): void {
  world.network.cuts.clear();
  world.network.loss = 0;
  for (const region of world.regions) [region.loss, region.deviceDown] = [0, undefined];
}
