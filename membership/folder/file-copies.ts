/**
 * Copies of the essential small files in `kept/`: the cluster file, the map, keys and device
 * identities. A file is corrupt if its content changed while its modification time did not, or if a
 * sector of it became zeroes or cannot be read. It is then restored from its copy.
 */

import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { WorkObservers } from '#common';
import type { Clock } from '#common/clock';
import { systemCodeOf } from '#common/failure';
import type { Logger } from '#common/log';
import { unlessHung } from '#common/system/unless-hung';
import { type RunningJob, startJob } from '#common/work/jobs';
import { type DataFolder, entriesOf, writePrivate } from './data-folder.ts';
import { isOutOfSpace } from './space-reserve.ts';

const magic = 'pileus-kept 1';
const fileBytesMax = 16 * 1024 * 1024;
const sectorBytes = 512;
const restoredMax = 20;
const everyMs = 20_000;
/** Modification times are coarse, so a new file can change again with the same time. */
const settledMs = 2_000;

interface Version {
  readonly changed: string;
  readonly content: Buffer;
}

/** A file with a bad sector has no content. */
type Reading = Version | { readonly changed: string; readonly content: undefined };

interface Occasion {
  /** No later scrub follows, so a file that has just changed is copied too, without its time. */
  readonly isStopping?: boolean;
}

/** Restores corrupt files and copies changed ones. Returns the names of the restored files. */
export function scrubFiles(folder: DataFolder, when: Occasion = {}): string[] {
  if (!isOurs(folder)) return [];
  // An operator deletes such a file to be rid of its secrets.
  for (const name of entriesOf(folder.files, folder.path('kept', 'files')))
    if (name.endsWith('.yaml') && !folder.files.existsSync(folder.path(name)))
      folder.files.rmSync(folder.path('kept', 'files', name));
  const restored = namesIn(folder).filter((name) =>
    keepFile(folder, name, readFile(folder, folder.path(name)), when),
  );
  if (restored.length > 0) noteRestored(folder, restored);
  return restored;
}

/**
 * Like `scrubFiles`, for the devices' identities and slices. A disk that hangs or fails is skipped.
 */
export async function scrubDeviceFiles(folder: DataFolder, when: Occasion = {}): Promise<string[]> {
  if (!isOurs(folder)) return [];
  const restored: string[] = [];
  await Promise.all(
    entriesOf(folder.files, folder.path('devices')).map(async (device) => {
      const path = folder.path('devices', device);
      const files = await unlessHung(path, () => readDeviceFiles(folder, path), folder.clock);
      for (const [file, current] of files ?? []) {
        const name = `devices/${device}/${file}`;
        try {
          if (keepFile(folder, name, current, when)) restored.push(name);
        } catch (error) {
          // The disk refuses the restored file. The device reports that, or its corrupt identity.
          if (systemCodeOf(error) === undefined) throw error;
        }
      }
    }),
  );
  if (restored.length > 0) noteRestored(folder, restored);
  return restored;
}

const isOurs = (folder: DataFolder): boolean =>
  ['pileus.json', 'ring/map.json'].some((name) => folder.files.existsSync(folder.path(name)));

export function noteRestored(folder: DataFolder, names: readonly string[]): void {
  const now = new Date(folder.clock.nowUs() / 1000).toISOString();
  const lines = names.map((name) => `${now} ${name}`);
  const known = [...restoredFiles(folder), ...lines].slice(-restoredMax);
  folder.files.mkdirSync(folder.path('kept'), { recursive: true, mode: 0o700 });
  writePrivate(folder.files, folder.path('kept', 'restored'), `${known.join('\n')}\n`);
}

/** The most recently restored files, each as a time and a name. */
export function restoredFiles(folder: DataFolder): string[] {
  const content = readFile(folder, folder.path('kept', 'restored'))?.content;
  return content?.toString().split('\n').filter(Boolean) ?? [];
}

export function startFileScrubber(
  folder: DataFolder,
  clock: Clock,
  log: Logger,
  observers: WorkObservers,
): Pick<RunningJob, 'stop'> {
  const step = async () => {
    // Once the page cache has dropped the file, reading it would wake a resting disk.
    const ofDevices = observers.idleness?.isIdle === true ? [] : await scrubDeviceFiles(folder);
    for (const name of [...scrubFiles(folder), ...ofDevices])
      log.error({ name }, 'restored a corrupt file of the data folder from its copy');
    return 'idle' as const;
  };
  const pace = { restRatio: 0, idleMs: everyMs, isPoll: true };
  const job = startJob({ name: 'kept-files', step }, { clock, log, observers, ...pace });
  return {
    stop: async () => {
      await job.stop();
      scrubFiles(folder, { isStopping: true });
      await scrubDeviceFiles(folder, { isStopping: true });
    },
  };
}

function namesIn(folder: DataFolder): string[] {
  const below = (part: string) =>
    entriesOf(folder.files, folder.path(part)).map((name) => `${part}/${name}`);
  const files = [
    'pileus.json',
    'member-id',
    ...entriesOf(folder.files, folder.root).filter((name) => /^(?!clouds\.).*\.yaml$/.test(name)),
    ...below('ring'),
    ...below('secrets'),
    ...below('replicator'),
  ];
  return files.filter((name) => !name.endsWith('.new'));
}

/** Returns true if the file was restored. */
function keepFile(
  folder: DataFolder,
  name: string,
  current: Reading | undefined,
  { isStopping = false }: Occasion,
): boolean {
  const path = folder.path(name);
  const copyPath = folder.path('kept', 'files', name);
  if (current === undefined) return false;
  const copy = readCopy(folder, copyPath);
  const isSame = copy !== undefined && current.content?.equals(copy.content) === true;
  if (isSame && copy?.changed === current.changed) return false;
  const isRotten = !isSame && copy !== undefined && isDamaged(current, copy);
  if (isRotten) writePrivate(folder.files, path, copy.content);
  const now = isRotten ? readFile(folder, path) : current;
  if (now?.content === undefined) return isRotten;
  if (isSettled(folder, now)) writeCopy(folder, copyPath, now);
  else if (isStopping) writeCopy(folder, copyPath, { ...now, changed: '0' });
  return isRotten;
}

/** An unreadable file with another time than its copy stays, because the error may pass. */
function isDamaged(current: Reading, copy: Version): boolean {
  if (copy.changed === current.changed) return true;
  return current.content !== undefined && hasZeroedSector(current);
}

function unlessBadSector(error: unknown): undefined {
  if (systemCodeOf(error) !== 'EIO') throw error;
}

/**
 * No file of the folder has a sector of zeroes. File systems leave such sectors behind after a
 * crash, too.
 */
function hasZeroedSector({ content }: Version): boolean {
  for (let at = 0; at < content.length; at += sectorBytes) {
    const sector = content.subarray(at, at + sectorBytes);
    // A compressed file can end with a few zeroes.
    if ((at === 0 || sector.length > 8) && !sector.some(Boolean)) return true;
  }
  return false;
}

function isSettled(folder: DataFolder, { changed }: Version): boolean {
  return folder.clock.nowUs() / 1000 - Number(BigInt(changed) / 1_000_000n) > settledMs;
}

/** Undefined if the path is missing, is not a regular file, or is too large. */
function readFile(folder: DataFolder, path: string): Reading | undefined {
  let file: number;
  try {
    file = folder.files.openSync(path, 'r');
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(systemCodeOf(error) ?? '')) return undefined;
    throw error;
  }
  try {
    const stat = folder.files.fstatSync(file, { bigint: true });
    if (!stat.isFile() || stat.size > fileBytesMax) return undefined;
    const changed = String(stat.mtimeNs);
    try {
      return { changed, content: folder.files.readFileSync(file) };
    } catch (error) {
      return { changed, content: unlessBadSector(error) };
    }
  } finally {
    folder.files.closeSync(file);
  }
}

/** The stores of a device are numbered without gaps, and each has an identity. */
async function readDeviceFiles(folder: DataFolder, device: string): Promise<Map<string, Reading>> {
  const files = new Map<string, Reading>();
  const add = async (name: string) => {
    const version = await readDeviceFile(folder, join(device, name));
    if (version !== undefined) files.set(name, version);
    return version !== undefined;
  };
  await add('device.json');
  if (await add('slices.json'))
    for (let store = 1; await add(`stores/${store}/device.json`);) store++;
  return files;
}

async function readDeviceFile(folder: DataFolder, path: string): Promise<Reading | undefined> {
  try {
    await using file = await folder.files.promises.open(path, 'r');
    const stat = await file.stat({ bigint: true });
    if (!stat.isFile() || stat.size > fileBytesMax) return undefined;
    return { changed: String(stat.mtimeNs), content: await file.readFile().catch(unlessBadSector) };
  } catch (error) {
    // The device itself reports what is wrong with its disk.
    if (systemCodeOf(error) === undefined) throw error;
    return undefined;
  }
}

function readCopy(folder: DataFolder, path: string): Version | undefined {
  const bytes = readFile(folder, path)?.content;
  const end = bytes?.indexOf('\n') ?? -1;
  if (bytes === undefined || end < 0) return undefined;
  const [changed = '', sum] = bytes.toString('latin1', magic.length + 1, end).split(' ');
  const content = bytes.subarray(end + 1);
  return sum === sumOf(changed, content) ? { changed, content } : undefined;
}

function writeCopy(folder: DataFolder, path: string, { changed, content }: Version): void {
  const head = Buffer.from(`${magic} ${changed} ${sumOf(changed, content)}\n`);
  try {
    folder.files.mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writePrivate(folder.files, path, Buffer.concat([head, content]));
  } catch (error) {
    // A full disk must not fail a start. `status` reports it, and the next scrub makes the copy.
    if (!isOutOfSpace(error)) throw error;
  }
}

function sumOf(changed: string, content: Buffer): string {
  return crc32(content, crc32(changed)).toString(16);
}
