/** What the data plane and the member's code know of each other. A cloud of one machine loads none of the latter. */

import type { SecureContext, TLSSocket } from 'node:tls';
import type { HistoryRecorder } from '#cloud/dashboard/history/history-recorder';
import type { ObjectIdentity } from '#cloud/identity/follower';
import type { Cluster } from '#cluster';
import type { DeviceIds } from '#membership/device-ids';
import type { Links } from '#membership/nodes/links';
import type { RingChange } from '#membership/ring/ring-change';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { ListenersTls } from '#membership/tls/public-tls';
import type { ObjectService } from '#objects';
import type { Replicator } from '#replicator';
import type { Gateway } from '../roles/gateway.ts';

export interface DataPlaneInternals {
  readonly cluster: Cluster;
  readonly objects: ObjectService;
  readonly identity: ObjectIdentity;
  readonly gateway: Gateway;
  readonly recorder: HistoryRecorder;
  readonly replicator: Replicator;
  readonly links: Links;
  readonly change: RingChange;
  readonly deviceIds: DeviceIds;
  readonly tls: ListenersTls | undefined;
}

/** The lease under which a member may answer from its copy of identity. */
export interface IdentityLease {
  /** `forMs`: and will be for so long without another heartbeat. */
  isCurrent(forMs?: number): boolean;
  confirm(): Promise<void>;
}

export interface MemberHooks {
  readonly lease: IdentityLease;
  status(): Promise<CloudStatus>;
  isServing(): boolean;
  runsClusterWork(): boolean;
  sharedAddress(): string | undefined;
  shareFiles(): Promise<void>;
  secureContext(): SecureContext;
  take(socket: TLSSocket): void;
}

/** Given to the data plane of `pileus up`. */
export interface MemberSlot {
  /** Undefined on a cloud of one machine, and until a member has opened. */
  hooks(): MemberHooks | undefined;
  /** A machine asks to join. */
  admit(socket: TLSSocket): Promise<void>;
}
