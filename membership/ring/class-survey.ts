/** What a ring change needs to know to use classes of disks (`ring/classes.ts`). */
import { sumOf } from '#common';
import type { Replicator } from '#replicator';
import {
  type ClassSurvey,
  classOf,
  type DiskClass,
  diskClasses,
  type Growth,
  type Ring,
} from '#ring';
import { type DiskStatus, isHardDisk } from '#wire';
import { type DeviceDisk, type DeviceDisks, sizesOf } from './hardware.ts';

const sampledMax = 64;

export const detectClass = (disk: Pick<DiskStatus, 'drives'> | undefined): DiskClass =>
  isHardDisk(disk) ? 'hdd' : 'ssd';

/** False for the ring of an earlier release, until the operator has applied a plan to it. */
export const knowsClasses = ({ devices }: Pick<Ring, 'devices'>): boolean =>
  devices.some((one) => one?.detectedClass !== undefined);

/** For disks that have no data yet. */
export const surveyEmpty = (disks: DeviceDisks): ClassSurvey => ({
  detected: new Map([...disks].map(([id, { disk }]) => [id, detectClass(disk)])),
  sizes: sizesOf(disks),
  neededBytes: { ssd: 0, hdd: 0 },
});

export interface SurveyParts {
  readonly ring: Ring;
  /**
   * The target of a running change. A change that gives up the SSDs has already moved some data.
   */
  readonly goal: Pick<Ring, 'classes'>;
  readonly disks: DeviceDisks;
  readonly replicator: Pick<Replicator, 'measure'>;
  /** The operator has named a class, so the detected classes may all be the same. */
  readonly isCorrected?: boolean;
}

export async function surveyClasses(parts: SurveyParts): Promise<ClassSurvey> {
  const { ring, goal, disks, isCorrected } = parts;
  if (usesSsds(ring) && usesSsds(goal)) return surveyOf(parts, bytesOnSsds(parts));
  const detected = [...disks.values()].map(({ disk }) => detectClass(disk));
  const present = [...detected, ...ring.devices.map((one) => one && classOf(one))];
  const isMixed = isCorrected === true || diskClasses.every((name) => present.includes(name));
  return surveyOf(parts, isMixed ? await sampleOrdinaryBytes(parts) : 0);
}

export const usesSsds = ({ classes }: Pick<Ring, 'classes'>): boolean =>
  classes?.includes('ssd') === true;

/** Lets a trial plan give up the class of the SSDs as the real plan will. It calls no device. */
export function trialGrowth(ring: Ring, all: DeviceDisks): Growth | undefined {
  if (!usesSsds(ring)) return undefined;
  const disks = new Map([...all].filter(([, { state }]) => state !== 'failed'));
  return { widths: [], classes: surveyOf({ ring, disks }, bytesOnSsds({ ring, disks })) };
}

type RingDisks = Pick<SurveyParts, 'ring' | 'disks'>;

function surveyOf({ ring, disks }: RingDisks, ssd: number): ClassSurvey {
  const { detected, sizes } = surveyEmpty(disks);
  // A device names no drive until it has looked up its drives.
  const isKnown = (id: number) =>
    Boolean(disks.get(id)?.disk?.drives.length) || ring.devices[id]?.detectedClass === undefined;
  return {
    detected: new Map([...detected].filter(([id]) => isKnown(id))),
    sizes,
    neededBytes: { ssd, hdd: Math.max(0, sumOf([...disks.values()].map(takenBytes)) - ssd) },
  };
}

const takenBytes = (disk: DeviceDisk | undefined): number =>
  (disk?.usedBytes ?? 0) + (disk?.overheadBytes ?? 0);

function bytesOnSsds({ ring, disks }: RingDisks): number {
  const ssds = ring.devices.flatMap((one) => (one?.weight && classOf(one) === 'ssd' ? one : []));
  const answered = ssds.filter(({ id }) => disks.has(id));
  const weightOf = (some: typeof ssds) => sumOf(some.map(({ weight }) => weight));
  const usedBytes = sumOf(answered.map(({ id }) => takenBytes(disks.get(id))));
  return answered.length === 0 ? 0 : (usedBytes * weightOf(ssds)) / weightOf(answered);
}

/** The size includes all replicas. */
async function sampleOrdinaryBytes({ ring, replicator }: SurveyParts): Promise<number> {
  const { partPower, classes, replicaCount } = ring;
  const length = Math.min(sampledMax, 2 ** partPower);
  const stride = 2 ** partPower / length;
  const partitions = Array.from({ length }, (_, at) => at * stride);
  const sizes = await replicator.measure({ partitions, partPower, classes });
  return sumOf([...sizes.values()]) * stride * replicaCount;
}
