/** What `up` and `status` tell a newcomer: how much fits, what it survives, and the last backup. */
import { renderBytes } from '#common/amounts';
import { advice } from '#membership/advice/advice';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { FillStatus } from '#membership/status/machine-types';
import type { BackupRecord, LastBackup } from './backup/last-backup.ts';
import { renderSpan } from './commands/disks/job-text.ts';
import { printableLine } from './commands/printable.ts';

/** A majority of fewer replicas does not outlast the loss of one replica. */
const redundantReplicasMin = 3;
const addDisk = advice('add-disk', { there: '' });

export function capacityText({ capacity, replicas }: CloudStatus): string {
  const { usedBytes, freeBytes, rawUsedBytes, rawFreeBytes } = capacity;
  const raw = `${replicas} replica${replicas === 1 ? '' : 's'} on ${renderBytes(rawUsedBytes + rawFreeBytes)} raw`;
  return `${renderBytes(usedBytes)} used, ${renderBytes(freeBytes)} free of ${renderBytes(usedBytes + freeBytes)} (${raw})`;
}

/** A line for each class, if there are disks of both classes. */
export function classLines({ capacity }: CloudStatus): string[] {
  return (capacity.classes ?? []).map(({ name, devices, isUsed, rawUsedBytes, rawFreeBytes }) => {
    const fullAt = capacity.fill?.classes?.find((one) => one.name === name)?.fullAt;
    return [
      `${name}: ${devices.length} ${devices.length === 1 ? 'device' : 'devices'}`,
      `${renderBytes(rawUsedBytes)} used and ${renderBytes(rawFreeBytes)} free (raw)`,
      ...(fullAt ? [`full on about ${fullAt.slice(0, 10)}`] : []),
      ...(isUsed ? [] : ['not used as a class']),
    ].join(', ');
  });
}

/** The fullest disk is named only if there are several. */
export function fillText({ capacity, devices }: CloudStatus): string | undefined {
  const fill = capacity.fill;
  if (fill === undefined) return undefined;
  const there = devices.some(({ node }) => node !== fill.node) ? ` on ${fill.node}` : '';
  const which = devices.some(({ name }) => !fill.devices.includes(name))
    ? ` on the fullest disk (${fill.devices.join(', ')}${there})`
    : '';
  return `${fill.percent} %${which}; ${forecastText(fill)}`;
}

function forecastText({ fullAt, fullInSeconds, rawGrowthBytesPerDay: growth }: FillStatus): string {
  if (fullInSeconds === 0) return 'full now';
  if (growth === null) return 'a forecast needs a day of history';
  if (growth <= 0) return 'not growing';
  const when = fullAt === null ? 'in over five years' : `on about ${fullAt.slice(0, 10)}`;
  return `full ${when}, at ${renderBytes(growth)} raw a day`;
}

/** Volumes and images are one item, because only the control plane knows their names. */
export function consumersText({ capacity, space }: CloudStatus): string | undefined {
  if (capacity.fill === undefined) return undefined;
  const own = [
    ...(capacity.largestBuckets ?? []).map(({ name, bytes }) => ({
      name: `bucket ${name}`,
      bytes,
    })),
    { name: 'volumes, images and metadata', bytes: space?.otherBytes ?? 0 },
  ].sort((one, other) => other.bytes - one.bytes);
  const others = { name: 'other programs and file systems', bytes: capacity.fill.otherBytes };
  const parts = [...own, others].flatMap(({ name, bytes }) =>
    bytes === 0 ? [] : `${printableLine(name)} ${renderBytes(bytes)}`,
  );
  return parts.length === 0 ? undefined : parts.join('; ');
}

/** A failed device holds nothing that could be read, and its disk may be unknown. */
export function isOnOneDisk({ devices, capacity }: CloudStatus): boolean {
  const working = devices.filter(({ state }) => state !== 'failed');
  const holdsAll = (names: readonly string[]) => working.every(({ name }) => names.includes(name));
  return working.length === 1 || capacity.sharedDrives.some(holdsAll);
}

/** The verdict, and then its causes and remedies. */
export function survivalLines(status: CloudStatus): string[] {
  const { machines, diskLoss, replicas } = status;
  if (machines.length > 1)
    return machines.every(({ ifLost }) => ifLost.survives)
      ? ['would survive the loss of any one machine']
      : ['would not survive the loss of some of its machines. For which: pileus status'];
  if (diskLoss === undefined) return [];
  if (diskLoss.isUnknown)
    return ['unknown, because Pileus cannot see the disks behind the folders of its devices'];
  if (diskLoss.survives && diskLoss.dataFolderCopy !== undefined)
    return [
      'would survive the loss of any one disk, also that of its data folder, but not of this machine',
      ...keyExportLines(status),
    ];
  if (diskLoss.survives)
    return [
      'would survive the loss of any one data disk, but not of this machine or the disk of its data folder',
    ];
  const hasFewReplicas = replicas < redundantReplicasMin;
  if (isOnOneDisk(status)) return oneDiskLines(status);
  if (hasFewReplicas && diskLoss.keepsData === true)
    return [
      'would lose no data with any one disk, but would stop serving until that disk is replaced',
      ...moreReplicaLines(status),
      ...keyExportLines(status),
    ];
  return [
    'would not survive the loss of this machine, or of one of its disks',
    ...diskLoss.consequences.map(
      // With too few replicas, more disks would not help.
      ({ text, remedy }) =>
        `If that disk failed, ${text}${remedy && !hasFewReplicas ? `. Remedy: ${remedy}` : ''}`,
    ),
    ...moreReplicaLines(status),
  ];
}

function oneDiskLines(status: CloudStatus): string[] {
  const { replicas, replicasFollowDisks, diskLoss } = status;
  const verdict = 'would not survive the loss of its disk, which holds all data';
  const lines = [
    replicas === 1 ? `${verdict}. A bad block destroys the object that it hits` : verdict,
    replicasFollowDisks === true && replicas === 1
      ? `A second disk gets a copy of all data, and with a third any one may fail: ${addDisk}`
      : `It takes three disks to survive one: ${addDisk}`,
  ];
  if (diskLoss?.isCrowded === true)
    lines.push(
      `All ${replicas} replicas are on that disk, so 1 GiB takes ${replicas} GiB. To keep one for each disk, ${advice('set-replicas', { replicas: 'auto' })}`,
    );
  return replicasFollowDisks === true ? lines : [...lines, ...moreReplicaLines(status)];
}

function moreReplicaLines(status: CloudStatus): string[] {
  const { replicas, replicasFollowDisks, devices, capacity } = status;
  if (replicas >= redundantReplicasMin) return [];
  const shared = capacity.sharedDrives.flatMap((names) => names.slice(1));
  return replicasFollowDisks === true && devices.length - shared.length < redundantReplicasMin
    ? [`It takes three disks to keep serving without one: ${addDisk}`]
    : [
        `It takes three replicas to survive one: ${advice('set-replicas', { replicas: redundantReplicasMin })}`,
      ];
}

export const keyExportAdvice =
  "Without the master key, the loss of the data folder's disk takes all users, settings and encrypted data. Keep the key on another machine: `pileus master-key export > FILE`";

export const keyExportLines = ({ diskLoss }: CloudStatus): string[] =>
  diskLoss?.dataFolderCopy?.isKeyExported === false ? [keyExportAdvice] : [];

export function backupText(backup: LastBackup | undefined, nowMs: number): string {
  if (backup === undefined)
    return 'none recorded on this machine. To protect the cloud: pileus backup protect s3://BUCKET/PREFIX';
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
