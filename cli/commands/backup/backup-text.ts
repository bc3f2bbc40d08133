/** The backups of a cloud in words. */
import { formatExactDuration, renderBytes } from '#common/amounts';
import type { BackupStatus } from '#replicator/backup/backup-status';
import type { BackupActivity } from '#replicator/backup/call-table';
import type { BackupSummary, Proof } from '#replicator/backup/schemas';
import { renderSpan } from '../disks/job-text.ts';
import { printableLine } from '../printable.ts';
import { renderFields } from '../table.ts';

export const timeText = (atUs: number): string =>
  new Date(atUs / 1000).toISOString().replace(/\.\d+Z/, 'Z');

const ageText = (atUs: number, nowMs: number) =>
  `${renderSpan(Math.max(0, nowMs - atUs / 1000))} ago`;

const counted = (count: number, noun: string) => `${count} ${noun}${count === 1 ? '' : 's'}`;

export const summaryText = (backup: BackupSummary): string =>
  `${backup.id} of ${timeText(backup.startedUs)}: ${counted(backup.buckets, 'bucket')} with ${counted(backup.objects, 'object version')} (${renderBytes(backup.objectBytes)}), and ${counted(backup.volumes, 'volume')}`;

export const proofText = (proof: Proof): string =>
  `read ${proof.isFull ? 'all' : 'a sample'} of backup ${proof.id}: ${renderBytes(proof.readBytes)} of ${counted(proof.objects, 'object')} and ${counted(proof.volumes, 'volume')}. ${counted(proof.compared, 'object')} could be compared with the cloud. ${proof.damage.count === 0 ? 'No damage was found' : `Damage was found in ${counted(proof.damage.count, 'item')}`}`;

/** For `up` and `status`. Undefined if the cloud is neither protected nor restored. */
export function protectionText(status: BackupStatus | undefined, nowMs: number) {
  const { protection, restore, problems = [] } = status ?? {};
  if (protection === undefined)
    return (
      restore &&
      `off since the restore of backup ${restore.id}. For its progress: pileus backup status`
    );
  const { newest, provenUs, place } = protection;
  const made = newest ? `newest began ${ageText(newest.startedUs, nowMs)}` : 'none has finished';
  const proven = provenUs ? `last proven ${ageText(provenUs, nowMs)}` : 'none is proven';
  const warning = problems.length > 0 ? '. It has problems: pileus backup status' : '';
  return `to ${printableLine(place)}; ${made}, ${proven}${warning}`;
}

export function runningText({ running }: BackupActivity): string | undefined {
  if (running === undefined) return undefined;
  const { task, objects, sentBytes } = running;
  if (task === 'backup')
    return `backing up: ${counted(objects, 'object')} done, ${renderBytes(sentBytes)} sent`;
  return task === 'verify' ? 'verifying a sample' : 'pruning old backups';
}

export function renderBackupStatus(status: BackupActivity, nowMs: number): string {
  const { protection, restore, restoringBuckets, problems, notes } = status;
  const { plan, newest, proof } = protection ?? {};
  const volumesLeft = restore?.volumesLeft ?? 0;
  const fields = renderFields({
    target: protection
      ? `${protection.place} at ${protection.endpoint}`
      : 'none. To protect the cloud: pileus backup protect s3://BUCKET/PREFIX',
    schedule:
      plan &&
      `every ${formatExactDuration(plan.everyMs)}, kept for ${formatExactDuration(plan.keepMs)}`,
    newest: newest && `${summaryText(newest)}; ${renderBytes(newest.sentBytes)} sent`,
    verified: proof && `${ageText(proof.atUs, nowMs)}, ${proofText(proof)}`,
    running: runningText(status),
    restore:
      restoringBuckets + volumesLeft > 0
        ? `${counted(restoringBuckets, 'bucket')} and ${counted(volumesLeft, 'volume')} to go. For each bucket: pileus bucket import status`
        : restore && `of backup ${restore.id} has ended`,
  });
  const lines = [
    ...problems.map((one) => `problem: ${one}`),
    ...notes.map((one) => `note: ${one}`),
  ];
  return [fields, ...lines.map(printableLine)].join('\n');
}
