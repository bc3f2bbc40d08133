/** The devices of one machine and the ring over all devices. */

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import {
  Failure,
  type FailureKind,
  isFailure,
  joinPath,
  KeyedLocks,
  type Logger,
  type Metrics,
  type Random,
  randomHex,
  soleThread,
  systemClock,
  systemDisk,
  unlessLate,
} from '#common';
import { checkDescriptors } from '#common/system/open-files';
import { type ClusterMap, loadMap, saveMap } from '#membership/cluster-map';
import { deviceName } from '#membership/device-ids';
import { checkMounted, recordMount } from '#membership/disks/expected-mounts';
import type { OwnDevice } from '#membership/disks/own-devices';
import type { DataFolder } from '#membership/folder/data-folder';
import { copyMap, disksInUse } from '#membership/map-copies';
import { writeDevicesInUse } from '#membership/ring/devices-in-use';
import { buildRing, decodeRingFile, parseRingSpec, type RingSpec } from '#ring';
import {
  awaitDevices,
  type DeviceStores,
  OpeningDevice,
  openSlices,
  type WholeDevice,
  type WorkerStores,
} from '#storage-node';
import type { Settings } from '../settings.ts';
import { createStores, isReplicated, openStore } from '../workers/create-stores.ts';

/** A cluster on one machine: each device a zone of its own, so that replicas never share one. */
function embeddedSpec(
  settings: Settings,
  { replicas: chosenReplicas, region = 1 }: RingChoice,
): RingSpec {
  const length = Math.max(settings.cloud.devices, chosenReplicas ?? 0);
  const devices = Array.from({ length }, (_, at) => ({
    id: at,
    region,
    zone: at + 1,
    ip: '127.0.0.1',
    port: 6200,
    device: deviceName(at),
    weight: 100,
  }));
  const replicas = chosenReplicas ?? Math.min(settings.cloud.replicas, settings.cloud.devices);
  return parseRingSpec({ part_power: settings.cloud.partPower, replicas, overload: 0, devices });
}

/** The map of the data folder, made at first start; a folder of before there were maps has a ring. */
export async function ensureMap(
  folder: DataFolder,
  clusterId: string,
  settings: Settings,
  choice: RingChoice = {},
): Promise<ClusterMap> {
  const known = loadMap(folder);
  if (known !== undefined) return known;
  const path = folder.path('ring', 'storage.ring.gz');
  const ring = fs.existsSync(path)
    ? decodeRingFile(fs.readFileSync(path))
    : buildRing(embeddedSpec(settings, choice)).ring;
  const map = { clusterId, epoch: 1, ring, nodes: [] };
  saveMap(folder, map);
  return map;
}

export interface DeviceContext {
  readonly clusterId: string;
  readonly settings: Settings;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly workers?: { readonly stores: WorkerStores } | undefined;
}

/**
 * Opens the devices with these ids below `devices/`. One that takes long goes on opening in the background, and one whose disk does not work is tried
 * again; until then they refuse requests. After an operator's error, or when all have failed, those that opened are closed again.
 */
export async function openDevices(
  folder: DataFolder,
  ids: readonly number[],
  context: DeviceContext,
): Promise<Map<number, OwnDevice>> {
  const marks = new Marks(folder, context, await disksInUse(folder, context.clusterId));
  const stores = context.workers?.stores ?? createStores(soleThread(), folder, context);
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
        clock: systemClock,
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
      { clock: systemClock, absentMax: absentMaxOf(loadMap(folder), ids) },
    );
    const refusal = failures.find((error) => !isFailure(error) || operatorErrors.has(error.kind));
    if (refusal !== undefined) throw refusal;
    if (failures.length > 0 && failures.length === ids.length) throw failures[0];
    if (pending > 0) context.log.warn({ pending }, 'devices go on opening in the background');
    // What would fail next might not name the cause.
    if (ids.length > 0) await checkDescriptors();
    await marks.write();
  } catch (error) {
    // The first failure is the one to report.
    await Promise.allSettled([closeDevices(devices)]);
    throw error;
  }
  return devices;
}

/** What is wrong with more than a disk. */
const operatorErrors: ReadonlySet<FailureKind> = new Set(['invalid', 'denied', 'bug', 'closed']);

/** How many of these devices the start can do without. Where other machines hold replicas, one device shows that this one works. */
function absentMaxOf(map: ClusterMap | undefined, ids: readonly number[]): number {
  if (map === undefined || map.nodes.length > 0) return ids.length - 1;
  return Math.min(ids.length - 1, Math.floor((map.ring.replicaCount - 1) / 2));
}

const writingMarks = new KeyedLocks();

/** Which disk is in each device's place. */
class Marks {
  private readonly folder: DataFolder;
  private readonly context: DeviceContext;
  private readonly known: Map<string, string>;
  private readonly unwritten = new Map<string, string>();

  constructor(folder: DataFolder, context: DeviceContext, known: ReadonlyMap<string, string>) {
    this.folder = folder;
    this.context = context;
    this.known = new Map(known);
  }

  get(name: string): string | undefined {
    return this.known.get(name);
  }

  /** Records a new disk durably, before it serves. Devices that open together share a write. */
  async record(name: string, mark: string): Promise<void> {
    if (this.known.get(name) !== mark) this.unwritten.set(name, mark);
    this.known.set(name, mark);
    if (this.unwritten.has(name)) await this.write(() => this.unwritten.has(name));
  }

  /** Also gives the devices their copies of the map. */
  write(isNeeded = () => true): Promise<void> {
    const { folder, context, unwritten } = this;
    return writingMarks.within(folder.root, async () => {
      if (!isNeeded()) return;
      const inUse = await disksInUse(folder, context.clusterId);
      const names = [...unwritten.keys()];
      const marks = new Map([...inUse, ...unwritten]);
      const map = loadMap(folder);
      if (map !== undefined) await copyMap(folder, map, context.log, marks);
      await writeDevicesInUse(folder, marks);
      for (const name of names) unwritten.delete(name);
    });
  }
}

interface Attempt {
  readonly folder: DataFolder;
  readonly device: number;
  readonly stores: DeviceStores;
  readonly marks: Marks;
  readonly log: Logger;
  readonly isRetry: boolean;
}

async function openOne(attempt: Attempt, context: DeviceContext): Promise<WholeDevice> {
  const { folder, device, stores, marks, log } = attempt;
  const name = deviceName(device);
  const path = folder.path('devices', name);
  const mark = marks.get(name);
  if (mark !== undefined && !(await systemDisk.exists(joinPath(path, 'device.json')))) {
    await checkMounted(folder, name);
    if (attempt.isRetry) throw emptied(path);
  }
  await systemDisk.makeDirectory(path);
  const hasPeers = isReplicated(loadMap(folder));
  const place = {
    device,
    store: 0,
    folder: path,
    deviceId: identityOf(context.clusterId, device),
    clusterId: context.clusterId,
    // With one copy of everything there is nobody to refill it from.
    replaced: mark !== undefined && hasPeers,
    newMark: randomHex(context.random, 16),
    ...(mark === undefined || mark === '' ? {} : { mark }),
  };
  const first = await openStore(folder, { ...place, ...stores.watch }, context);
  try {
    await marks.record(name, first.identity.mark);
    await recordMount(folder, name);
  } catch (error) {
    await first.close();
    throw error;
  }
  return await openSlices(first, { device, folder: path, stores, hasPeers, log, disk: systemDisk });
}

/** A retry must not fill the mount point of a disk that was taken out. */
function emptied(path: string): Failure {
  const message = `${path} holds no device. Mount its disk again, or replace the disk (docs/operator/disks.md)`;
  return new Failure('missing', 'device-files-lost', message);
}

/** A disk mounted in another's place, or another cluster's, is noticed by this. */
function identityOf(clusterId: string, id: number): string {
  return createHash('sha256')
    .update(`${clusterId}/${deviceName(id)}`)
    .digest('hex')
    .slice(0, 32);
}

const closeMsMax = 15_000;

async function closeInTime(id: number, device: OwnDevice): Promise<void> {
  const closed = device.close().then(() => true);
  if ((await unlessLate(systemClock, closeMsMax, closed)) === true) return;
  const message = `Device ${deviceName(id)} did not close within ${closeMsMax / 1000} s. Check its disk and the kernel log`;
  throw new Failure('unreachable', 'disk-error', message);
}

export async function closeDevices(devices: ReadonlyMap<number, OwnDevice>): Promise<void> {
  const outcomes = await Promise.allSettled([...devices].map(([id, one]) => closeInTime(id, one)));
  const failed = outcomes.filter((outcome) => outcome.status === 'rejected');
  if (failed.length > 0)
    throw new AggregateError(
      failed.map((outcome) => outcome.reason),
      'Some devices did not close cleanly',
    );
}

/** The options of a first start. */
interface RingChoice {
  readonly replicas?: number;
  readonly region?: number | undefined;
}
