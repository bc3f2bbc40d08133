/** Decides which classes of disks a ring uses. Safety and space come before the class. */
import { sumOf } from '#common';
import { type ClusterRingOptions, lowestLimit } from './cluster-ring.ts';
import { classOf, type DiskClass, diskClasses, type RingDevice } from './device.ts';
import { machineOf } from './machines.ts';
import type { Ring } from './placement.ts';

export interface ClassSurvey {
  /** By device ID. A device that is missing here keeps the class that it has. */
  readonly detected: ReadonlyMap<number, DiskClass>;
  /** By device ID, in bytes. */
  readonly sizes: ReadonlyMap<number, number>;
  /** What the devices of each class would have to store, with all replicas. */
  readonly neededBytes: Readonly<Record<DiskClass, number>>;
}

export interface ClassCase extends ClusterRingOptions {
  readonly devices: readonly RingDevice[];
  /** The replicas or fragments of a partition. */
  readonly width: number;
}

/** The share of its space that a class may need if a change sends it more data, and otherwise. */
const fullShareMax = { filling: 0.8, continuing: 0.95 };

export const withDetectedClasses = (
  devices: readonly RingDevice[],
  { detected }: Pick<ClassSurvey, 'detected'>,
): RingDevice[] =>
  devices.map((one) => {
    const detectedClass = detected.get(one.id);
    return detectedClass === undefined ? one : { ...one, detectedClass };
  });

/** The kinds of failure domain, each as the domain of a device. */
const tiersOf = ({
  driveOf = (id) => id,
}: ClusterRingOptions): ((device: RingDevice) => unknown)[] => [
  ({ region }) => region,
  ({ region, zone }) => `${region}/${zone}`,
  machineOf,
  ({ id }) => driveOf(id),
];

/**
 * The classes whose devices alone survive the same loss as all devices together. Empty unless there
 * are disks of both classes.
 */
export function dispersedClasses({ devices, width, ...options }: ClassCase): DiskClass[] {
  const all = devices.filter(({ weight }) => weight > 0);
  if (!diskClasses.every((name) => all.some((one) => classOf(one) === name))) return [];
  const { majorityOn } = options;
  const tiers = tiersOf(options);
  const limitsOf = (some: readonly RingDevice[]) =>
    tiers.map((domainOf) => {
      const sizes = [...Map.groupBy(some, domainOf).values()].map(({ length }) => length);
      return lowestLimit(sizes, width);
    });
  // Of two machines, the second may fail only while the first has a majority.
  const hasMajority = (some: readonly RingDevice[]) =>
    new Set(all.map(machineOf)).size === 2 &&
    2 * some.filter((one) => machineOf(one) === majorityOn).length > width;
  return diskClasses.filter((name) => {
    const own = devicesOfClass(all, name);
    if (own.length < width || (hasMajority(all) && !hasMajority(own))) return false;
    const limits = limitsOf(all);
    return limitsOf(own).every((limit, at) => limit <= (limits[at] ?? 0));
  });
}

/** A device of an unknown class must not slow down the SSDs. */
export const devicesOfClass = (devices: readonly RingDevice[], name: DiskClass): RingDevice[] =>
  devices.filter((one) => one.weight > 0 && (classOf(one) ?? 'hdd') === name);

/** Without a survey, no class begins to be used. */
export function usedClasses(
  ring: ClassCase,
  { old, survey }: { old: Pick<Ring, 'classes' | 'devices'>; survey?: ClassSurvey | undefined },
): DiskClass[] {
  const { classes: used = [] } = old;
  const dispersed = dispersedClasses(ring);
  // Large objects can overflow, so the hard disks alone are no reason to begin.
  if (used.length === 0 && !dispersed.includes('ssd')) return [];
  const staying = new Set(devicesOfClass(ring.devices, 'ssd').map(({ id }) => id));
  const former = devicesOfClass(
    old.devices.flatMap((one) => one ?? []),
    'ssd',
  );
  const losesSsd = former.some(({ id }) => !staying.has(id));
  return dispersed.filter((name) => {
    if (survey === undefined) return used.includes(name);
    const isFilling = !used.includes(name) || (name === 'ssd' && losesSsd);
    const share = fullShareMax[isFilling ? 'filling' : 'continuing'];
    return holds(ring, name, { ...survey, bytes: survey.neededBytes[name] / share });
  });
}

/**
 * A failure domain takes only its share of the replicas, however large its disks are. A device that
 * did not answer counts by its weight.
 */
function holds(
  { devices, width, ...options }: ClassCase,
  name: DiskClass,
  { sizes, bytes }: Pick<ClassSurvey, 'sizes'> & { readonly bytes: number },
): boolean {
  const sized = devices.filter(({ id, weight }) => weight > 0 && sizes.has(id));
  const perWeight =
    sumOf(sized.map(({ id }) => sizes.get(id) ?? 0)) / sumOf(sized.map(({ weight }) => weight)) ||
    0;
  const replicaBytes = Math.ceil(bytes / width);
  const usableOf = ({ id, weight }: RingDevice) =>
    Math.min(sizes.get(id) ?? weight * perWeight, replicaBytes);
  return tiersOf(options).every((domainOf) => {
    const domains = [...Map.groupBy(devicesOfClass(devices, name), domainOf).values()];
    const limit = lowestLimit(
      domains.map(({ length }) => length),
      width,
    );
    const usable = domains.map((own) => Math.min(sumOf(own.map(usableOf)), limit * replicaBytes));
    return sumOf(usable) >= width * replicaBytes;
  });
}

/** The other devices get no weight. */
export function limitedTo(devices: readonly RingDevice[], name: DiskClass): RingDevice[] {
  const own = new Set(devicesOfClass(devices, name));
  return devices.map((one) => (own.has(one) ? one : { ...one, weight: 0 }));
}
