/**
 * Writes the data folder of a single machine that has lost its own, from its data disks. With a
 * copy of its record, the keys and settings return. Without such a copy, the start creates a new
 * administrator. `pileus.json` comes last, so an interrupted attempt starts over.
 */

import { dirname } from 'node:path';
import { Failure } from '#common';
import { ownDevices, saveMap } from '#membership/cluster-map';
import { examineFolder } from '#membership/disks/device-folder';
import { type FoundDisk, findDisks } from '#membership/disks/disk-identity';
import { markMissing } from '#membership/disks/expected-mounts';
import { machineOf } from '#membership/disks/machine-record';
import { checkUnshared } from '#membership/disks/new-disks';
import type { RecordCopy } from '#membership/disks/record-copies';
import { beginsInDataFolder } from '#membership/disks/second-replica';
import { type ClusterFile, dataFormatVersion } from '#membership/folder/cluster-file';
import { fromDisksMarkerPath, noteKeyExported } from '#membership/folder/data-disk-markers';
import { type DataFolder, writePrivate } from '#membership/folder/data-folder';
import { deviceName } from '#membership/folder/device-name';
import { writeDevicesInUse } from '#membership/folder/devices-in-use';
import { setLink, staleText } from '#membership/folder/link-device';
import { type KeyLine, saltOf } from '#membership/keys/key-files';
import { findMapOfDisks, type MapOfDisks } from '#membership/map-copies';
import { portBaseDefault } from '#membership/ports';
import { type CloudStartOptions, makeFolder } from './start-check.ts';

export interface ReturningMachine extends MapOfDisks {
  readonly disks: readonly FoundDisk[];
  readonly newDisk: Pick<FoundDisk, 'id' | 'path'> | undefined;
  readonly masterKey: KeyLine | undefined;
  readonly copy: RecordCopy | undefined;
}

export const isAlone = ({ map }: MapOfDisks): boolean => map.nodes.length === 0;

/**
 * The one empty folder that takes the place of a single machine's one missing device. A data
 * folder on a data disk is lost together with a device.
 */
export async function findNewDisk(
  folder: DataFolder,
  { devices = [], allowShared }: CloudStartOptions,
): Promise<ReturningMachine['newDisk']> {
  const disks = await findDisks(folder, devices);
  const ring = disks[0] && (await findMapOfDisks(folder, disks[0].clusterId, devices));
  if (ring === undefined || !isAlone(ring) || ring.map.ring.replicaCount < 2) return undefined;
  const [id, ...moreIds] = ownDevices(ring.map).filter(
    (one) => !disks.some(({ id }) => id === one),
  );
  const [path, ...morePaths] = devices.filter((one) => !disks.some(({ path }) => path === one));
  if (id === undefined || path === undefined || moreIds.length + morePaths.length > 0)
    return undefined;
  const folders = await Promise.all(devices.map((one) => examineFolder(one, folder)));
  if (folders[devices.indexOf(path)]?.holds !== 'nothing') return undefined;
  if (allowShared !== true) checkUnshared(folders, { home: undefined });
  return { id, path };
}

export async function writeReturningMachine(
  folder: DataFolder,
  { map, marks, disks, newDisk, masterKey, copy }: ReturningMachine,
  choice: CloudStartOptions,
): Promise<void> {
  const own = ownDevices(map);
  const stale = disks.find(
    ({ id, mark }) => !own.includes(id) || (marks.get(deviceName(id)) || mark) !== mark,
  );
  if (stale !== undefined) throw new Failure('conflict', 'folder-not-empty', staleText(stale.path));
  const missing = own.filter((id) => ![...disks, newDisk].some((one) => one?.id === id));
  const isRefilled = beginsInDataFolder(map.ring, missing);
  makeFolder(folder);
  const write = (path: string, content: string | Buffer) => {
    folder.files.mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writePrivate(folder.files, path, content);
  };
  write(fromDisksMarkerPath(folder), masterKey === undefined ? '' : 'master-key\n');
  const record = copy?.state.committed.value;
  for (const [name, content] of Object.entries(record?.files ?? {})) {
    // A ring change belongs to its map. The operator may have put other settings there already.
    const isOutdated = name === 'ring/change.json' && record?.map.epoch !== map.epoch;
    const isChosen = name.endsWith('.yaml') && folder.files.existsSync(folder.path(name));
    if (!isOutdated && !isChosen) write(folder.path(name), Buffer.from(content, 'base64'));
  }
  if (masterKey !== undefined) {
    write(folder.path('secrets', 'salt'), `${saltOf(masterKey)}\n`);
    noteKeyExported(folder);
  }
  await writeDevicesInUse(folder, marks);
  saveMap(folder, map);
  for (const id of own) {
    const [name, disk] = [deviceName(id), [...disks, newDisk].find((one) => one?.id === id)];
    if (disk === undefined && !isRefilled) await markMissing(folder, name);
    if (disk !== undefined && dirname(disk.path) !== folder.path('devices'))
      setLink(folder, name, disk.path);
  }
  const { firstFormatVersion, ...address } = (record && machineOf(record)) ?? {
    host: '127.0.0.1',
    portBase: portBaseDefault,
  };
  const file: ClusterFile = {
    formatVersion: dataFormatVersion,
    ...(firstFormatVersion !== undefined && { firstFormatVersion }),
    clusterId: map.clusterId,
    host: choice.host ?? address.host,
    portBase: choice.portBase ?? address.portBase,
    ...((copy?.only ?? choice.only) === 'storage' && { only: 'storage' }),
  };
  write(folder.path('pileus.json'), `${JSON.stringify(file, null, 2)}\n`);
}
