/** What `up` and `status` tell a newcomer: how much fits, what it survives, and the last backup. */
import { renderBytes } from '#common/amounts';
import { advice } from '#membership/advice/advice';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { BackupRecord, LastBackup } from './backup/last-backup.ts';
import { renderSpan } from './commands/disks/job-text.ts';
import { printableLine } from './commands/printable.ts';

/** An older release, which may still be running, reports only some of it. */
type Reported = Partial<CloudStatus>;

/** A majority of fewer replicas does not outlast the loss of one. */
const redundantReplicasMin = 3;

export function capacityText({ capacity, replicas }: Reported): string | undefined {
  if (capacity === undefined) return undefined;
  const { usedBytes, freeBytes, rawUsedBytes, rawFreeBytes } = capacity;
  const raw = `${replicas} replica${replicas === 1 ? '' : 's'} on ${renderBytes(rawUsedBytes + rawFreeBytes)} raw`;
  return `${renderBytes(usedBytes)} used, ${renderBytes(freeBytes)} free of ${renderBytes(usedBytes + freeBytes)} (${raw})`;
}

export const isOnOneDisk = ({ devices = [], capacity }: Reported): boolean =>
  devices.length === 1 || capacity?.sharedDrives?.[0]?.length === devices.length;

/** The verdict, and then its remedy. Empty if the cloud does not report enough. */
export function survivalLines(status: Reported): string[] {
  const { machines = [], diskLoss, replicas = redundantReplicasMin } = status;
  if (machines.length > 1)
    return machines.every(({ ifLost }) => ifLost.survives)
      ? ['the loss of any one machine']
      : ['not every failure of one machine. For which: pileus status'];
  if (diskLoss === undefined) return [];
  if (diskLoss.isUnknown)
    return ['unknown, because Pileus cannot see the disks behind the folders of its devices'];
  if (diskLoss.survives)
    return ['the loss of any one data disk, but not of this machine or its data folder'];
  const remedies = [
    ...(isOnOneDisk(status)
      ? [`It takes three disks to survive one: ${advice('add-disk', { there: '' })}`]
      : []),
    ...(replicas < redundantReplicasMin
      ? [
          `It takes three replicas to survive one: ${advice('set-replicas', { replicas: redundantReplicasMin })}`,
        ]
      : []),
  ];
  const verdict = isOnOneDisk(status)
    ? 'no disk failure, because all data is on one disk'
    : 'neither the loss of this machine nor every failure of one disk';
  return [verdict, ...remedies];
}

export function backupText(backup: LastBackup | undefined, nowMs: number): string {
  if (backup === undefined)
    return 'none recorded on this machine. To save the users and keys: pileus backup create FILE';
  if ('unreadable' in backup)
    return `unknown, because log/last-backup cannot be read (${backup.unreadable})`;
  const age = renderSpan(Math.max(0, nowMs - backup.atMs));
  const made = `last made ${age} ago, to ${printableLine(backup.place)}`;
  return backup.isGone ? `${made}, but that file is gone` : `${made} (${contentsText(backup)})`;
}

function contentsText({ flags }: BackupRecord): string {
  const lacking = [
    ...(flags.includes('no-settings') ? ['IAM users and the settings of buckets'] : []),
    ...(flags.includes('no-database') ? ['the database, which is in PostgreSQL'] : []),
  ];
  return lacking.length === 0
    ? 'users, keys and settings, but no objects or volumes'
    : `incomplete: without ${lacking.join(', and without ')}`;
}
