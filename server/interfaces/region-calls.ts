/**
 * The region link is in the data plane, and identity and volumes are in the control plane. The
 * calls `to-control-plane` and `to-regions` carry the services declared here between them.
 */
import type { IdentityReplication, RegionView } from '#cloud/identity';
import { type Invocation, remoteCalls } from '#replicator/regions/link/remote-calls';
import type { Lag } from '#replicator/regions/region-interfaces';
import type { ControlPlane } from './plane-interfaces.ts';

/** The control plane's service `identity`. */
export type IdentityControl = IdentityReplication['control'];

/** The data plane's service `link`. */
export interface LinkCalls {
  /** `fresh` reads the directory from the ring; otherwise it may be a second old. */
  view(fresh?: boolean): Promise<RegionView>;
  moveHome(region: string): Promise<void>;
  /** Calls a service of another region's control plane. */
  callPeer(region: string, invocation: Invocation, isUrgent: boolean): Promise<unknown>;
}

/** The control plane's service `peer`, which answers `callPeer`. */
export interface PeerCalls {
  answer(from: string, invocation: Invocation): Promise<unknown>;
  identityLag(): Promise<readonly Lag[]>;
  /** The first call starts the mirrors. */
  volumeLag(): Promise<readonly Lag[]>;
}

export const controlService = <Calls extends object>(
  control: ControlPlane,
  service: string,
): Calls =>
  remoteCalls(service, (invocation) =>
    control.call('to-control-plane', { ...invocation }, () => {}),
  );
