/** How full the disks are, when the first will be full, and the warning about it. Pure. */
import { printable, renderBytes, sumOf } from '#common';
import type { CloudStatus, RingDeviceStatus } from './cloud-status.ts';
import { addDiskRemedy } from './device-problems.ts';
import type { FillStatus } from './machine-types.ts';

type Cloud = Pick<CloudStatus, 'devices' | 'capacity' | 'replicas'> & {
  readonly machines: readonly Pick<CloudStatus['machines'][number], 'name' | 'kind'>[];
  readonly ring: Pick<CloudStatus['ring'], 'state'>;
};

export interface FillOptions {
  readonly nowMs: number;
  readonly reserveBytes: number;
  /** The growth of `capacity.usedBytes`. Undefined until the history is long enough. */
  readonly growthBytesPerSecond: number | undefined;
}

interface FileSystem {
  readonly devices: readonly RingDeviceStatus[];
  readonly node: string;
  readonly takesData: boolean;
  readonly percent: number;
  readonly freeBytes: number;
  readonly otherBytes: number;
  readonly isCrowded: boolean;
}

const dayS = 86_400;
const warningPercent = 80;
/** Time to buy and install a disk. */
const warningS = 30 * dayS;
const horizonS = 5 * 365 * dayS;
/** With less of a file system left, other programs can stop uploads at any time. */
const crowdedFreeShare = 0.05;

/** Undefined while no device that takes data responds. */
export function fillOf(cloud: Cloud, options: FillOptions): FillStatus | undefined {
  const all = fileSystemsOf(cloud, options.reserveBytes);
  const used = all.filter(({ takesData }) => takesData).sort((a, b) => b.percent - a.percent);
  const [fullest] = used;
  if (fullest === undefined) return undefined;
  const forecast = forecastOf(cloud, options);
  const { fullInSeconds = null } = forecast ?? {};
  const fullAt =
    fullInSeconds === null ? null : new Date(options.nowMs + fullInSeconds * 1000).toISOString();
  const isSoon = fullInSeconds !== null && fullInSeconds < warningS;
  const first = used.find(({ devices }) => devices.some(({ name }) => name === forecast?.device));
  const warning =
    nearlyFullWarning(cloud, used) ??
    crowdedWarning(cloud, used) ??
    (isSoon ? forecastWarning(cloud, first ?? fullest, fullInSeconds) : undefined);
  const { growthBytesPerSecond: growth } = options;
  return {
    percent: fullest.percent,
    devices: fullest.devices.map(({ name }) => name),
    node: fullest.node,
    otherBytes: sumOf(all.map(({ otherBytes }) => otherBytes)),
    rawGrowthBytesPerDay: growth === undefined ? null : Math.round(growth * cloud.replicas * dayS),
    fullInSeconds,
    fullAt,
    ...classForecasts(cloud, options),
    warning: warning === undefined ? null : printable(warning),
  };
}

/** The history has only the growth of all disks together. */
function classForecasts({ capacity, replicas }: Cloud, options: FillOptions) {
  const used = capacity.classes?.filter(({ isUsed }) => isUsed) ?? [];
  const { nowMs, growthBytesPerSecond: growth = 0 } = options;
  const classes = used.map(({ name, rawUsedBytes, rawFreeBytes }) => {
    const seconds = rawFreeBytes / ((growth * replicas * rawUsedBytes) / capacity.rawUsedBytes);
    if (!(growth > 0 && seconds <= horizonS)) return { name, fullInSeconds: null, fullAt: null };
    const fullInSeconds = Math.ceil(seconds);
    return { name, fullInSeconds, fullAt: new Date(nowMs + fullInSeconds * 1000).toISOString() };
  });
  return classes.length > 0 && { classes };
}

function fileSystemsOf({ devices, capacity }: Cloud, reserveBytes: number): FileSystem[] {
  const groups = Map.groupBy(
    devices.filter(({ state }) => state !== 'failed'),
    ({ name }) => capacity.sharedFileSystems.find((names) => names.includes(name)) ?? name,
  );
  return [...groups.values()].map((group) => {
    const ownBytes = sumOf(group.map((one) => one.usedBytes + (one.overheadBytes ?? 0)));
    // A device that has reached a quota is full, whatever its file system reports.
    const freeBytes = Math.min(...group.map((one) => (one.state === 'full' ? 0 : one.freeBytes)));
    const sizeBytes = Math.max(...group.map(({ totalBytes = 0 }) => totalBytes)) - reserveBytes;
    return {
      devices: group,
      node: group[0]?.node ?? '',
      takesData: group.some(({ weight }) => weight > 0),
      percent: freeBytes === 0 ? 100 : Math.floor((100 * ownBytes) / (ownBytes + freeBytes)),
      freeBytes,
      otherBytes: Math.max(0, sizeBytes - ownBytes - freeBytes),
      isCrowded: freeBytes < sizeBytes * crowdedFreeShare,
    };
  });
}

/** The policies are compared in raw bytes, because growth is measured on the disks. */
function forecastOf({ capacity, replicas }: Cloud, { growthBytesPerSecond = 0 }: FillOptions) {
  const limits = (capacity.policies ?? []).flatMap(({ code, freeBytes, limitedBy: [device] }) => {
    const [k = 1, m = 0] = code === null ? [1, replicas - 1] : code.split('+').map(Number);
    return device === undefined ? [] : { device, rawBytes: (freeBytes * (k + m)) / k };
  });
  const [first] = limits.sort((one, other) => one.rawBytes - other.rawBytes);
  if (first === undefined) return undefined;
  if (first.rawBytes === 0) return { device: first.device, fullInSeconds: 0 };
  const fullInSeconds = Math.ceil(first.rawBytes / (growthBytesPerSecond * replicas));
  return growthBytesPerSecond > 0 && fullInSeconds <= horizonS
    ? { device: first.device, fullInSeconds }
    : undefined;
}

function nearlyFullWarning(cloud: Cloud, fullestFirst: readonly FileSystem[]): string | undefined {
  const [disk, ...others] = fullestFirst.filter(({ percent }) => percent >= warningPercent);
  if (disk === undefined) return undefined;
  const more =
    others.length === 0
      ? ''
      : `, and ${others.length} more ${others.length === 1 ? 'is' : 'are'} at least ${warningPercent} % full`;
  const state = `is ${disk.percent} % full, with ${renderBytes(disk.freeBytes)} left${more}`;
  const other = cloud.capacity.classes?.find(({ name }) => name !== disk.devices[0]?.class);
  const hasRoom = ({ devices, percent }: FileSystem) =>
    devices[0]?.class === other?.name && percent < warningPercent;
  const effect =
    cloud.capacity.classes?.some(({ isUsed }) => isUsed) && fullestFirst.some(hasRoom)
      ? `New data goes to the ${other?.name === 'hdd' ? 'hard disks' : 'SSDs'} when it is full`
      : 'Uploads fail when disks are full';
  return `${titleOf(cloud, disk)} ${state}. ${effect}. ${remedyOf(cloud, disk)}`;
}

function crowdedWarning(cloud: Cloud, disks: readonly FileSystem[]): string | undefined {
  const disk = disks.find(({ isCrowded }) => isCrowded);
  if (disk === undefined) return undefined;
  const state = `is nearly full: other programs take ${renderBytes(disk.otherBytes)} of it, and ${renderBytes(disk.freeBytes)} are left`;
  return `${titleOf(cloud, disk)} ${state}. ${remedyOf(cloud, disk)}`;
}

function forecastWarning(cloud: Cloud, disk: FileSystem, fullInSeconds: number): string {
  const days = Math.ceil(fullInSeconds / dayS);
  const when = days <= 1 ? 'within a day' : `in about ${days} days`;
  return `${titleOf(cloud, disk)} will be full ${when} at the present growth. ${remedyOf(cloud, disk)}`;
}

const thereOf = ({ devices }: Cloud, { node }: FileSystem): string =>
  devices.some((one) => one.node !== node) ? ` on ${node}` : '';

const titleOf = (cloud: Cloud, disk: FileSystem): string =>
  `The disk of ${disk.devices.map(({ name }) => name).join(', ')}${thereOf(cloud, disk)}`;

function remedyOf(cloud: Cloud, disk: FileSystem): string {
  // The ring change may be the remedy, and already in progress.
  if (cloud.ring.state === 'running')
    return 'Remedy: delete data, or wait for the ring change that is moving data';
  const ownBytes = sumOf(disk.devices.map(({ usedBytes }) => usedBytes));
  const deletion = disk.otherBytes > ownBytes ? "delete other programs' files" : 'delete data';
  const addition = addDiskRemedy(disk, { machines: cloud.machines, there: thereOf(cloud, disk) });
  return `Remedy: ${deletion}, or ${addition}`;
}
