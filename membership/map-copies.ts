/**
 * Every device of this machine has a copy of the map, and of which disks are in use: `ring.json` beside its `device.json` (docs/formats/cluster-map.md). A data folder whose
 * `ring/` is gone, or was put back from a backup, is brought up to date by the newest of them: by an older ring, disks that came since would be no devices, and
 * those that were replaced since would be taken for old ones.
 */
import * as fs from 'node:fs';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Logger, messageOf, replaceWhole, systemDisk } from '#common';
import { type ClusterMap, decodeMap, encodeMap, loadMap, MapFile, saveMap } from './cluster-map.ts';
import type { DataFolder } from './data-folder.ts';
import { type DevicesInUse, readDevicesInUse, writeDevicesInUse } from './devices-in-use.ts';
import { noteRestored } from './kept-files.ts';

const Copy = Type.Object({
  version: Type.Literal(1),
  /** Rises with every change of the disks in use. */
  serial: Type.Integer({ minimum: 1 }),
  disks: Type.Record(Type.String(), Type.String()),
  map: MapFile,
});
type Copy = Static<typeof Copy>;

interface FoundCopy extends Copy {
  readonly device: string;
}

/** Before the disks are written down in `ring/`, so that no copy is ever behind that. A device that takes no copy is named in the log; the others have it. */
export async function copyMap(
  folder: DataFolder,
  map: ClusterMap,
  log: Logger,
  disks = readDevicesInUse(folder),
): Promise<void> {
  const found = copiesIn(folder, map.clusterId);
  const newest = newestOf(found);
  const wanted = Object.fromEntries(disks);
  const isSame = newest !== undefined && textOf(newest.disks) === textOf(wanted);
  const serial = (newest?.serial ?? 0) + (isSame ? 0 : 1);
  const copy: Copy = { version: 1, serial, disks: wanted, map: encodeMap(map) };
  const lacking = devicesIn(folder).filter((device) => {
    const own = found.find((one) => one.device === device);
    if (own?.serial === serial && own.map.epoch === map.epoch) return false;
    const identity = identityIn(folder, device);
    // Another cluster's, or a disk that was replaced and is back.
    return identity?.cluster === map.clusterId && (identity.mark ?? '') === (wanted[device] ?? '');
  });
  const text = `${JSON.stringify(copy)}\n`;
  await Promise.all(
    lacking.map(async (device) => {
      try {
        await writeLast(folder.path('devices', device, 'ring.json'), text);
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

/** Puts the map and the disks in use back when the devices have newer ones, and says so in the log and in `status`. */
export async function takeNewerMap(
  folder: DataFolder,
  clusterId: string,
  log: Logger,
): Promise<void> {
  const newest = newestOf(copiesIn(folder, clusterId));
  const epoch = loadMap(folder)?.epoch ?? 0;
  if (newest === undefined || newest.map.epoch <= epoch) return;
  saveMap(folder, decodeMap(newest.map, newest.device));
  await writeDevicesInUse(folder, new Map(Object.entries(newest.disks)));
  // It leads from the older ring to one that may be older as well.
  fs.rmSync(folder.path('ring', 'change.json'), { force: true });
  const told = `ring/map.json: was older (${epoch}) than the devices' (${newest.map.epoch}), taken from ${newest.device}`;
  noteRestored(folder, [told]);
  log.warn(told);
}

/** As `ring/` has them; where a disk is the one that the newest copy names, `ring/` is what is out of date. */
export function disksInUse(folder: DataFolder, clusterId: string): DevicesInUse {
  const known = Object.entries(newestOf(copiesIn(folder, clusterId))?.disks ?? {});
  const present = known.filter(([device, mark]) => identityIn(folder, device)?.mark === mark);
  return new Map([...known, ...readDevicesInUse(folder), ...present]);
}

function newestOf(copies: readonly FoundCopy[]): FoundCopy | undefined {
  return copies.toSorted((a, b) => b.map.epoch - a.map.epoch || b.serial - a.serial)[0];
}

function copiesIn(folder: DataFolder, clusterId: string): FoundCopy[] {
  return devicesIn(folder).flatMap((device) => {
    const copy = read(folder.path('devices', device, 'ring.json'));
    return Value.Check(Copy, copy) && copy.map.clusterId === clusterId ? [{ ...copy, device }] : [];
  });
}

const Identity = Type.Object({ cluster: Type.String(), mark: Type.Optional(Type.String()) });

function identityIn(folder: DataFolder, device: string): Static<typeof Identity> | undefined {
  const identity = read(folder.path('devices', device, 'device.json'));
  return Value.Check(Identity, identity) ? identity : undefined;
}

function devicesIn(folder: DataFolder): string[] {
  const devices = folder.path('devices');
  if (!fs.existsSync(devices)) return [];
  return fs.readdirSync(devices).filter((name) => /^d[1-9][0-9]{0,4}$/.test(name));
}

/** Undefined for what is not there or cannot be read: then other devices tell. */
function read(path: string): unknown {
  try {
    return JSON.parse(fs.readFileSync(path, 'utf8'));
  } catch {
    return undefined;
  }
}

const textOf = (disks: Readonly<Record<string, string>>) =>
  JSON.stringify(Object.entries(disks).sort());
