/**
 * The region link is in the data plane, and identity and volumes are in the control plane. The
 * calls `to-control-plane` and `to-regions` carry the services declared here between them.
 */
import type { IdentityReplication } from '#core/identity';
import type { ControlPlanePeer } from '#replicator/regions/control-plane-relay';
import { type Invocation, remoteCalls } from '#replicator/regions/link/remote-calls';
import type { Protection } from '#replicator/regions/protection/protection-interfaces';
import type { RegionsView } from '#replicator/regions/region-interfaces';
import type { ControlPlane } from './plane-interfaces.ts';

/** The control plane's service `identity`. */
export type IdentityControl = IdentityReplication['control'];

/** The data plane's service `link`. */
export interface LinkCalls {
  /** `fresh` reads the directory from the ring; otherwise it may be a second old. */
  view(fresh?: boolean): Promise<RegionsView>;
  /** See `Regions.witness`. */
  witness(region: string): Promise<void>;
  moveHome(region: string): Promise<void>;
  /** Calls a service of another region's control plane. */
  callPeer(region: string, invocation: Invocation, isUrgent: boolean): Promise<unknown>;
}

/** The control plane's service `peer`, which answers `callPeer`. */
export interface PeerCalls extends ControlPlanePeer {
  underReplicatedVolumes: Protection['list'];
  protectVolumes: Protection['restore'];
}

/** The control plane's service `projects`. */
export interface ProjectCalls {
  listIds(): Promise<readonly string[]>;
}

export const controlService = <Calls extends object>(
  control: ControlPlane,
  service: string,
): Calls =>
  remoteCalls(service, (invocation) =>
    control.call('to-control-plane', { ...invocation }, () => {}),
  );
