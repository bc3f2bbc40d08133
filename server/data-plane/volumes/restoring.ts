/** Says why a volume is absent while the cloud comes back from a backup. */

import { Failure, isFailure } from '#common';
import { restoringFile } from '#membership/folder/restore-marker';
import type { GatewayCalls } from '../../interfaces/storage-calls.ts';
import type { DataPlaneParts } from '../parts.ts';

export type IsRestoring = () => Promise<boolean>;

export const restoringCheck =
  ({ folder }: DataPlaneParts): IsRestoring =>
  async () =>
    folder.files.existsSync(folder.path(restoringFile));

/** Without `kind` only the message changes, since workflows test for a volume before creating it. */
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
