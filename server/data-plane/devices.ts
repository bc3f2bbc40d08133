/** Opens the storage devices of this machine. */

import {
  Failure,
  type FailureKind,
  isFailure,
  joinPath,
  type Logger,
  randomHex,
  soleThread,
  systemCodeOf,
} from '#common';
import { checkDescriptors } from '#common/system/open-files';
import { type ClusterMap, loadMap } from '#membership/cluster-map';
import { closeDevices } from '#membership/disks/close-devices';
import { deviceIdentityOf } from '#membership/disks/disk-identity';
import { DiskMarks } from '#membership/disks/disk-marks';
import { checkMounted, recordMount } from '#membership/disks/expected-mounts';
import type { OwnDevice } from '#membership/disks/own-devices';
import type { DataFolder } from '#membership/folder/data-folder';
import { deviceName } from '#membership/folder/device-name';
import { disksInUse } from '#membership/map-copies';
import type { RollbackGuard } from '#membership/witness/rollback-guard';
import {
  awaitDevices,
  type DeviceStores,
  OpeningDevice,
  openSlices,
  trackDevice,
  type WholeDevice,
  type WorkerStores,
} from '#storage-node';
import type { StoreContext } from '../workers/create-stores.ts';
import { createStores, isReplicated, openStore } from '../workers/create-stores.ts';
import { createDiskTable } from '../workers/process-disks.ts';

export interface DeviceContext extends StoreContext {
  readonly clusterId: string;
  /** Holds each device until it is vouched for. */
  readonly guard?: RollbackGuard;
  /** A member has other duties too, and its replicas are elsewhere. */
  readonly startsWithoutDevices?: boolean;
  readonly workers?: { readonly stores: WorkerStores } | undefined;
}

/**
 * A slow device continues opening in the background and a failed device is retried; until then they
 * refuse requests. After a configuration error, or if all devices fail, the opened devices are
 * closed again.
 */
export async function openDevices(
  folder: DataFolder,
  ids: readonly number[],
  context: DeviceContext,
): Promise<Map<number, OwnDevice>> {
  const marks = new DiskMarks(folder, context, await disksInUse(folder, context.clusterId));
  const stores =
    context.workers?.stores ??
    createStores({ threads: soleThread(), disks: createDiskTable() }, folder, context);
  const devices = new Map<number, OwnDevice>();
  const attempts = await Promise.all(
    ids.map(async (device) => {
      const name = deviceName(device);
      const log = context.log.child({ room: 'storage', device: name });
      const opening = await OpeningDevice.begin({
        device,
        name,
        stores,
        log,
        clock: context.clock,
        open: (stores, { isRetry }) =>
          openOne({ folder, device, stores, marks, log, isRetry }, context),
      });
      devices.set(device, { ...opening.service, close: () => opening.close() });
      return { opened: opening.opened };
    }),
  );
  try {
    const { failures, pending } = await awaitDevices(
      attempts.map(({ opened }) => opened),
      { clock: context.clock, absentMax: absentMaxOf(loadMap(folder), ids) },
    );
    const refusal = failures.find((error) => !isConfined(error));
    if (refusal !== undefined) throw refusal;
    const isEmpty = failures.length > 0 && failures.length === ids.length;
    if (isEmpty && context.startsWithoutDevices !== true) throw failures[0];
    if (pending > 0) context.log.warn({ pending }, 'devices go on opening in the background');
    // A later failure might not name the lack of descriptors as its cause.
    if (ids.length > 0) await checkDescriptors(undefined, folder.files);
    await marks.write();
  } catch (error) {
    // The first failure is the one to report.
    await Promise.allSettled([closeDevices(devices, context.clock)]);
    throw error;
  }
  return devices;
}

const operatorErrors: ReadonlySet<FailureKind> = new Set(['invalid', 'denied', 'bug', 'closed']);

/**
 * Whatever the system reports about one disk affects only that disk. Other failures may end the
 * start.
 */
const isConfined = (error: unknown): boolean =>
  systemCodeOf(error) !== undefined || (isFailure(error) && !operatorErrors.has(error.kind));

/**
 * How many devices the start may lack. With replicas on other machines, one working device is
 * enough.
 */
function absentMaxOf(map: ClusterMap | undefined, ids: readonly number[]): number {
  if (map === undefined || map.nodes.length > 0) return ids.length - 1;
  return Math.min(ids.length - 1, Math.floor((map.ring.replicaCount - 1) / 2));
}

interface Attempt {
  readonly folder: DataFolder;
  readonly device: number;
  readonly stores: DeviceStores;
  readonly marks: DiskMarks;
  readonly log: Logger;
  readonly isRetry: boolean;
}

async function openOne(attempt: Attempt, context: DeviceContext): Promise<WholeDevice> {
  const { folder, device, stores, marks, log } = attempt;
  const name = deviceName(device);
  const path = folder.path('devices', name);
  const mark = marks.get(name);
  if (!(await folder.disk.exists(joinPath(path, 'device.json')))) {
    await checkMounted(folder, name);
    if (mark !== undefined && attempt.isRetry) throw emptied(path);
  }
  await folder.disk.makeDirectory(path);
  const hasPeers = () => isReplicated(loadMap(folder));
  const location = {
    device,
    store: 0,
    folder: path,
    deviceId: deviceIdentityOf(context.clusterId, device),
    clusterId: context.clusterId,
    // A single replica cannot be refilled.
    replaced: mark !== undefined && hasPeers(),
    newMark: randomHex(context.random, 16),
    ...(mark === undefined || mark === '' ? {} : { mark }),
  };
  const { guard } = context;
  if (guard !== undefined) await stores.hold(true);
  const first = await openStore(folder, { ...location, ...stores.watch }, context);
  try {
    await marks.record(name, first.identity.mark);
    await recordMount(folder, name);
  } catch (error) {
    await first.close();
    throw error;
  }
  const slices = { device, folder: path, stores, hasPeers, log, disk: folder.disk };
  const whole = await openSlices(first, slices);
  if (guard === undefined) return whole;
  try {
    const { identity } = whole;
    const tracked = await trackDevice({ ...slices, identity });
    const [own, folders] = [path, folder.root].map(
      (one) => slices.disk.identify(one)?.split(':')[0],
    );
    const isBesideFolder = own === folders;
    const detach = await guard.attach(name, identity.mark, { ...tracked, isBesideFolder });
    const close = async () => {
      await Promise.all([detach(), whole.close()]);
    };
    return { ...whole, close };
  } catch (error) {
    await whole.close();
    throw error;
  }
}

/** A retry must not write into the mount point of a removed disk. */
function emptied(path: string): Failure {
  const message = `${path} holds no device. Mount its disk again, or replace the disk (docs/operator/disks.md)`;
  return new Failure('missing', 'device-files-lost', message);
}
