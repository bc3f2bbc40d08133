/** The cluster client over the devices, the replicator, and the ring changes. */

import { SlowCalls } from '#common/work/slow-calls';
import { DeviceIds } from '#membership/device-ids';
import { ringChangeStore } from '#membership/folder/change-file';
import { currentRelease } from '#membership/map-release';
import { NodeSessions } from '#membership/nodes/node-sessions';
import { raiseReleaseMin } from '#membership/raise-release';
import { RingChange } from '#membership/ring/ring-change';
import { nbdCertificate } from '#membership/tls/own-certificates';
import type { CodingPolicy } from '#objects';
import type { Cluster } from '#quorum';
import type { Replicator } from '#replicator';
import type { TlsIdentity } from '#wire';
import { runOneTimeSteps } from '../one-time-steps.ts';
import type { ServerContext } from '../process/context.ts';
import { openCluster } from '../workers/object-api.ts';
import { ObjectWorkers } from '../workers/object-workers.ts';
import type { DataPlaneParts } from './parts.ts';
import { openReplicator } from './replicator.ts';

export interface Storage {
  readonly cluster: Cluster;
  readonly workers: ObjectWorkers;
  readonly replicator: Replicator;
  /** The connections of storage nodes and API nodes. */
  readonly links: NodeSessions;
  /** The server certificate of the cluster port and NBD. It is renewed in place. */
  readonly certificates: TlsIdentity;
  readonly change: RingChange;
  readonly deviceIds: DeviceIds;
  readonly policies: readonly CodingPolicy[];
  /** True while another member runs the cluster-wide background work. */
  isPaused(): boolean;
}

export async function openStorage(
  parts: DataPlaneParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Storage> {
  const { folder, membership, members } = parts;
  const { settings, log, observers } = context;
  const slowCalls = new SlowCalls(context.workers?.counters.slowCalls);
  const cluster = openCluster({ ...parts, workers: context.workers, slowCalls }, context, opened);
  const lease = () => members?.hooks()?.lease;
  const workers = new ObjectWorkers({ ...parts, lease, slowCalls }, context);
  await workers.open(opened);
  const isPaused = () => !(members?.hooks()?.runsClusterWork() ?? !membership.isMember);
  const replicator = await openReplicator(
    { folder, membership, cluster, isPaused },
    context,
    opened,
  );
  membership.followedBy([cluster, workers, replicator]);
  const change = new RingChange({
    store: ringChangeStore(folder),
    membership,
    replicator,
    log,
    observers,
    partitionsMax: settings.cloud.waveMovesMax,
  });
  const links = new NodeSessions(membership, log, observers, parts.guard);
  membership.peerReleases.push(() => links.releases());
  const endUpgrade = (signal: AbortSignal) => raiseReleaseMin(membership, currentRelease, signal);
  await runOneTimeSteps('storage', { endUpgrade }, context, opened);
  return {
    certificates: await parts.issuer.open(nbdCertificate),
    cluster,
    workers,
    replicator,
    change,
    isPaused,
    links,
    deviceIds: new DeviceIds(folder),
    policies: settings.proxy.erasurePolicies,
  };
}
