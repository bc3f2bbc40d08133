/** Collects the status of each device. No device can delay it beyond a deadline. */

import { type Clock, isFailure, messageOf, printable, unlessLate } from '#common';
import type { Replicator } from '#replicator';
import { classOf, type RingDevice, removedMark } from '#ring';
import type { DeviceService, DeviceStatus, DiskStatus } from '#wire';
import { type Membership, nodeName } from '../membership.ts';
import { isRemovedNode } from '../removed-devices.ts';
import { detectClass } from '../ring/class-survey.ts';
import { locate } from '../ring/failure-domains.ts';
import type { DeviceCondition, RingDeviceStatus } from './cloud-status.ts';
import type { NodeJob } from './peer-work.ts';

export interface DeviceParts {
  readonly membership: Pick<Membership, 'clock' | 'view' | 'devices' | 'nodeOf'>;
  readonly replicator: Pick<Replicator, 'status'>;
}

type Repair = Pick<ReturnType<Replicator['status']>, 'done' | 'partitions' | 'catchingUp'>;
type Observation = Omit<
  RingDeviceStatus,
  'name' | 'node' | 'region' | 'zone' | 'weight' | 'condition'
>;

/** How long `status` waits for another machine. */
export const remoteWaitMs = 1200;
/** How long `status` waits for a local device, whose workers may be busy. */
export const localWaitMs = 5000;
const diskTextLengthMax = 200;
const drivesMax = 64;

const nothingHeld = { usedBytes: 0, freeBytes: 0, rows: 0, blobs: 0, quarantined: 0, healed: 0 };
const failed = { state: 'failed', ...nothingHeld } as const;
const connectionCodes = new Set(['node-unreachable', 'connection-lost']);
/** Other workers report a stopped device as closed. */
const stoppedCodes = new Set(['device-stopped', 'device-closed']);

/** A device that no longer answers is the one whose serial number the operator needs. */
const lastDisks = new WeakMap<DeviceParts['membership'], Map<number, DiskStatus>>();

/** By ring ID. */
export async function deviceStatuses(
  { membership, replicator }: DeviceParts,
  isIncluded: (id: number) => boolean = () => true,
): Promise<ReadonlyMap<number, RingDeviceStatus>> {
  const known = lastDisks.getOrInsertComputed(membership, () => new Map());
  const repair = replicator.status();
  const lineOf = async (device: RingDevice) => {
    const { id, device: name, weight, meta } = device;
    const { region, zone } = locate(device, membership.nodeOf(id));
    const observed = await examine(id, membership, repair);
    if (observed.disk !== undefined) known.set(id, observed.disk);
    const lastDisk = observed.disk === undefined ? known.get(id) : undefined;
    const location = { name, node: nodeName(membership, id), region, zone, weight };
    const isRemoved = meta === removedMark || isRemovedNode(membership.nodeOf(id));
    const line: RingDeviceStatus = {
      ...location,
      class: device.chosenClass ?? (observed.disk && detectClass(observed.disk)) ?? classOf(device),
      ...observed,
      ...(isRemoved && { removed: true }),
      condition: conditionOf(observed),
    };
    return [id, lastDisk === undefined ? line : { ...line, lastDisk }] as const;
  };
  const devices = membership.view.devices.filter((device) => device !== undefined);
  return new Map(await Promise.all(devices.filter(({ id }) => isIncluded(id)).map(lineOf)));
}

async function examine(
  id: number,
  { devices, clock }: DeviceParts['membership'],
  { done, partitions, catchingUp }: Repair,
): Promise<Observation> {
  const device = devices.get(id);
  try {
    const status = await fetchStatus(device, clock);
    if (status === undefined)
      return device !== undefined && device.contact === undefined
        ? { ...failed, error: `it has not answered for ${localWaitMs / 1000} s` }
        : { ...failed, offline: true, error: 'its machine does not respond' };
    if (status.state === 'closed') return { ...failed, stopped: true };
    const { state, usedBytes, freeBytes, rows, blobs, quarantined, healed = 0, notice } = status;
    const { totalBytes, deadBytes, indexBytes = 0, ballastBytes = 0 } = status;
    return {
      state,
      usedBytes,
      deadBytes,
      overheadBytes: indexBytes + ballastBytes,
      freeBytes,
      totalBytes,
      rows,
      blobs,
      quarantined,
      healed,
      ...(status.refilling === true
        ? {
            refilled: { done, partitions, ...(status.rolledBack === true && { rolledBack: true }) },
          }
        : {}),
      ...(state === 'ok' && catchingUp.includes(id) ? { catchingUp: true } : {}),
      ...(status.lacksFragments === true ? { catchingUp: true, lacksFragments: true } : {}),
      ...(notice === undefined ? {} : { notice }),
      ...(status.disk === undefined ? {} : { disk: printableDisk(status.disk) }),
    };
  } catch (error) {
    const code = isFailure(error) ? error.code : '';
    return {
      ...failed,
      error: messageOf(error),
      ...(connectionCodes.has(code) ? { offline: true } : {}),
      ...(stoppedCodes.has(code) ? { stopped: true } : {}),
      ...(code === 'device-opening' ? { opening: true } : {}),
      ...(isOutdated(error) ? { outdated: true } : {}),
    };
  }
}

async function fetchStatus(
  device: DeviceService | undefined,
  clock: Clock,
): Promise<DeviceStatus | undefined> {
  if (device === undefined) return undefined;
  if (device.contact === undefined) return unlessLate(clock, localWaitMs, device.status());
  // A refused connection fails at once, with its reason.
  return unlessLate(clock, device.contact.isResponsive ? remoteWaitMs : 0, device.status());
}

function conditionOf(device: Observation): DeviceCondition {
  const { state, disk } = device;
  if (device.offline === true) return 'offline';
  if (device.stopped === true) return 'stopped';
  if (disk !== undefined && disk.health !== 'healthy') return disk.health;
  if (device.opening === true) return 'opening';
  if (state !== 'ok') return state;
  if (device.refilled !== undefined) return 'refilling';
  return device.catchingUp === true ? 'catching-up' : 'ok';
}

/** Only its job distinguishes a device that rebuilds its index from a failed device. */
export function withRebuilds(
  devices: readonly RingDeviceStatus[],
  jobs: readonly NodeJob[],
): RingDeviceStatus[] {
  const rebuilds = jobs.filter(({ name, state }) => name === 'index rebuild' && state !== 'idle');
  const subjects = new Set(rebuilds.map(({ subject }) => subject));
  return devices.map((device) =>
    ['opening', 'failed'].includes(device.condition) && subjects.has(`device ${device.name}`)
      ? { ...device, condition: 'rebuilding-index' }
      : device,
  );
}

/** Repair repeats its pass over a blocked refill, which must not look like progress. */
export function withBlockedRefills(
  { devices, jobs }: { devices: readonly RingDeviceStatus[]; jobs: readonly NodeJob[] },
  blocked: readonly string[],
): { devices: RingDeviceStatus[]; jobs: NodeJob[] } {
  const subjects = new Set(blocked.map((name) => `device ${name}`));
  const pausedBecause = 'too few replicas are left to copy from';
  return {
    devices: devices.map((device) =>
      device.refilled !== undefined && blocked.includes(device.name)
        ? { ...device, refilled: { ...device.refilled, done: 0 } }
        : device,
    ),
    jobs: jobs.map((job) =>
      job.name === 'refill' && subjects.has(job.subject ?? '')
        ? { ...job, state: 'paused', pausedBecause, done: 0, expectedEndAt: undefined }
        : job,
    ),
  };
}

/** Firmware chooses serial numbers, and the operator chooses the path. */
function printableDisk(disk: DiskStatus): DiskStatus {
  const bounded = { ...disk, drives: disk.drives.slice(0, drivesMax) };
  return JSON.parse(JSON.stringify(bounded), (_, value) =>
    typeof value === 'string' ? printable(value.slice(0, diskTextLengthMax)) : value,
  );
}

export function repairsOf({ name, state, notice }: RingDeviceStatus): string[] {
  return notice === undefined || state === 'failed' ? [] : [`device ${name}: ${notice}`];
}

const isOutdated = (error: unknown): boolean =>
  isFailure(error) && (error.code === 'older-disk' || isOutdated(error.cause));
