/** The places from which lost data is repaired. Their code is loaded when something is lost. */

import type { VolumeCopy } from '#block-gateway';
import { backupCopy, repairSegments } from '#block-gateway/repair';
import { passGate } from '#common/outgoing-gate';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { secretFilePath } from '#membership/folder/secret-files';
import type { CopyPlace } from '#objects';
import { replicaCopies } from '#proxy/s3/replication/replica-copies';
import { replicationTargets } from '#replicator/foreign/replication-targets';
import { regionCopies } from '#replicator/regions/buckets/region-copies';
import type { RepairSources, VolumeRepair } from '#replicator/verify/index';
import type { Gateway } from '../interfaces/gateway.ts';
import type { ServerContext } from '../process/context.ts';
import { locationOf } from './backup/cloud-volumes.ts';
import type { Backups } from './backup/open-backups.ts';
import type { Objects } from './objects.ts';
import type { DataPlaneParts } from './parts.ts';
import type { LazyRegions } from './regions/lazy-regions.ts';
import { mirrorPlaces } from './regions/volume-copies.ts';

interface Parts extends DataPlaneParts, Objects {
  readonly gateway: Gateway;
  readonly regions: LazyRegions;
  readonly backups: Backups;
}

export async function openCopySources(
  { objects, regions, backups, folder, gateway }: Parts,
  { clock, settings }: ServerContext,
): Promise<RepairSources> {
  const targets = replicationTargets(secretFilePath(folder, settings, 'replication-targets.yaml'));
  const foreignStores: typeof targets = {
    find: async (...request) => {
      passGate(outgoingGateOf(folder), 'read from replication targets');
      return await targets.find(...request);
    },
  };
  const backup = await backups.findCopies();
  const { volumes } = gateway;
  const { context } = volumes.routerParts;
  return {
    versions: [
      regionCopies(() => regions.buckets()?.site),
      replicaCopies({ objects, clock, foreignStores }),
      ...(backup ? [backup.versions] : []),
    ],
    volumes: async ({ project, id }) => {
      const repairFrom =
        (copy: VolumeCopy): VolumeRepair =>
        (probe) =>
          repairSegments({ ...context, probe }, id, copy);
      const mirrors = await mirrorPlaces(regions.link(), { volumes, volume: id });
      const saved =
        backup &&
        mapped(backup.volume(project, id), async ({ store, volume }) => {
          const { backup: prefix, passphrase } = locationOf(volume);
          const secrets = { keys: context.keys, passphrase };
          return repairFrom(await backupCopy({ store, backup: prefix }, secrets));
        });
      return [...mirrors.map((place) => mapped(place, repairFrom)), ...(saved ? [saved] : [])];
    },
  };
}

const mapped = <Copy>(
  place: CopyPlace<Copy>,
  open: (copy: Copy) => VolumeRepair | Promise<VolumeRepair>,
): CopyPlace<VolumeRepair> => ({
  name: place.name,
  async *copies() {
    for await (const copy of place.copies()) yield await open(copy);
  },
});
