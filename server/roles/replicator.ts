/** Keeps copies whole, beside the devices: its cursors are stored in the data folder. */
import * as fs from 'node:fs';
import { volumeReferrers } from '#block-gateway';
import { measureReferrers } from '#cloud/metering/referrers';
import { type Cluster, joinReferrers } from '#cluster';
import { replaceWhole, systemClock, systemDisk, type Undo } from '#common';
import { clientCalls } from '#common/work/client-calls';
import { computeReferrers } from '#compute-hooks/referrers';
import type { DataFolder } from '#membership/data-folder';
import type { Membership } from '#membership/membership';
import { lentBlobs, OrphanUploads, objectReferrers } from '#objects';
import { type CursorStore, createReplicator, type Replicator } from '#replicator';
import { controlReferrers } from '../recovery/control-records.ts';
import type { RoleContext } from './context.ts';

export interface ReplicatorPlace {
  readonly folder: DataFolder;
  readonly membership: Membership;
  /** Its rows' tables are asked which blobs they refer to. */
  readonly cluster: Cluster;
  readonly isPaused?: () => boolean;
}

export async function openReplicator(
  { folder, membership, cluster, isPaused }: ReplicatorPlace,
  context: RoleContext,
  opened: Undo,
): Promise<Replicator> {
  const { settings, log, metrics } = context;
  await systemDisk.makeDirectory(folder.path('replicator'));
  const replicator = createReplicator({
    log,
    metrics,
    ring: membership.view,
    devices: membership.devices,
    epoch: membership.map.epoch,
    clientCalls,
    clock: systemClock,
    settings: settings.replicator,
    cursors: cursorsIn(folder),
    scratch: { disk: systemDisk, path: folder.path('replicator', 'garbage') },
    isPaused,
    healEveryMs: () => (membership.isMember ? 10_000 : 0),
    hasFragments: true,
    referrers: joinReferrers(
      objectReferrers,
      volumeReferrers(cluster),
      computeReferrers,
      measureReferrers,
      controlReferrers,
    ),
    renew: (key, held) => cluster.renew(key, held),
    stillNeeded: lentBlobs(cluster.tables, systemClock),
    orphanRows: new OrphanUploads(cluster.tables),
  });
  opened.add(() => replicator.close());
  return replicator;
}

/** A small file for each. One that cannot be read only means that its duty begins again. */
function cursorsIn(folder: DataFolder): CursorStore {
  const pathOf = (name: string) => folder.path('replicator', name);
  return {
    load: async (name) =>
      fs.existsSync(pathOf(name)) ? fs.readFileSync(pathOf(name), 'utf8') : undefined,
    save: async (name, cursor) => {
      if (cursor === undefined) await systemDisk.remove(pathOf(name));
      else await replaceWhole(systemDisk, pathOf(name), Buffer.from(String(cursor)));
    },
  };
}
