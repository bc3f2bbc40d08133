/** The places from which lost data is repaired. Their code is loaded when something is lost. */
import { passGate } from '#common/outgoing-gate';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { secretFilePath } from '#membership/folder/secret-files';
import type { CopySource } from '#objects';
import { replicaCopies } from '#proxy/s3/replication/replica-copies';
import { replicationTargets } from '#replicator/foreign/replication-targets';
import { regionCopies } from '#replicator/regions/buckets/region-copies';
import type { ServerContext } from '../process/context.ts';
import type { Backups } from './backup/open-backups.ts';
import type { Objects } from './objects.ts';
import type { DataPlaneParts } from './parts.ts';
import type { LazyRegions } from './regions/lazy-regions.ts';

interface Parts extends DataPlaneParts, Objects {
  readonly regions: LazyRegions;
  readonly backups: Backups;
}

export async function openCopySources(
  { objects, regions, backups, folder }: Parts,
  { clock, settings }: ServerContext,
): Promise<CopySource[]> {
  const targets = replicationTargets(secretFilePath(folder, settings, 'replication-targets.yaml'));
  const foreignStores: typeof targets = {
    find: async (...request) => {
      passGate(outgoingGateOf(folder), 'read from replication targets');
      return await targets.find(...request);
    },
  };
  const backup = await backups.findCopies();
  return [
    regionCopies(() => regions.buckets()?.site),
    replicaCopies({ objects, clock, foreignStores }),
    ...(backup ? [backup.versions] : []),
  ];
}
