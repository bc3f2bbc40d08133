/** The backups of a cloud in words. */
import { formatExactDuration, renderBytes } from '#common/amounts';
import type { BackupStatus } from '#replicator/backup/backup-status';
import type { BackupActivity } from '#replicator/backup/call-table';
import { defaultScrubMs } from '#replicator/backup/default-plan';
import type { BackupSummary, Plan, Proof } from '#replicator/backup/schemas';
import { renderSpan } from '../disks/job-text.ts';
import { printableLine } from '../printable.ts';
import { renderFields } from '../table.ts';

export const timeText = (atUs: number): string =>
  new Date(atUs / 1000).toISOString().replace(/\.\d+Z/, 'Z');

const ageText = (atUs: number, nowMs: number) =>
  `${renderSpan(Math.max(0, nowMs - atUs / 1000))} ago`;

const startText = ({ startMs }: Plan): string =>
  startMs === undefined ? '' : ` from ${timeText(startMs * 1000).slice(11, 16)} UTC`;

const counted = (count: number, noun: string) => `${count} ${noun}${count === 1 ? '' : 's'}`;

export const summaryText = (backup: BackupSummary): string =>
  `${backup.id} of ${timeText(backup.startedUs)}: ${counted(backup.buckets, 'bucket')} with ${counted(backup.objects, 'object version')} (${renderBytes(backup.objectBytes)}), and ${counted(backup.volumes, 'volume')}`;

export const proofText = (proof: Proof): string =>
  `read ${proof.isFull ? 'all' : 'a sample'} of backup ${proof.id}: ${renderBytes(proof.readBytes)} of ${counted(proof.objects, 'object')} and ${counted(proof.volumes, 'volume')}. ${proof.damage.count === 0 ? 'No damage was found' : `Damage was found in ${counted(proof.damage.count, 'item')}`}`;

/** How much of the target has been read, and since when. */
function scrubText({ scrub }: NonNullable<BackupStatus['protection']>, nowMs: number): string {
  const { share = 0, sinceUs = 0, wholeSinceUs = 0, bytes = 0 } = scrub ?? {};
  const within = (atUs: number) => `in the last ${renderSpan(Math.max(0, nowMs - atUs / 1000))}`;
  const size = renderBytes(bytes);
  const parts = [
    ...(share > 0 ? [`${Math.floor(share * 100)}% of ${size} read ${within(sinceUs)}`] : []),
    ...(wholeSinceUs > 0 ? [`all${share > 0 ? '' : ` ${size} read`} ${within(wholeSinceUs)}`] : []),
  ];
  return parts.join(', and ') || 'nothing read yet';
}

/** For `up` and `status`. Undefined if the cloud is neither protected nor restored. */
export function protectionText(status: BackupStatus | undefined, nowMs: number) {
  const { protection, restore, problems = [] } = status ?? {};
  if (protection === undefined)
    return (
      restore &&
      `off since the restore of backup ${restore.id}. For its progress: pileus backup status`
    );
  const { newest, place } = protection;
  const made = newest ? `newest began ${ageText(newest.startedUs, nowMs)}` : 'none has finished';
  const warning = problems.length > 0 ? '. It has problems: pileus backup status' : '';
  return `to ${printableLine(place)}; ${made}; scrub: ${scrubText(protection, nowMs)}${warning}`;
}

export function runningText({ running }: BackupActivity): string | undefined {
  if (running === undefined) return undefined;
  const { task, objects, sentBytes } = running;
  if (task === 'backup')
    return `backing up: ${counted(objects, 'object')} done, ${renderBytes(sentBytes)} sent`;
  return task === 'verify' ? 'scrubbing the target' : 'pruning old backups';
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
      `every ${formatExactDuration(plan.everyMs)}${startText(plan)}, kept for ${formatExactDuration(plan.keepMs)}, all read within ${formatExactDuration(plan.scrubMs ?? defaultScrubMs)}`,
    bandwidth: plan?.bytesPerSecond ? `at most ${renderBytes(plan.bytesPerSecond)}/s` : undefined,
    newest: newest && `${summaryText(newest)}; ${renderBytes(newest.sentBytes)} sent`,
    verified: proof && `${ageText(proof.atUs, nowMs)}, up to backup ${proof.id}`,
    scrub: protection && scrubText(protection, nowMs),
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
