/**
 * Checks the folder and the ports before the cloud's process is started. That process checks the
 * settings, because loading their declarations takes seconds and should happen only once.
 */

import * as fs from 'node:fs';
import { dirname, resolve } from 'node:path';
import { renderBytes } from '#common/amounts';
import { Failure, isFailure, systemCodeOf } from '#common/failure';
import { ifThere } from '#common/if-there';
import { ensureFree, systemNet } from '#common/net';
import { advice } from '#membership/advice/advice';
import type { ServiceSet } from '#membership/endpoints';
import { type ClusterFile, findCluster } from '#membership/folder/cluster-file';
import type { DataFolder } from '#membership/folder/data-folder';
import { scrubFiles } from '#membership/folder/file-copies';
import { linkedDevices } from '#membership/folder/link-device';
import { findMemberId } from '#membership/folder/member-id';
import { releaseReserve } from '#membership/folder/space-reserve';
import { type BaseAddress, portBaseDefault, portOf, type Service } from '#membership/ports';
import { folderFreeBytesMin } from '../process/folder-watch.ts';
import { waitForKilledPlanes } from '../process/pid-files.ts';

/** The options of `pileus up`. Missing options come from the data folder or the defaults. */
export interface CloudStartOptions {
  readonly portBase?: number;
  readonly host?: string;
  readonly only?: ServiceSet;
  /** Overrides `cloud.replicas` for a new folder. */
  readonly replicas?: number;
  /** The ring region of a new folder's devices. */
  readonly region?: number | undefined;
  /** The mount points of a new folder's disks. */
  readonly devices?: readonly string[];
  readonly allowShared?: boolean | undefined;
}

/** With less free space, the devices of a new cloud would refuse all writes. */
const newFreeBytesMin = 512 * 1024 * 1024;
/** For the small files that a start writes. */
const startBytes = 256 * 1024;

const essential: readonly Service[] = ['swift', 's3', 'identity', 'nbd', 'admin'];
/** A cloud starts without these ports, so they are checked only when the ports are chosen. */
const optional: readonly Service[] = ['dashboard', 'hosts'];

export function chooseListenAddress(
  cluster: ClusterFile | undefined,
  choice: CloudStartOptions,
): BaseAddress {
  return {
    portBase: choice.portBase ?? cluster?.portBase ?? portBaseDefault,
    host: choice.host ?? cluster?.host ?? '127.0.0.1',
  };
}

/** A folder can go from `storage` to `all` but not back, which would leave servers unmanaged. */
export function chooseServiceSet(
  cluster: ClusterFile | undefined,
  choice: CloudStartOptions,
): ServiceSet {
  if (cluster === undefined) return choice.only ?? 'all';
  if (cluster.only !== undefined) return choice.only ?? cluster.only;
  if (choice.only !== 'storage') return 'all';
  throw new Failure(
    'conflict',
    'cannot-shrink',
    'This data folder runs all services and cannot go back to --only storage: leave the option out, or name a new folder with --data',
  );
}

export async function checkStart(
  folder: DataFolder,
  choice: CloudStartOptions,
): Promise<ServiceSet> {
  await waitForKilledPlanes(folder);
  scrubFiles(folder);
  if (await resumesJoin(folder)) {
    await checkMachine(folder, chooseListenAddress(undefined, choice));
    return chooseServiceSet(undefined, choice);
  }
  const cluster = findCluster(folder);
  const only = chooseServiceSet(cluster, choice);
  const baseAddress = chooseListenAddress(cluster, choice);
  if (findMemberId(folder) !== undefined)
    await (await import('./member-address.ts')).checkMemberAddress(folder, baseAddress);
  await checkFirstStartOptions(folder, choice);
  await checkMachine(folder, baseAddress, cluster);
  if (findMemberId(folder) !== undefined) await checkMemberPorts(baseAddress);
  return only;
}

/** A machine with `cloud.peers` repeats an interrupted join by itself. */
async function resumesJoin(folder: DataFolder): Promise<boolean> {
  if (findMemberId(folder) === undefined || fs.existsSync(folder.path('pileus.json'))) return false;
  return (await import('../settings.ts')).readSettings(folder).cloud.peers.length > 0;
}

async function checkRegion(folder: DataFolder, region: number): Promise<void> {
  const devices = (await import('#membership/cluster-map')).loadMap(folder)?.ring.devices ?? [];
  const own = devices.find((one) => one && fs.existsSync(folder.path('devices', one.device)));
  if (own === undefined || own.region === region) return;
  const message = `--region applies only to the first start, and this machine is in region ${own.region}. Leave it out`;
  throw new Failure('invalid', 'bad-arguments', message);
}

export async function checkFirstStartOptions(folder: DataFolder, choice: CloudStartOptions) {
  await checkDevices(folder, choice);
  if (choice.region !== undefined) await checkRegion(folder, choice.region);
}

/** The same command may be repeated, as a service unit does. */
async function checkDevices(folder: DataFolder, choice: CloudStartOptions) {
  const { devices = [], replicas = 1, allowShared } = choice;
  if (devices.length === 0) return;
  if (fs.existsSync(folder.path('ring', 'map.json'))) {
    const unlinked = devices.filter((path) => !linkedDevices(folder).has(resolve(path)));
    if (unlinked.length === 0) return;
    const found = await (await import('#membership/disks/disk-identity')).findDisks(
      folder,
      unlinked,
    );
    const own = found.filter(({ clusterId }) => clusterId === findCluster(folder)?.clusterId);
    const unknown = unlinked.find((path) => !own.some((disk) => disk.path === path));
    if (unknown === undefined) return;
    const message = `--device applies only to the first start, and ${unknown} is not a device of this cloud. Start without it. To add a disk then, ${advice('add-disk', { there: '' })}`;
    throw new Failure('invalid', 'bad-arguments', message);
  }
  const { checkNewDisks } = await import('#membership/disks/new-disks');
  await checkNewDisks(folder, { paths: devices, allowShared });
  if (replicas <= devices.length) return;
  const message = 'Each replica needs its own device. Add a --device, or lower --replicas';
  throw new Failure('invalid', 'too-few-devices', message);
}

export async function checkMachine(
  folder: DataFolder,
  baseAddress: BaseAddress,
  cluster?: ClusterFile,
): Promise<void> {
  makeFolder(folder);
  await (cluster === undefined ? checkNewSpace(folder) : makeRoom(folder));
  const isChosen = baseAddress.portBase !== cluster?.portBase;
  for (const service of isChosen ? [...essential, ...optional] : essential)
    await refuseTaken({ host: baseAddress.host, port: portOf(baseAddress.portBase, service) });
}

const freeBytesOf = async (folder: DataFolder) => (await folder.disk.space(folder.root)).freeBytes;

async function checkNewSpace(folder: DataFolder): Promise<void> {
  const freeBytes = await freeBytesOf(folder);
  if (freeBytes >= newFreeBytesMin) return;
  const message = `The disk is full: ${renderBytes(freeBytes)} are free and at least ${renderBytes(newFreeBytesMin)} are needed. Free some space, or choose another folder with --data`;
  throw new Failure('busy', 'disk-full', message, { facts: { path: folder.root } });
}

/** An existing cloud starts on a full disk, since only a running cloud can delete data. */
export async function makeRoom(folder: DataFolder): Promise<void> {
  if ((await freeBytesOf(folder)) >= folderFreeBytesMin) return;
  const { openingBytes, regainSpace } = await import('#storage-node');
  const entries = ifThere(() =>
    folder.files.readdirSync(folder.path('devices'), { withFileTypes: true }),
  );
  const inner = (entries ?? []).filter((entry) => entry.isDirectory());
  for (const { name } of inner)
    await regainSpace(folder.disk, folder.path('devices', name)).catch((error: unknown) => {
      // The device tries again when it opens, and reports the failure as its own.
      if (!isFailure(error)) throw error;
    });
  const lackingBytes = (inner.length > 0 ? openingBytes : startBytes) - (await freeBytesOf(folder));
  if (lackingBytes > 0) releaseReserve(folder, lackingBytes);
}

/** Checks the ports at which the other members connect. */
export async function checkMemberPorts(
  { host, portBase }: BaseAddress,
  net = systemNet,
): Promise<void> {
  for (const service of ['hosts', 'storage'] as const)
    await refuseTaken({ host, port: portOf(portBase, service) }, net);
}

async function refuseTaken(
  address: { readonly host: string; readonly port: number },
  net = systemNet,
) {
  try {
    await ensureFree(net, address);
  } catch (error) {
    if (!isFailure(error) || error.code !== 'address-in-use') throw error;
    throw new Failure(
      error.kind,
      error.code,
      `Another program uses port ${address.port} of ${address.host}: choose other ports with --port-base`,
      { cause: error },
    );
  }
}

export function makeFolder(folder: DataFolder): void {
  try {
    folder.files.mkdirSync(folder.root, { recursive: true, mode: 0o700 });
    folder.files.accessSync(folder.root, fs.constants.W_OK);
  } catch (error) {
    const facts = { path: folder.root, parent: dirname(folder.root), system: systemCodeOf(error) };
    throw new Failure(
      'denied',
      'data-not-writable',
      'The data folder cannot be written. Check its permissions, or choose another with --data',
      {
        facts,
        cause: error,
      },
    );
  }
}
