/**
 * The copy of the map and of the disks in use on every local device: `ring.json`
 * (docs/formats/cluster-map.md). If `ring/` is missing or was restored from a backup, the newest
 * copy replaces it. An older ring would ignore the disks added since, and treat their replacements
 * as stale.
 */

import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import {
  type Disk,
  joinPath,
  KeyedLocks,
  type Logger,
  memoizeWeakly,
  messageOf,
  replaceWhole,
} from '#common';
import { unlessHung } from '#common/system/unless-hung';
import { type ClusterMap, decodeMap, encodeMap, loadMap, MapFile, saveMap } from './cluster-map.ts';
import { type DataFolder, entriesOf } from './folder/data-folder.ts';
import { type DevicesInUse, readDevicesInUse, writeDevicesInUse } from './folder/devices-in-use.ts';
import { noteRestored, scrubDeviceFiles } from './folder/file-copies.ts';

const Copy = Type.Object({
  version: Type.Literal(1),
  /** Rises with every change of the disks in use. */
  serial: Type.Integer({ minimum: 1 }),
  disks: Type.Record(Type.String(), Type.String()),
  map: MapFile,
});
type Copy = Static<typeof Copy>;

interface StoredCopy extends Copy {
  readonly device: string;
}

/** The files in a device's folder. A file that is missing, unreadable or slow is omitted. */
interface DeviceFiles {
  readonly device: string;
  readonly copy: unknown;
  readonly identity: Static<typeof Identity> | undefined;
}

/** An older map must not be written after a newer one. */
const copyingOn = memoizeWeakly<Disk, KeyedLocks>(() => new KeyedLocks());

/**
 * Runs before `ring/` records the disks, so that the copies are never older than `ring/`. A device
 * that cannot store its copy is logged.
 */
export function copyMap(
  folder: DataFolder,
  map: ClusterMap,
  log: Logger,
  disks = readDevicesInUse(folder),
): Promise<void> {
  return copyingOn(folder.disk).within(folder.root, () => copyNow(folder, { map, disks }, log));
}

async function copyNow(
  folder: DataFolder,
  { map, disks }: { readonly map: ClusterMap; readonly disks: DevicesInUse },
  log: Logger,
): Promise<void> {
  const files = await readDevices(folder);
  const stored = copiesIn(files, map.clusterId);
  const newest = newestOf(stored);
  const expected = Object.fromEntries(disks);
  const isSame = newest !== undefined && textOf(newest.disks) === textOf(expected);
  const serial = (newest?.serial ?? 0) + (isSame ? 0 : 1);
  const copy: Copy = { version: 1, serial, disks: expected, map: encodeMap(map) };
  const lacking = files.filter(({ device, identity }) => {
    const own = stored.find((one) => one.device === device);
    if (own?.serial === serial && own.map.epoch === map.epoch) return false;
    // Skips the disks of other clusters, and replaced disks that have returned.
    return (
      identity?.cluster === map.clusterId && (identity.mark ?? '') === (expected[device] ?? '')
    );
  });
  const text = `${JSON.stringify(copy)}\n`;
  await Promise.all(
    lacking.map(async ({ device }) => {
      const path = folder.path('devices', device);
      const write = () =>
        writeLast(folder.disk, joinPath(path, 'ring.json'), text).then(() => true);
      try {
        if ((await unlessHung(path, write, folder.clock)) === undefined)
          log.warn({ device }, 'could not copy the ring to the device: its disk does not answer');
      } catch (error) {
        log.warn({ device }, `could not copy the ring to the device: ${messageOf(error)}`);
      }
    }),
  );
}

/** The next content for each path that is being written. */
const waitingOn = memoizeWeakly<Disk, Map<string, string | undefined>>(() => new Map());

/** Serializes the writes to one path and skips superseded ones. A hung disk blocks no other. */
async function writeLast(disk: Disk, path: string, text: string): Promise<void> {
  const waiting = waitingOn(disk);
  const isBusy = waiting.has(path);
  waiting.set(path, text);
  if (isBusy) return;
  try {
    for (let next: string | undefined = text; next !== undefined; next = waiting.get(path)) {
      waiting.set(path, undefined);
      await replaceWhole(disk, path, Buffer.from(next));
    }
  } finally {
    waiting.delete(path);
  }
}

/**
 * Runs before the devices open. Restores their identities from `kept/`, and the map and the disks
 * in use if the devices have newer ones. The log and `status` report that.
 */
export async function restoreNewerMap(
  folder: DataFolder,
  clusterId: string,
  log: Logger,
): Promise<void> {
  await scrubDeviceFiles(folder);
  const newest = newestOf(copiesIn(await readDevices(folder), clusterId));
  const epoch = loadMap(folder)?.epoch ?? 0;
  if (newest === undefined || newest.map.epoch <= epoch) return;
  saveMap(folder, decodeMap(newest.map, newest.device));
  await writeDevicesInUse(folder, new Map(Object.entries(newest.disks)));
  // The ring change belongs to the older ring, and its target may be outdated too.
  folder.files.rmSync(folder.path('ring', 'change.json'), { force: true });
  const note = `ring/map.json: was older (${epoch}) than the devices' (${newest.map.epoch}), taken from ${newest.device}`;
  noteRestored(folder, [note]);
  log.warn(note);
}

export interface MapOfDisks {
  readonly map: ClusterMap;
  readonly marks: DevicesInUse;
}

/** The newest copy in these folders, for a machine that has no data folder. */
export async function findMapOfDisks(
  folder: DataFolder,
  clusterId: string,
  paths: readonly string[],
): Promise<MapOfDisks | undefined> {
  const readOne = async (device: string) => {
    const copy = await read(folder, joinPath(device, 'ring.json'));
    return { device, copy, identity: undefined };
  };
  const newest = newestOf(copiesIn(await Promise.all(paths.map(readOne)), clusterId));
  if (newest === undefined) return undefined;
  return {
    map: decodeMap(newest.map, newest.device),
    marks: new Map(Object.entries(newest.disks)),
  };
}

/** The disks in `ring/`, corrected where the newest copy names the disk that is present. */
export async function disksInUse(folder: DataFolder, clusterId: string): Promise<DevicesInUse> {
  const files = await readDevices(folder);
  const known = Object.entries(newestOf(copiesIn(files, clusterId))?.disks ?? {});
  const present = known.filter(([name, mark]) =>
    files.some(({ device, identity }) => device === name && identity?.mark === mark),
  );
  return new Map([...known, ...readDevicesInUse(folder), ...present]);
}

function newestOf(copies: readonly StoredCopy[]): StoredCopy | undefined {
  return copies.toSorted((a, b) => b.map.epoch - a.map.epoch || b.serial - a.serial)[0];
}

function copiesIn(files: readonly DeviceFiles[], clusterId: string): StoredCopy[] {
  return files.flatMap(({ device, copy }) =>
    Value.Check(Copy, copy) && copy.map.clusterId === clusterId ? [{ ...copy, device }] : [],
  );
}

const Identity = Type.Object({ cluster: Type.String(), mark: Type.Optional(Type.String()) });

function readDevices(folder: DataFolder): Promise<DeviceFiles[]> {
  return Promise.all(
    devicesIn(folder).map(async (device) => {
      const path = folder.path('devices', device);
      const readFile = (name: string) =>
        unlessHung(path, () => read(folder, joinPath(path, name)), folder.clock);
      const [copy, identity] = [await readFile('ring.json'), await readFile('device.json')];
      return { device, copy, identity: Value.Check(Identity, identity) ? identity : undefined };
    }),
  );
}

function devicesIn(folder: DataFolder): string[] {
  return entriesOf(folder.files, folder.path('devices')).filter((name) =>
    /^d[1-9][0-9]{0,4}$/.test(name),
  );
}

/** Undefined for a missing or unreadable file. The other devices have copies. */
async function read(folder: DataFolder, path: string): Promise<unknown> {
  try {
    return JSON.parse(await folder.files.promises.readFile(path, 'utf8'));
  } catch {
    return undefined;
  }
}

const textOf = (disks: Readonly<Record<string, string>>) =>
  JSON.stringify(Object.entries(disks).sort());
