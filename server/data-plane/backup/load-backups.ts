/** Connects the backups of the whole cloud to its parts. This file is loaded at their first use. */

import { Value } from 'typebox/value';
import { volumeIndexTable } from '#block-gateway';
import { Failure, tryParseJson } from '#common';
import { type DataFolder, syncFolder } from '#membership/folder/data-folder';
import { restoringFile } from '#membership/folder/restore-marker';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { containerTable } from '#objects';
import { accountOf } from '#proxy/authenticator';
import { backupCalls } from '#replicator/backup/backup-calls';
import { backupCopies } from '#replicator/backup/backup-copies';
import { BackupJob } from '#replicator/backup/backup-job';
import type { BackupRecords } from '#replicator/backup/backup-records';
import type { CloudParts } from '#replicator/backup/cloud-parts';
import { limitBandwidth } from '#replicator/backup/limit-bandwidth';
import { restoreBuckets, restoreVolumes } from '#replicator/backup/restoring/restore-cloud';
import { type Access, RestoreOrder } from '#replicator/backup/schemas';
import { WaitingTime } from '#replicator/backup/waiting-time';
import type { Verifier } from '#replicator/verify/index';
import { targetOpener } from '../../interfaces/backup-target.ts';
import type { Gateway } from '../../interfaces/gateway.ts';
import { holdContainer } from '../../interfaces/storage-calls.ts';
import { exportSettings, packFolder, snapshotIn } from '../../operator/control-archive.ts';
import { withScratch } from '../../operator/scratch.ts';
import type { ServerContext } from '../../process/context.ts';
import type { Objects } from '../objects.ts';
import type { DataPlaneParts } from '../parts.ts';
import type { Storage } from '../storage.ts';
import { cloudVolumes } from './cloud-volumes.ts';

export interface BackupPlane extends DataPlaneParts, Storage, Objects {
  readonly gateway: Gateway;
  readonly verifier: Verifier;
}

export function loadBackups(
  plane: BackupPlane & { readonly records: BackupRecords },
  context: ServerContext,
  closing: AbortSignal,
) {
  const { folder, objects, records, projectIds } = plane;
  const waiting = new WaitingTime(context.clock);
  const parts: CloudParts = {
    objects,
    records,
    projectIds,
    accountOf,
    volumes: cloudVolumes(plane, context),
    openStore: waiting.measuring(
      limitBandwidth(targetOpener(context, outgoingGateOf(folder)), context.clock),
    ),
    pinBucket: holdContainer,
    imports: () => plane.imports.load(),
    owners: () => findOwners(plane),
    withControlArchive: archiverOf(folder),
  };
  const job = new BackupJob(parts);
  return {
    job,
    waiting,
    calls: backupCalls(parts, job, closing),
    copiesIn: (access: Access) => backupCopies(parts, access),
    restoreBuckets: () => restoreBuckets(parts, readOrder(folder)),
    restoreVolumes: async (signal: AbortSignal) => {
      await restoreVolumes(parts, readOrder(folder), signal);
      folder.files.rmSync(folder.path(restoringFile));
      syncFolder(folder.files, folder.path('state'));
    },
  };
}

async function findOwners({ verifier, projectIds }: BackupPlane) {
  const projects = [...(await projectIds())];
  const accounts = projects.map(accountOf);
  const tables = [containerTable, volumeIndexTable];
  for await (const key of verifier.partitionKeys(({ table }) => tables.includes(table)))
    (key.table === containerTable ? accounts : projects).push(key.partition);
  return { accounts, projects: [...new Set(projects)] };
}

const archiverOf =
  (folder: DataFolder): CloudParts['withControlArchive'] =>
  (write, omit) =>
    withScratch(folder, async (scratch) => {
      const obstacle = await exportSettings(folder, scratch);
      if (obstacle !== undefined)
        throw new Failure('busy', 'settings-unreadable', `IAM cannot be read. ${obstacle}`);
      const written = await write(packFolder(folder, scratch));
      if (!folder.files.existsSync(snapshotIn(scratch)))
        omit('the database, which is in your PostgreSQL. Back it up with pg_dump');
      return written;
    });

function readOrder(folder: DataFolder): RestoreOrder {
  const path = folder.path(restoringFile);
  const order = tryParseJson(folder.files.readFileSync(path, 'utf8'));
  if (Value.Check(RestoreOrder, order)) return order;
  const message = `${path} is damaged, or of a newer release. Restore again, into a new folder`;
  throw new Failure('corrupt', 'data-damaged', message);
}
