/** What the data plane and the member's code know of each other. A cloud of one machine loads none of the latter. */

import type { HistoryRecorder } from '#cloud/dashboard/history/history-recorder';
import type { ObjectIdentity } from '#cloud/identity/follower';
import type { Cluster } from '#cluster';
import type { DeviceIds } from '#membership/device-ids';
import type { Links } from '#membership/nodes/links';
import type { RingChange } from '#membership/ring/ring-change';
import type { ListenersTls } from '#membership/tls/public-tls';
import type { ObjectService } from '#objects';
import type { Replicator } from '#replicator';
import type { Gateway } from '../interfaces/gateway.ts';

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
