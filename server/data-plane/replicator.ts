/** Opens the replicator for the devices. Its cursors are stored in the data folder. */
import { volumeReferrers } from '#block-gateway';
import { clientCalls } from '#common/work/client-calls';
import { failedReads } from '#common/work/failed-reads';
import { computeReferrers } from '#core/schemas/compute/referrers';
import { measureReferrers } from '#core/schemas/metering/referrers';
import { openCursors } from '#membership/folder/cursor-files';
import type { DataFolder } from '#membership/folder/data-folder';
import type { Membership } from '#membership/membership';
import { removedDevices } from '#membership/removed-devices';
import { ContainerRows, OrphanUploads, objectReferrers, sharedBlobCheck } from '#objects';
import { type Cluster, joinReferrers } from '#quorum';
import { controlReferrers } from '#quorum/control-records';
import { createReplicator, type Replicator } from '#replicator';
import { runOneTimeSteps } from '../one-time-steps.ts';
import type { ServerContext } from '../process/context.ts';

export interface OpenReplicatorParts {
  readonly folder: DataFolder;
  readonly membership: Membership;
  /** Used to find the blobs that rows refer to. */
  readonly cluster: Cluster;
  readonly isPaused?: () => boolean;
}

export async function openReplicator(
  { folder, membership, cluster, isPaused }: OpenReplicatorParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Replicator> {
  const { settings, log, observers, metrics } = context;
  await runOneTimeSteps('replicator', { folder }, context, opened);
  const failedBefore = failedReads();
  const replicator = createReplicator({
    log,
    observers,
    memoryBudget: context.memoryBudget,
    metrics,
    ring: membership.view,
    devices: membership.devices,
    epoch: membership.map.epoch,
    clientCalls,
    failedReads: () => failedReads() - failedBefore,
    clock: context.clock,
    settings: settings.replicator,
    cursors: await openCursors(folder, 'replicator', observers),
    scratch: { disk: folder.disk, path: folder.path('replicator', 'garbage') },
    isPaused,
    healEveryMs: () => (membership.isMember ? 10_000 : 0),
    hasFragments: true,
    removedDevices: () => removedDevices(membership.map),
    referrers: joinReferrers(
      objectReferrers,
      volumeReferrers(cluster),
      computeReferrers,
      measureReferrers,
      controlReferrers,
    ),
    renew: (key, held) => cluster.renew(key, held),
    movingRows: new ContainerRows(cluster.tables),
    stillNeeded: sharedBlobCheck(cluster.tables, context.clock),
    orphanRows: new OrphanUploads(cluster.tables),
  });
  opened.defer(() => replicator.close());
  return replicator;
}
