/**
 * Every device of this machine has a copy of the map, and of which disks are in use: `ring.json` beside its `device.json` (docs/formats/cluster-map.md). A data folder whose
 * `ring/` is gone, or was put back from a backup, is brought up to date by the newest of them: by an older ring, disks that came since would be no devices, and
 * those that were replaced since would be taken for old ones.
 */
import * as fs from 'node:fs';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { joinPath, KeyedLocks, type Logger, messageOf, replaceWhole, systemDisk } from '#common';
import { unlessHung } from '#common/system/unless-hung';
import { type ClusterMap, decodeMap, encodeMap, loadMap, MapFile, saveMap } from './cluster-map.ts';
import type { DataFolder } from './folder/data-folder.ts';
import { type DevicesInUse, readDevicesInUse, writeDevicesInUse } from './folder/devices-in-use.ts';
import { keepDeviceFiles, noteRestored } from './folder/kept-files.ts';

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

/** What a device's folder says. A file that is missing, unreadable or late is left out. */
interface DeviceFiles {
  readonly device: string;
  readonly copy: unknown;
  readonly identity: Static<typeof Identity> | undefined;
}

/** An older map must not be written after a newer one. */
const copying = new KeyedLocks();

/** Before the disks are written down in `ring/`, so that no copy is ever behind that. A device that takes no copy is named in the log; the others have it. */
export function copyMap(
  folder: DataFolder,
  map: ClusterMap,
  log: Logger,
  disks = readDevicesInUse(folder),
): Promise<void> {
  return copying.within(folder.root, () => copyNow(folder, { map, disks }, log));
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
    // Another cluster's, or a disk that was replaced and is back.
    return (
      identity?.cluster === map.clusterId && (identity.mark ?? '') === (expected[device] ?? '')
    );
  });
  const text = `${JSON.stringify(copy)}\n`;
  await Promise.all(
    lacking.map(async ({ device }) => {
      const path = folder.path('devices', device);
      const write = () => writeLast(joinPath(path, 'ring.json'), text).then(() => true);
      try {
        if ((await unlessHung(path, write)) === undefined)
          log.warn({ device }, 'could not copy the ring to the device: its disk does not answer');
      } catch (error) {
        log.warn({ device }, `could not copy the ring to the device: ${messageOf(error)}`);
      }
    }),
  );
}

/** What is to be written next, by path, while something is being written there. */
const waiting = new Map<string, string | undefined>();

/** One after the other, and of those that wait the last one only: a disk that hangs holds up nothing but its own copy. */
async function writeLast(path: string, text: string): Promise<void> {
  const isBusy = waiting.has(path);
  waiting.set(path, text);
  if (isBusy) return;
  try {
    for (let next: string | undefined = text; next !== undefined; next = waiting.get(path)) {
      waiting.set(path, undefined);
      await replaceWhole(systemDisk, path, Buffer.from(next));
    }
  } finally {
    waiting.delete(path);
  }
}

/**
 * Runs before devices open. Restores their identities from `kept/`, and puts the map and the disks
 * in use back when the devices have newer ones, which it says in the log and in `status`.
 */
export async function takeNewerMap(
  folder: DataFolder,
  clusterId: string,
  log: Logger,
): Promise<void> {
  await keepDeviceFiles(folder);
  const newest = newestOf(copiesIn(await readDevices(folder), clusterId));
  const epoch = loadMap(folder)?.epoch ?? 0;
  if (newest === undefined || newest.map.epoch <= epoch) return;
  saveMap(folder, decodeMap(newest.map, newest.device));
  await writeDevicesInUse(folder, new Map(Object.entries(newest.disks)));
  // It leads from the older ring to one that may be older as well.
  fs.rmSync(folder.path('ring', 'change.json'), { force: true });
  const note = `ring/map.json: was older (${epoch}) than the devices' (${newest.map.epoch}), taken from ${newest.device}`;
  noteRestored(folder, [note]);
  log.warn(note);
}

/** As `ring/` has them; where a disk is the one that the newest copy names, `ring/` is what is out of date. */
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
      const readFile = (name: string) => unlessHung(path, () => read(joinPath(path, name)));
      const [copy, identity] = [await readFile('ring.json'), await readFile('device.json')];
      return { device, copy, identity: Value.Check(Identity, identity) ? identity : undefined };
    }),
  );
}

function devicesIn(folder: DataFolder): string[] {
  const devices = folder.path('devices');
  if (!fs.existsSync(devices)) return [];
  return fs.readdirSync(devices).filter((name) => /^d[1-9][0-9]{0,4}$/.test(name));
}

/** Undefined for what is not there or cannot be read: then other devices tell. */
async function read(path: string): Promise<unknown> {
  try {
    return JSON.parse(await fs.promises.readFile(path, 'utf8'));
  } catch {
    return undefined;
  }
}

const textOf = (disks: Readonly<Record<string, string>>) =>
  JSON.stringify(Object.entries(disks).sort());
