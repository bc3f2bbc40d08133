/** Shared memory mapped from tmpfs files. It survives a process crash, but not a power loss. */

import * as fs from 'node:fs';
import { uptime } from 'node:os';
import { dirname, relative } from 'node:path';
import type { Clock } from './clock.ts';
import { type Disk, joinPath, readWhole, replaceWhole } from './disk.ts';
import { Failure, isFailure, systemCodeOf } from './failure.ts';
import { ifThere } from './if-there.ts';
import type { Logger } from './log.ts';
import { type Random, randomHex } from './random.ts';
import { openDescriptor } from './system/descriptor.ts';
import { isInImage } from './system/environment.ts';
import { loadMapping, type Mapping } from './system/mapping.ts';
import { pollUntil } from './time/poll.ts';

export interface KeptMemory {
  /** The tmpfs directory, for `joinKeptMemory`. */
  readonly path: string;
  /** False in a container, whose tmpfs is discarded when its main process ends. */
  readonly outlivesProcess: boolean;
  /** The tmpfs directory was removed at run time, so nothing survives a crash any more. */
  readonly isLost: boolean;
  /** The previous process's memory is gone, although the machine has not restarted since. */
  readonly wasLost: boolean;
  /** The space that is left in the tmpfs. */
  freeBytes(): number;
  /** Creates zeroed memory under an unused name; undefined if there is no space. */
  make(name: string, bytes: number): Buffer | undefined;
  /** Unlinks the name, if it exists. Existing mappings stay usable. */
  remove(name: string): void;
  /** All names, including those that other processes created. */
  list(): string[];
  /** Copies from `position` into `target`, and returns the number of bytes. */
  read(name: string, target: Uint8Array, position: number): number;
  /** Removes the tmpfs directory if it is empty. */
  close(): void;
}

export interface KeptMemoryOptions {
  readonly disk: Disk;
  /** The folder on disk that names the memory. Memory whose folder stays gone is removed. */
  readonly folder: string;
  readonly random: Random;
  readonly clock: Clock;
  readonly log: Logger;
  /** The mount point of the tmpfs. */
  readonly place?: string;
}

const prefix = 'pileus-';
const nameFile = 'memory';
const holderFile = 'holder';
/** The device and inode of the folder, which a rename keeps and a copy does not. */
const inodeFile = 'holder-inode';
/** The machine's uptime in seconds when the folder was first missed. */
const missedFile = 'holder-missed';
/** A folder that was moved has this long to be opened again. */
const orphanKeptS = 600;
/** A killed process holds its lock until it has exited. */
const patienceMs = 60_000;
const pollMs = 50;

/** Logs a warning and returns undefined if the system has no such memory. */
export async function openKeptMemory(options: KeptMemoryOptions): Promise<KeptMemory | undefined> {
  const { place = '/dev/shm', log } = options;
  try {
    const mapping = loadMapping();
    const own = await ownFolder(options, place, mapping);
    removeOrphans(place, mapping, log);
    return new MappedFiles(own, mapping);
  } catch (error) {
    if (isFailure(error) && error.code === 'memory-held') throw error;
    log.warn(
      { err: error, place },
      'shared memory is unavailable; unflushed writes will not survive a crash',
    );
    return undefined;
  }
}

/** For another thread of the process that has opened the memory, and that closes it last. */
export function joinKeptMemory(path: string): KeptMemory {
  return new MappedFiles({ path, holder: undefined, wasLost: false }, loadMapping());
}

/** Locks the directory that the folder names. A copied folder gets a new directory. */
async function ownFolder(
  options: KeptMemoryOptions,
  root: string,
  mapping: Mapping,
): Promise<Held> {
  const { disk, folder, random, clock } = options;
  await disk.makeDirectory(folder);
  const known = await nameIn(disk, folder);
  const isGone = known !== undefined && !fs.existsSync(joinPath(root, known, holderFile));
  if (known !== undefined && !isGone && !isOfAnotherFolder(joinPath(root, known), known, folder)) {
    const holder = await holdWhenFree(options, joinPath(root, known), mapping);
    if (holder !== undefined)
      return { path: joinPath(root, known), holder, folder, wasLost: false };
  }
  const bootMs = clock.nowUs() / 1000 - uptime() * 1000;
  const wasLost = isGone && fs.statSync(joinPath(folder, nameFile)).mtimeMs > bootMs;
  const name = `${prefix}${randomHex(random, 16)}`;
  const path = joinPath(root, name);
  fs.mkdirSync(path, { mode: 0o700 });
  const holder = await holdWhenFree(options, path, mapping);
  if (holder === undefined) {
    const message = 'New shared memory is already locked by another process. Report this as a bug';
    throw new Failure('bug', 'memory-taken', message);
  }
  await replaceWhole(disk, joinPath(folder, nameFile), Buffer.from(name));
  return { path, holder, folder, wasLost };
}

/**
 * Undefined if the original of this folder holds the memory. Starting without the memory would lose
 * writes.
 */
async function holdWhenFree(
  { folder, clock }: KeptMemoryOptions,
  path: string,
  mapping: Mapping,
): Promise<number | undefined> {
  const inode = ifThere(() => fs.readFileSync(joinPath(path, inodeFile), 'latin1'));
  if (inode !== undefined && inode !== inodeOf(folder)) return hold(path, folder, mapping);
  const polling = { clock, everyMs: pollMs, limitMs: patienceMs };
  const holder = await pollUntil(polling, () => hold(path, folder, mapping));
  if (holder !== undefined) return holder;
  const message = `An earlier process still holds the unflushed volume writes of this data folder. Find it with \`fuser ${joinPath(path, holderFile)}\`, end it, and start again`;
  throw new Failure('conflict', 'memory-held', message);
}

function inodeOf(folder: string): string {
  const { dev, ino } = fs.statSync(folder, { bigint: true });
  return `${dev}:${ino}`;
}

/**
 * True if another folder still names the memory. A renamed folder is gone, so it keeps its memory.
 */
function isOfAnotherFolder(path: string, name: string, folder: string): boolean {
  try {
    const holder = fs.readFileSync(joinPath(path, holderFile), 'utf8');
    if (holder === '' || nameNow(holder) !== name) return false;
    // One folder may have several paths.
    const [theirs, ours] = [fs.statSync(holder), fs.statSync(folder)];
    return theirs.dev !== ours.dev || theirs.ino !== ours.ino;
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT') return false;
    throw error;
  }
}

async function nameIn(disk: Disk, folder: string): Promise<string | undefined> {
  try {
    const name = (await readWhole(disk, joinPath(folder, nameFile), 100)).toString('latin1');
    return /^pileus-[0-9a-f]{32}$/.test(name) ? name : undefined;
  } catch (error) {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
}

interface Held {
  readonly path: string;
  /** The descriptor that holds the lock. */
  readonly holder: number | undefined;
  /** The folder that names the memory. Unset in the other threads. */
  readonly folder?: string;
  readonly wasLost: boolean;
}

/** Locks the memory while the returned file is open; undefined if another process has it. */
function hold(path: string, folder: string, mapping: Mapping): number | undefined {
  const file = fs.openSync(joinPath(path, holderFile), 'a+', 0o600);
  if (!mapping.lock(file)) {
    fs.closeSync(file);
    return undefined;
  }
  fs.ftruncateSync(file, 0);
  fs.writeSync(file, folder);
  fs.writeFileSync(joinPath(path, inodeFile), inodeOf(folder));
  fs.rmSync(joinPath(path, missedFile), { force: true });
  return file;
}

/** Otherwise the shared memory of deleted or superseded folders would stay until a reboot. */
function removeOrphans(root: string, mapping: Mapping, log: Logger): void {
  for (const name of fs.readdirSync(root).filter((one) => one.startsWith(prefix)))
    try {
      removeOrphan(joinPath(root, name), name, mapping);
    } catch (error) {
      // The entry is being created or removed, or is not ours: any user can write there.
      if (systemCodeOf(error) === undefined) throw error;
      log.debug({ err: error, name }, 'skipped the cleanup of shared memory');
    }
}

function removeOrphan(path: string, name: string, mapping: Mapping): void {
  const stats = fs.lstatSync(path);
  if (!stats.isDirectory() || stats.uid !== process.geteuid?.()) return;
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
  using file = openDescriptor(joinPath(path, holderFile), O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  if (!mapping.lock(file.fd)) return;
  const folder = fs.readFileSync(file.fd, 'utf8');
  if (nameNow(folder) === name || isRenamed(folder, name)) return;
  if (namesIn(path).length > 0 && missedForS(path) < orphanKeptS) return;
  fs.rmSync(path, { recursive: true, force: true });
}

/** Whether the folder, or one above it, is now under another name in the same directory. */
function isRenamed(folder: string, name: string): boolean {
  let gone = folder;
  if (folder === '' || fs.existsSync(folder)) return false;
  while (!fs.existsSync(dirname(gone))) gone = dirname(gone);
  return fs.readdirSync(dirname(gone)).some((sibling) => {
    const moved = joinPath(dirname(gone), sibling, relative(gone, folder) || '.');
    return fs.existsSync(joinPath(moved, nameFile)) && nameNow(moved) === name;
  });
}

/** By uptime, which no change of the clock affects and which the tmpfs does not outlive. */
function missedForS(path: string): number {
  const file = joinPath(path, missedFile);
  if (!fs.existsSync(file)) fs.writeFileSync(file, String(uptime()));
  return uptime() - Number(fs.readFileSync(file, 'latin1'));
}

function namesIn(path: string): string[] {
  return (ifThere(() => fs.readdirSync(path)) ?? []).filter((name) => !name.startsWith(holderFile));
}

function nameNow(folder: string): string | undefined {
  return ifThere(() => fs.readFileSync(joinPath(folder, nameFile), 'latin1'));
}

const fullCodes = ['ENOSPC', 'EDQUOT', 'ENOMEM'];

class MappedFiles implements KeptMemory {
  readonly outlivesProcess = !isInImage();
  isLost = false;
  readonly wasLost: boolean;
  private readonly own: Held;
  private readonly mapping: Mapping;

  constructor(own: Held, mapping: Mapping) {
    this.own = own;
    this.wasLost = own.wasLost;
    this.mapping = mapping;
  }

  get path(): string {
    return this.own.path;
  }

  freeBytes(): number {
    const space = ifThere(() => fs.statfsSync(this.own.path));
    return space === undefined ? 0 : space.bavail * space.bsize;
  }

  make(name: string, bytes: number): Buffer | undefined {
    let file: number;
    try {
      file = fs.openSync(joinPath(this.own.path, name), 'wx+', 0o600);
    } catch (error) {
      // With RemoveIPC, systemd deletes an ordinary user's shared memory at logout.
      const code = systemCodeOf(error);
      if (code === undefined) throw error;
      this.isLost ||= !fullCodes.includes(code);
      return undefined;
    }
    try {
      if (bytes === 0) return Buffer.alloc(0);
      const memory = this.mapping.map(file, bytes);
      if (memory === undefined) this.remove(name);
      return memory;
    } finally {
      fs.closeSync(file);
    }
  }

  remove(name: string): void {
    fs.rmSync(joinPath(this.own.path, name), { force: true });
  }

  list(): string[] {
    return namesIn(this.own.path);
  }

  read(name: string, target: Uint8Array, position: number): number {
    using file = openDescriptor(joinPath(this.own.path, name), 'r');
    return fs.readSync(file.fd, target, 0, target.length, position);
  }

  close(): void {
    const { path, holder, folder } = this.own;
    if (holder === undefined || folder === undefined) return;
    if (this.list().length === 0 && fs.existsSync(path)) {
      fs.rmSync(path, { recursive: true, force: true });
      // The next process must not take this for a loss.
      if (path.endsWith(`/${nameNow(folder)}`)) fs.rmSync(joinPath(folder, nameFile));
    }
    fs.closeSync(holder);
  }
}
