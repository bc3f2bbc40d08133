/** Answers the operator's calls. */
import type { HandlersOf } from '#wire/operator/call-table';
import type { BackupJob } from './backup-job.ts';
import { readBackupStatus } from './backup-status.ts';
import type { BackupActivity, backupCallTable } from './call-table.ts';
import { changePassphrase } from './change-passphrase.ts';
import { type CloudParts, openRepository } from './cloud-parts.ts';
import { findScrub } from './marks.ts';
import { notProtected, protect, releaseVolumes } from './protect.ts';
import { listBackupStates } from './repository/damage-file.ts';
import { type BackupChoice, getManifest } from './repository/manifests.ts';
import { listContents, listObjects } from './restoring/list-contents.ts';
import { restoreNamedBucket, restoreNamedVolume } from './restoring/restore-by-name.ts';
import { readRestoreStatus } from './restoring/restore-status.ts';
import { type Access, newProof } from './schemas.ts';
import { verifyBackup } from './verify-backup.ts';

export type BackupHandlers = HandlersOf<typeof backupCallTable>;

export function backupCalls(
  parts: CloudParts,
  job: BackupJob,
  signal: AbortSignal,
): BackupHandlers {
  const { records } = parts;
  const status = () => activityOf(parts, job);
  const open = async (given?: Access) => {
    const access = given ?? (await records.protection.find())?.access;
    if (access === undefined) throw notProtected();
    return { access, signal, repository: openRepository(parts, access, signal) };
  };
  const choose = async (choice: BackupChoice & { readonly repository?: Access }) => {
    const opened = await open(choice.repository);
    return { ...opened, manifest: await getManifest(opened.repository, choice) };
  };
  return {
    'backup-status': status,
    'backup-protect': async (request) => {
      await protect(parts, request);
      job.interrupt();
      return await status();
    },
    'backup-unprotect': async () => {
      const { access, plan, writer = '', lossUs = 0 } = (await records.protection.find()) ?? {};
      if (access && plan)
        await records.former.update(() => ({ id: access.id, plan, writer, lossUs }));
      await records.protection.update(() => undefined);
      job.interrupt();
      await releaseVolumes(parts);
      return {};
    },
    'backup-passphrase': async ({ passphrase }) => ({
      place: await changePassphrase(parts, job, passphrase),
    }),
    'backup-run': async () => {
      await records.protection.update((present) => {
        if (present === undefined) throw notProtected();
        return { ...present, requests: present.requests + 1, errors: [] };
      });
      return await status();
    },
    'backup-list': async () => {
      const { access, repository } = await open();
      const { damaged } = await findScrub(parts, access);
      return await listBackupStates(
        repository,
        damaged.map(({ id }) => id),
      );
    },
    'backup-verify': ({ isFull = false, ...choice }, report) =>
      job.whileReading(async () => {
        const own = choice.repository ? undefined : await records.protection.find();
        const opened = await open(choice.repository ?? own?.access);
        // If the newest backup has vanished, that is damage, and no older backup takes its place.
        const newest = (choice.id ?? choice.atMs) === undefined ? own?.newest : undefined;
        const { id } = newest ?? (await getManifest(opened.repository, choice)).summary;
        const proof = { ...newProof(id, parts.objects.internals.context.clock.latestUs()), isFull };
        for await (const _ of verifyBackup({ ...parts, ...opened, proof }))
          report({ what: 'read', done: proof.readBytes, total: 0, unit: 'bytes' });
        return proof;
      }),
    'backup-content-list': async (choice) => listContents((await open()).repository, choice),
    'backup-object-list': async (request) => listObjects((await open()).repository, request),
    'backup-restore-bucket': (request) =>
      job.whileReading(async () => {
        const chosen = await choose(request);
        const restored = await restoreNamedBucket(parts, { ...request, ...chosen });
        return { ...restored, from: chosen.manifest.summary };
      }),
    'backup-restore-volume': (request, report) =>
      job.whileReading(async () => {
        const chosen = await choose(request);
        const onChange = async (outage?: Error) => {
          const what = outage ? `waiting for the target (${outage.message})` : 'restoring';
          report({ what, done: 0, total: 0, unit: 'steps' });
        };
        const restored = await restoreNamedVolume(parts, { ...request, ...chosen, onChange });
        return { ...restored, from: chosen.manifest.summary };
      }),
  };
}

async function activityOf(parts: CloudParts, job: BackupJob): Promise<BackupActivity> {
  const status = await readBackupStatus(parts.records, parts.objects.internals.context.clock);
  const restores = await readRestoreStatus(parts, status.restore);
  const problems = [...status.problems, ...restores.problems];
  return { ...status, ...restores, problems, running: job.activity };
}
