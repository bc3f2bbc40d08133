/**
 * Which devices fail together because they are on one drive, and how large each one is. Placement,
 * weights, warnings and forecasts take both from here.
 */
import { type Clock, isFailure, sumOf, unlessLate } from '#common';
import { machineOf, type RingDevice, type RingView } from '#ring';
import type { DeviceService, DiskStatus } from '#wire';
import type { Membership } from '../membership.ts';

export interface DeviceDisk {
  readonly machine: string;
  readonly state?: string;
  readonly disk?: Pick<DiskStatus, 'mountPoint' | 'blockDevice' | 'drives'> | undefined;
  readonly usedBytes: number;
  /** The index and the reserve, which a new disk has yet to grow. */
  readonly overheadBytes?: number | undefined;
  /** Of the whole file system. */
  readonly freeBytes: number;
}

/** By ring ID. */
export type DeviceDisks = ReadonlyMap<number, DeviceDisk>;

/** The lowest ID among the devices that one drive's failure can take along with this device. */
export type DriveOf = (id: number) => number;

const answerMsMax = 5_000;

/** Omits the devices that do not answer, have failed or were stopped. */
export const surveyDisks = (membership: Pick<Membership, 'view' | 'devices' | 'clock'>) =>
  surveyEach(membership.view, membership.clock, (id) => unlessSilent(membership.devices.get(id)));

/** Includes the devices that only `planned` has. Their connection may still be opening. */
export const surveyPlanned = (membership: Membership, planned: Pick<RingView, 'devices'>) =>
  surveyEach(planned, membership.clock, (id) =>
    membership.devices.has(id)
      ? unlessSilent(membership.devices.get(id))
      : membership.findDevice(id),
  );

const unlessSilent = (service: DeviceService | undefined) =>
  service?.contact?.isResponsive === false ? undefined : service;

async function surveyEach(
  view: Pick<RingView, 'devices'>,
  clock: Clock,
  serviceOf: (id: number) => DeviceService | undefined,
): Promise<DeviceDisks> {
  const examine = async (device: RingDevice | undefined) => {
    const service = device && serviceOf(device.id);
    if (device === undefined || service === undefined) return [];
    try {
      const status = await unlessLate(clock, answerMsMax, service.status());
      if (status === undefined || ['failed', 'closed'].includes(status.state)) return [];
      const overheadBytes = (status.indexBytes ?? 0) + (status.ballastBytes ?? 0);
      return [[device.id, { ...status, overheadBytes, machine: machineOf(device) }] as const];
    } catch (error) {
      if (!isFailure(error)) throw error;
      return [];
    }
  };
  return new Map((await Promise.all(view.devices.map(examine))).flat());
}

/** A device whose disk is unknown counts as a drive of its own. */
export function drivesOf(disks: DeviceDisks): DriveOf {
  return connect(
    [...disks].map(([id, one]) => [
      id,
      [
        fileSystemOf(id, one),
        ...(one.disk?.drives ?? []).map(({ path }) => `${one.machine} ${withoutNamespace(path)}`),
      ],
    ]),
  );
}

/** The kernel names a namespace after its drive: `nvme0n1` and `nvme0n2` are on `nvme0`. */
const withoutNamespace = (path: string): string => path.replace(/(?<=\/nvme\d+)n\d+$/, '');

/** Devices on one file system share its space equally. */
export function sizesOf(disks: DeviceDisks): Map<number, number> {
  const groups = Map.groupBy(disks, ([id, one]) => fileSystemOf(id, one));
  return new Map(
    [...groups.values()].flatMap((group) => {
      const freeBytes = Math.min(...group.map(([, one]) => one.freeBytes));
      const bytes =
        sumOf(group.map(([, one]) => one.usedBytes + (one.overheadBytes ?? 0))) + freeBytes;
      return group.map(([id]) => [id, bytes / group.length] as const);
    }),
  );
}

export const fileSystemOf = (id: number, { machine, disk }: DeviceDisk): string =>
  `${machine} ${disk?.blockDevice ?? disk?.mountPoint ?? id}`;

/** Joins the devices that share a key, directly or through others, under their lowest ID. */
export function connect(keys: readonly (readonly [number, readonly string[]])[]): DriveOf {
  const parents = new Map<number, number>();
  const rootOf = (id: number): number => {
    const parent = parents.get(id);
    return parent === undefined ? id : rootOf(parent);
  };
  const firsts = new Map<string, number>();
  for (const [id, names] of keys)
    for (const name of names) {
      const roots = [rootOf(firsts.get(name) ?? id), rootOf(id)];
      const root = Math.min(...roots);
      for (const one of roots) if (one !== root) parents.set(one, root);
      firsts.set(name, root);
    }
  return rootOf;
}
