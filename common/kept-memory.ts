/** Shared memory mapped from tmpfs files. It survives a process crash, but not a power loss. */

import * as fs from 'node:fs';
import { userInfo } from 'node:os';
import type { Clock } from './clock.ts';
import { type Disk, joinPath, readWhole, replaceWhole } from './disk.ts';
import { Failure, isFailure, systemCodeOf } from './failure.ts';
import { ifThere } from './if-there.ts';
import type { Logger } from './log.ts';
import { type Random, randomHex } from './random.ts';
import { loadMapping, type Mapping } from './system/mapping.ts';
import { pollUntil } from './time/poll.ts';

export interface KeptMemory {
  /** The tmpfs directory was removed at run time, so nothing survives a crash any more. */
  readonly isLost: boolean;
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
  /** The folder on disk that names the memory. Memory whose folder is gone is removed. */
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
/** A killed process may hold its lock for a moment. */
const patienceMs = 5_000;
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
    log.warn(
      { err: error, place },
      'shared memory is unavailable; unflushed writes will not survive a crash',
    );
    return undefined;
  }
}

/**
 * Locks the directory that the folder names. Creates a new one if that belongs to a running
 * process, or to the original of a copied folder.
 */
async function ownFolder(
  options: KeptMemoryOptions,
  root: string,
  mapping: Mapping,
): Promise<Held> {
  const { disk, folder, random, clock, log } = options;
  await disk.makeDirectory(folder);
  const known = await nameIn(disk, folder);
  if (known !== undefined && !isOfAnotherFolder(joinPath(root, known), known, folder)) {
    const path = joinPath(root, known);
    fs.mkdirSync(path, { recursive: true, mode: 0o700 });
    const polling = { clock, everyMs: pollMs, limitMs: patienceMs };
    const holder = await pollUntil(polling, () => hold(path, folder, mapping));
    if (holder !== undefined) return { path, holder };
    log.warn({ path }, 'another process holds the shared memory of this data folder');
  }
  const name = `${prefix}${randomHex(random, 16)}`;
  const path = joinPath(root, name);
  fs.mkdirSync(path, { mode: 0o700 });
  const holder = hold(path, folder, mapping);
  if (holder === undefined) {
    const message = 'New shared memory is already locked by another process. Report this as a bug';
    throw new Failure('bug', 'memory-taken', message);
  }
  await replaceWhole(disk, joinPath(folder, nameFile), Buffer.from(name));
  return { path, holder };
}

/** True if another folder still names it. A renamed folder is gone, so it keeps its memory. */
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
  readonly holder: number;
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
  if (!stats.isDirectory() || stats.uid !== userInfo().uid) return;
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
  const file = fs.openSync(joinPath(path, holderFile), O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  try {
    if (!mapping.lock(file)) return;
    const folder = fs.readFileSync(file, 'utf8');
    if (nameNow(folder) !== name) fs.rmSync(path, { recursive: true, force: true });
  } finally {
    fs.closeSync(file);
  }
}

function nameNow(folder: string): string | undefined {
  return ifThere(() => fs.readFileSync(joinPath(folder, nameFile), 'latin1'));
}

const fullCodes = ['ENOSPC', 'EDQUOT', 'ENOMEM'];

class MappedFiles implements KeptMemory {
  isLost = false;
  private readonly own: Held;
  private readonly mapping: Mapping;

  constructor(own: Held, mapping: Mapping) {
    this.own = own;
    this.mapping = mapping;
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
    return (ifThere(() => fs.readdirSync(this.own.path)) ?? []).filter(
      (name) => name !== holderFile,
    );
  }

  read(name: string, target: Uint8Array, position: number): number {
    const file = fs.openSync(joinPath(this.own.path, name), 'r');
    try {
      return fs.readSync(file, target, 0, target.length, position);
    } finally {
      fs.closeSync(file);
    }
  }

  close(): void {
    if (this.list().length === 0) fs.rmSync(this.own.path, { recursive: true, force: true });
    fs.closeSync(this.own.holder);
  }
}
