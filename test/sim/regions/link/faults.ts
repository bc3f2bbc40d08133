/** Faults of the network, of members and of their storage. */
import type { RegionMember, SimRegion } from './sim-region.ts';

type LinkFault = (region: SimRegion, member: RegionMember, other: SimRegion) => unknown;

export const linkFaults: Readonly<Record<string, LinkFault>> = {
  'one-way-cut': ({ world, name }, _member, other) =>
    world.network.cuts.add(`${name} ${other.name}`),
  'member-cut': ({ world }, { address }, { name }) =>
    world.network.cuts.add(`${address} ${name}`).add(`${name} ${address}`),
  reconnect: ({ world }) => world.network.cuts.clear(),
  loss: ({ world }) => {
    world.network.loss = world.scene.pick([0, 0.05, 0.3]);
  },
  crash: (region, member) => {
    member.crash();
    region.disturbedAtMs = region.world.scene.clock.monotonicMs();
  },
  restart: (region) => restartCrashed(region),
  quorum: (_region, member) => {
    member.hasQuorum = !member.hasQuorum;
  },
  'lag-source': ({ world }, member) => {
    member.lagSource = world.scene.pick(['working', 'failing', 'slow'] as const);
  },
  controller: (region, { link, clock }) => {
    region.claimedAtMs = clock.monotonicMs();
    return link?.controlPlaneCalls.view();
  },
};

export function healRegion(region: SimRegion): void {
  region.world.network.cuts.clear();
  region.world.network.loss = 0;
  for (const member of region.members) {
    member.hasQuorum = true;
    member.lagSource = 'working';
  }
  restartCrashed(region);
}

export function restartCrashed(region: SimRegion): void {
  for (const [index, { clock }] of region.members.entries()) {
    if (clock.isAlive) continue;
    // A restarted holder renews its stored lease once more, which delays a takeover.
    region.disturbedAtMs = clock.monotonicMs();
    void region.start(index);
  }
}
