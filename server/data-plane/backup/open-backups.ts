/** Opens the backups of the whole cloud, and continues a restore. */

import { type StepOutcome, startJob } from '#common';
import { passGate } from '#common/outgoing-gate';
import { onceSuccessful } from '#common/work/once-successful';
import { restoringFile } from '#membership/folder/restore-marker';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import type { BackupHandlers } from '#replicator/backup/backup-calls';
import type { backupCopies } from '#replicator/backup/backup-copies';
import type { BackupJob } from '#replicator/backup/backup-job';
import { backupRecords } from '#replicator/backup/backup-records';
import { backupCallTable } from '#replicator/backup/call-table';
import { type BackupWatch, watchBackups } from '#replicator/backup/watch-backups';
import type { ControlCalls } from '../../interfaces/plane-interfaces.ts';
import { dispatch } from '../../operator/dispatch.ts';
import type { ServerContext } from '../../process/context.ts';
import type { BackupPlane } from './load-backups.ts';
import { importStoredSettings, openStoredSettings } from './stored-settings.ts';

export interface Backups {
  readonly calls: ControlCalls;
  readonly status: BackupWatch;
  /** For one round of repairs. Undefined unless the cloud has a target. */
  findCopies(): Promise<ReturnType<typeof backupCopies> | undefined>;
  /** A backup reads the control plane through the control socket, which must be open. */
  start(opened: AsyncDisposableStack): void;
}

const pollMs = 60_000;

/** After a restore, all buckets and keys exist when this returns. */
export async function openBackups(
  plane: BackupPlane,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Backups> {
  const { clock, log, observers } = context;
  const { folder } = plane;
  const records = backupRecords(plane.objects.records, plane.masterKeys, context.random);
  const outgoing = outgoingGateOf(folder);
  const closing = new AbortController();
  opened.defer(() => closing.abort());
  let job: BackupJob | undefined;
  let waitedMs = () => 0;
  const load = onceSuccessful(async () => {
    const { loadBackups } = await import('./load-backups.ts');
    const loaded = loadBackups({ ...plane, records }, context, closing.signal);
    job = loaded.job;
    waitedMs = () => loaded.waiting.totalMs;
    return loaded;
  });
  const isRestoring = () => folder.files.existsSync(folder.path(restoringFile));
  if (isRestoring()) {
    await (await load()).restoreBuckets();
    await importStoredSettings(plane, context);
  }
  const step = async (signal: AbortSignal): Promise<StepOutcome> => {
    if (isRestoring()) return await (await load()).restoreVolumes(signal).then(() => 'busy');
    if (outgoing.isClosed()) return 'idle';
    if (job === undefined && (await records.protection.find()) === undefined) return 'idle';
    return await (await load()).job.step(signal);
  };
  const isPaused = () => {
    if (plane.isPaused()) job?.interrupt();
    // Only this machine can finish its restore, even if another machine has become the controller.
    return plane.isPaused() && !isRestoring();
  };
  let wake = () => {};
  const handlerOf =
    (name: string) =>
    async (...call: Parameters<BackupHandlers['backup-run']>) => {
      if (['backup-protect', 'backup-run'].includes(name)) passGate(outgoing, 'make backups');
      return await dispatch((await load()).calls, name, ...call).finally(wake);
    };
  return {
    status: watchBackups(records, context),
    findCopies: async () => {
      const protection = await records.protection.find();
      return protection && (await load()).copiesIn(protection.access);
    },
    calls: {
      ...openStoredSettings(plane, context, opened),
      ...Object.fromEntries(Object.keys(backupCallTable).map((name) => [name, handlerOf(name)])),
    },
    start: (started) => {
      const running = startJob(
        { name: 'backup', step, progress: () => job?.progress(), waitedMs: () => waitedMs() },
        { clock, log, observers, isPaused, restRatio: 1, idleMs: pollMs, isPoll: true },
      );
      wake = running.wake;
      started.defer(() => {
        closing.abort();
        return running.stop();
      });
    },
  };
}
