/**
 * Writes the data folder of a member that has lost its own, from its disks and the cluster record.
 * `pileus.json` comes last, so an interrupted attempt starts over.
 */

import { dirname } from 'node:path';
import { Failure, silentLogger } from '#common';
import { decodeMap, saveMap } from '#membership/cluster-map';
import { type FoundDisk, findDisks } from '#membership/disks/disk-identity';
import { markMissing } from '#membership/disks/expected-mounts';
import {
  decodeRecordCopy,
  keepFormerCopy,
  newestCopy,
  type RecordCopy,
  readRecordCopies,
} from '#membership/disks/record-copies';
import { dataFormatVersion, findCluster } from '#membership/folder/cluster-file';
import { fromDisksMarkerPath } from '#membership/folder/data-disk-markers';
import { type DataFolder, writePrivate } from '#membership/folder/data-folder';
import { deviceName } from '#membership/folder/device-name';
import { writeDevicesInUse } from '#membership/folder/devices-in-use';
import { scrubFiles } from '#membership/folder/file-copies';
import { linkDevices, setLink, staleText } from '#membership/folder/link-device';
import { findMemberId, saveMemberId } from '#membership/folder/member-id';
import { clearKeysIn, type KeyLine, keysOf, saltOf } from '#membership/keys/key-files';
import { findMapOfDisks } from '#membership/map-copies';
import { chooseMember } from '#membership/members/joining/returning-member';
import { SharedFiles } from '#membership/members/shared-files';
import type { BaseAddress } from '#membership/ports';
import { activeMembers, isCurrentDisk, saveRecord } from '#membership/record/cluster-record';
import { firstGuardState, openGuardStore } from '#membership/witness/guard-store';
import { readSettings } from '../settings.ts';
import { findNewDisk, isAlone, writeReturningMachine } from './returning-machine.ts';
import { type CloudStartOptions, makeFolder } from './start-check.ts';

export interface ReturningFolder extends RecordCopy, BaseAddress {
  /** The member whose place this machine takes. */
  readonly id: string;
  readonly disks: readonly FoundDisk[];
}

/** Empty if no folder holds a device. Otherwise all folders must hold devices of one cluster. */
export async function findBroughtDisks(folder: DataFolder, paths: readonly string[]) {
  const disks = await findDisks(folder, paths);
  const [first] = disks;
  if (first === undefined) return disks;
  const isWith = (path: string) =>
    disks.some((one) => one.path === path && one.clusterId === first.clusterId);
  const stranger = paths.find((path) => !isWith(path));
  const twin = disks.find((disk) => disks.find(({ id }) => id === disk.id) !== disk);
  if (stranger === undefined && twin === undefined) return disks;
  const message =
    stranger === undefined
      ? `Two folders hold device ${deviceName(twin?.id ?? 0)}, and one is ${twin?.path}. Leave out the one that was replaced`
      : `${stranger} holds no readable device of the cluster of ${first.path}. Leave it out. An empty disk can be added afterwards, with \`pileus disk replace\` or \`pileus disk add\``;
  throw new Failure('invalid', 'bad-arguments', message);
}

/**
 * For a single machine, or the first of a cluster, that has lost its system disk. Only a single
 * machine can do without the master key.
 */
export async function writeFolderFromDisks(
  folder: DataFolder,
  masterKey: KeyLine | undefined,
  choice: CloudStartOptions,
): Promise<void> {
  const { devices = [], ...address } = choice;
  if (folder.files.existsSync(folder.path('pileus.json')))
    return masterKey === undefined ? undefined : checkOwnKey(folder, masterKey);
  const isResumed =
    findMemberId(folder) !== undefined || folder.files.existsSync(fromDisksMarkerPath(folder));
  if (!isResumed && !devices.some((path) => dirname(path) === folder.path('devices')))
    findCluster(folder);
  const newDisk = await findNewDisk(folder, choice);
  const used = devices.filter((path) => path !== newDisk?.path);
  const disks = await findBroughtDisks(folder, used);
  const copies = await readRecordCopies(folder, devices);
  const keys = masterKey === undefined ? [] : keysOf(masterKey);
  const copy = newestCopy(copies.map((bytes) => decodeRecordCopy(bytes, keys)));
  const ring = disks[0] && (await findMapOfDisks(folder, disks[0].clusterId, devices));
  const members = copy === undefined ? [] : activeMembers(copy.state.committed.value);
  if (ring !== undefined && members.length === 0 && (copy !== undefined || isAlone(ring))) {
    // An empty copy stands for a key that had no copy. The start finds out whether that is the
    // given key.
    if (masterKey && !copy && copies.length > 0 && copies.every(({ length }) => length > 0))
      throw noCopy(disks.length, copies.length);
    if (masterKey === undefined && copies.length === 0)
      for (const { path } of disks) await keepFormerCopy(folder, path, Buffer.alloc(0));
    return await writeReturningMachine(
      folder,
      { ...ring, disks, newDisk, masterKey, copy },
      choice,
    );
  }
  if (masterKey === undefined && ring !== undefined) {
    const message =
      'The disks are of a cluster, which needs its master key. Use --master-key FILE, or restore a backup with `pileus backup restore PLACE --take-over`';
    throw new Failure('conflict', 'backup-needed', message);
  }
  const { member } = chooseMember(members, { ...address, disks }) ?? {};
  if (copy === undefined || member === undefined) throw noCopy(disks.length, copies.length);
  if (copy.only !== 'storage') {
    const message =
      'The cluster runs all services, and their database was on the system disks. Restore it with `pileus backup restore PLACE --take-over`, start with the same --device options, and join the other machines with theirs';
    throw new Failure('conflict', 'backup-needed', message);
  }
  const { host = member.host, portBase = member.portBase } = address;
  await writeReturningFolder(folder, { ...copy, id: member.id, host, portBase, disks });
}

/** A first start must not take a single machine's disks for new disks. */
export async function refuseUsedDisks(folder: DataFolder, { devices = [] }: CloudStartOptions) {
  const [disk] = await findDisks(folder, devices);
  const ring = disk && (await findMapOfDisks(folder, disk.clusterId, devices));
  if (disk === undefined || ring === undefined || !isAlone(ring)) return;
  const message = `${disk.path} is not empty: it holds a device of a cloud, whose data folder is not at ${folder.root}. Check that the disk of that folder is mounted. If it is lost, repeat this command with \`--master-key FILE\`, which brings everything back. If the key is lost too, \`--without-master-key\` brings back all unencrypted data, under a new administrator`;
  throw new Failure('conflict', 'folder-not-empty', message);
}

/** The command may be repeated, as a service unit does. */
function checkOwnKey(folder: DataFolder, masterKey: KeyLine): void {
  const isOwn = () =>
    folder.files.readFileSync(folder.path('secrets', 'salt'), 'utf8').trim() === saltOf(masterKey);
  if (isOwn() || (scrubFiles(folder).length > 0 && isOwn())) return;
  const message = `${folder.root} holds a cloud with another master key. Name a new or empty folder with --data`;
  throw new Failure('conflict', 'another-cloud', message);
}

function noCopy(disks: number, copies: number): Failure {
  if (disks === 0)
    return new Failure(
      'invalid',
      'bad-arguments',
      "No folder holds a device. Name each of this machine's data disks with --device",
    );
  if (copies > 0)
    return new Failure(
      'denied',
      'wrong-key',
      'The master key does not decrypt the disks. Use the newest key of their cluster',
    );
  const message =
    'The disks have no copy of the cluster record: they were last used by an earlier release. Restore a backup with `pileus backup restore PLACE --take-over`';
  return new Failure('missing', 'backup-needed', message);
}

export async function writeReturningFolder(
  folder: DataFolder,
  given: ReturningFolder,
): Promise<void> {
  const { id, disks, only, host, portBase } = given;
  const state = await newestState(folder, given);
  const record = state.committed.value;
  const stale = disks.find((disk) => !isCurrentDisk(record, disk));
  if (stale !== undefined) throw new Failure('conflict', 'folder-not-empty', staleText(stale.path));
  makeFolder(folder);
  saveMemberId(folder, id);
  await new SharedFiles(folder, silentLogger, readSettings).apply({}, record.files);
  await saveRecord(folder, state);
  saveMap(folder, decodeMap(record.map, 'the cluster record'));
  const own = record.members.find((member) => member.id === id)?.devices ?? [];
  const marks = [...own, ...disks].flatMap(({ id, mark }) =>
    mark === undefined ? [] : [[deviceName(id), mark] as const],
  );
  await writeDevicesInUse(folder, new Map(marks));
  linkDevices(folder, [], []);
  for (const device of own) await markMissing(folder, deviceName(device.id));
  for (const disk of disks) setLink(folder, deviceName(disk.id), disk.path);
  // What the member had promised in elections is lost with the folder.
  await (await openGuardStore(folder)).save({
    ...firstGuardState,
    hasLostVotes: true,
    rollbacks: 1,
  });
  const cluster = {
    formatVersion: dataFormatVersion,
    clusterId: record.map.clusterId,
    host,
    portBase,
  };
  const file = only === 'all' ? cluster : { ...cluster, only };
  writePrivate(folder.files, folder.path('pileus.json'), `${JSON.stringify(file, null, 2)}\n`);
}

/** The member that admits this member may have been restored from an older backup. */
async function newestState(
  folder: DataFolder,
  given: ReturningFolder,
): Promise<RecordCopy['state']> {
  const keys = clearKeysIn(given.state.committed.value.files);
  const copies = await readRecordCopies(
    folder,
    given.disks.map(({ path }) => path),
  );
  const decoded = copies.map((bytes) => decodeRecordCopy(bytes, keys));
  return (newestCopy([given, ...decoded]) ?? given).state;
}
