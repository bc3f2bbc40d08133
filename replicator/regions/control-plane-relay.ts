/** Carries the calls of identity and volume mirrors, which run in the control plane. */
import { withHome } from './directory.ts';
import type { JoinedRegions } from './joined-regions.ts';
import type { Invocation } from './link/remote-calls.ts';
import type { Lag } from './region-interfaces.ts';
import type { RegionStore } from './region-store.ts';

/** The link's calls to the local control plane. */
export interface ControlPlanePeer {
  answer(from: string, invocation: Invocation): Promise<unknown>;
  identityLag(): Promise<readonly Lag[]>;
  volumeLag(): Promise<readonly Lag[]>;
}

interface RelayCalls {
  relay(invocation: Invocation): Promise<unknown>;
}

const service = 'control-plane';

/** Returns the control plane's calls to the link. */
export function connectControlPlane(
  store: RegionStore,
  regions: JoinedRegions,
  controlPlane: ControlPlanePeer,
) {
  regions.offer<RelayCalls>(service, (from) => ({
    relay: (invocation) => controlPlane.answer(from.name, invocation),
  }));
  regions.addLag(controlPlane.identityLag);
  regions.addLag(controlPlane.volumeLag);
  return {
    view: async (fresh?: boolean) => {
      regions.lag.claim();
      if (fresh === true) await store.refresh();
      const { home, removed, regions: joined } = store.directory;
      return {
        self: store.self.name,
        home: home.name,
        peers: store.peers.map(({ name }) => ({ name, isReachable: regions.isReachable(name) })),
        removed: removed
          .map(({ name }) => name)
          .filter((name) => !joined.some((region) => region.name === name)),
      };
    },
    moveHome: async (region: string) => {
      await store.update(({ directory }) => ({ directory: withHome(directory, region) }));
      await regions.announce();
    },
    callPeer: (region: string, invocation: Invocation, urgent: boolean) =>
      regions.of<RelayCalls>(region, service, { urgent }).relay(invocation),
  };
}
