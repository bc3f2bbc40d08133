/** Says why a volume is absent while the cloud comes back from a backup. */

import { Failure, isFailure, type Random } from '#common';
import { restoringFile } from '#membership/folder/restore-marker';
import { backupRecords } from '#replicator/backup/backup-records';
import type { GatewayCalls } from '../../interfaces/storage-calls.ts';
import type { Objects } from '../objects.ts';
import type { DataPlaneParts } from '../parts.ts';

export type IsRestoring = () => Promise<boolean>;

/** Only the restored machine has the file. Members that have joined it read the record. */
export function restoringCheck(
  { folder, objects, masterKeys }: DataPlaneParts & Objects,
  random: Random,
): IsRestoring {
  const { restore } = backupRecords(objects.records, masterKeys, random);
  return async () =>
    folder.files.existsSync(folder.path(restoringFile)) ||
    ((await restore.find())?.volumesLeft ?? 0) > 0;
}

/** Without `kind` only the message changes: workflows test for a volume before creating it. */
export const explainAbsence =
  (isRestoring: IsRestoring, kind?: 'conflict') =>
  async (error: unknown): Promise<never> => {
    if (!isFailure(error) || !['volume-missing', 'volume-not-ready'].includes(error.code))
      throw error;
    if (!(await isRestoring())) throw error;
    const message =
      'The volume is not available, and volumes are still being restored from the backup. Try again later; pileus backup status shows the progress';
    throw new Failure(kind ?? error.kind, error.code, message, { facts: error.facts });
  };

export function explainingAbsence(calls: GatewayCalls, isRestoring: IsRestoring): GatewayCalls {
  const { volumes } = calls;
  const explain = explainAbsence(isRestoring);
  return {
    ...calls,
    volumes: {
      ...volumes,
      get: (...call) => volumes.get(...call).catch(explain),
      usage: (...call) => volumes.usage(...call).catch(explain),
      create: (...call) => volumes.create(...call).catch(explain),
      attach: (...call) => volumes.attach(...call).catch(explain),
      change: (...call) => volumes.change(...call).catch(explain),
      snapshot: (...call) => volumes.snapshot(...call).catch(explain),
      listSnapshots: (...call) => volumes.listSnapshots(...call).catch(explain),
    },
  };
}
