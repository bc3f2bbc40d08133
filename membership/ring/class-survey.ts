/** What a ring change needs to know to use classes of disks (`ring/classes.ts`). */
import { sumOf } from '#common';
import type { Replicator } from '#replicator';
import { type ClassSurvey, classOf, type DiskClass, diskClasses, type Ring } from '#ring';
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
  readonly disks: DeviceDisks;
  readonly replicator: Pick<Replicator, 'measure'>;
  /** The operator has named a class, so the detected ones may all be the same. */
  readonly isCorrected?: boolean;
}

export async function surveyClasses(parts: SurveyParts): Promise<ClassSurvey> {
  const { ring, disks, isCorrected } = parts;
  const survey = surveyEmpty(disks);
  const present = [...survey.detected.values(), ...ring.devices.map((one) => one && classOf(one))];
  if (isCorrected !== true && !diskClasses.every((name) => present.includes(name))) return survey;
  const ssd = await ordinaryBytes(parts);
  const allBytes = sumOf([...disks.values()].map(takenBytes));
  return { ...survey, neededBytes: { ssd, hdd: Math.max(0, allBytes - ssd) } };
}

const takenBytes = (disk: DeviceDisk | undefined): number =>
  (disk?.usedBytes ?? 0) + (disk?.overheadBytes ?? 0);

/** The replicas of the ordinary partitions. Until those are on SSDs, a sample has to tell. */
async function ordinaryBytes({ ring, disks, replicator }: SurveyParts): Promise<number> {
  const { partPower, classes, replicaCount } = ring;
  if (classes?.includes('ssd') === true) {
    const ssds = ring.devices.flatMap((one) => (one?.weight && classOf(one) === 'ssd' ? one : []));
    const answered = ssds.filter(({ id }) => disks.has(id));
    const weightOf = (some: typeof ssds) => sumOf(some.map(({ weight }) => weight));
    const usedBytes = sumOf(answered.map(({ id }) => takenBytes(disks.get(id))));
    return answered.length === 0 ? 0 : (usedBytes * weightOf(ssds)) / weightOf(answered);
  }
  const length = Math.min(sampledMax, 2 ** partPower);
  const stride = 2 ** partPower / length;
  const partitions = Array.from({ length }, (_, at) => at * stride);
  const sizes = await replicator.measure({ partitions, partPower, classes });
  return sumOf([...sizes.values()]) * stride * replicaCount;
}
