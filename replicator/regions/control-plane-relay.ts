/** Carries the calls of identity and volume mirrors, which run in the control plane. */
import { withHome } from './directory.ts';
import type { JoinedRegions } from './joined-regions.ts';
import type { Invocation } from './link/remote-calls.ts';
import type { ComparedResource, ComparisonRequest, Lag, RegionsView } from './region-interfaces.ts';
import type { RegionStore } from './region-store.ts';

/** The link's calls to the local control plane. */
export interface ControlPlanePeer {
  answer(from: string, invocation: Invocation): Promise<unknown>;
  identityLag(): Promise<readonly Lag[]>;
  /** The first call starts the mirrors. */
  volumeLag(): Promise<readonly Lag[]>;
  compareIdentity(request: ComparisonRequest): Promise<readonly ComparedResource[]>;
  compareVolumes(request: ComparisonRequest): Promise<readonly ComparedResource[]>;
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
  regions.addComparison('identity', (request) => controlPlane.compareIdentity(request));
  regions.addComparison('volume', (request) => controlPlane.compareVolumes(request));
  return {
    view: async (fresh?: boolean): Promise<RegionsView> => {
      regions.lag.claim();
      if (fresh === true) await store.refresh();
      const { home, removed, regions: joined } = store.directory;
      return {
        self: store.self.name,
        selfId: store.self.id,
        epoch: regions.self.epoch,
        isRefilling: regions.isRefilling(),
        home: home.name,
        peers: regions.list().map(({ name, id, epoch }) => ({
          name,
          id,
          epoch,
          isReachable: regions.isReachable(name),
        })),
        removedRegions: regions.removed(),
        removed: removed
          .map(({ name }) => name)
          .filter((name) => !joined.some((region) => region.name === name)),
      };
    },
    witness: (region: string) => regions.witness(region),
    moveHome: async (region: string) => {
      await store.update(({ directory }) => ({ directory: withHome(directory, region) }));
      await regions.announce();
    },
    callPeer: (region: string, invocation: Invocation, urgent: boolean) =>
      regions.of<RelayCalls>(region, service, { urgent }).relay(invocation),
  };
}
