/** Shared memory mapped from tmpfs files. It survives a process crash, but not a power loss. */

import * as fs from 'node:fs';
import { userInfo } from 'node:os';
import type { Clock } from './clock.ts';
import { type Disk, joinPath, readWhole, replaceWhole } from './disk.ts';
import { Failure, isFailure, systemCodeOf } from './failure.ts';
import type { Logger } from './log.ts';
import { type Random, randomHex } from './random.ts';
import { loadMapping, type Mapping } from './system/mapping.ts';
import { pollUntil } from './time/poll.ts';

export interface KeptMemory {
  /** The place was taken away while this process runs: nothing more is kept, and what was is not found. */
  readonly isLost: boolean;
  /** New memory under a name that is free, all zeros; undefined when there is no space for it. */
  make(name: string, bytes: number): Buffer | undefined;
  /** Nobody finds it any more; who has it may go on using it. A name that is not there is fine. */
  remove(name: string): void;
  /** The names of all that is there, whichever process made it. */
  list(): string[];
  /** Copies what is under the name to `target`, from `position` on; returns how many bytes there were. */
  read(name: string, target: Uint8Array, position: number): number;
  /** Lets the place go when nothing is left in it. */
  close(): void;
}

export interface KeptMemoryOptions {
  readonly disk: Disk;
  /** A folder on disk of the same owner: it says where the memory is, and memory whose folder is gone is removed. */
  readonly folder: string;
  readonly random: Random;
  readonly clock: Clock;
  readonly log: Logger;
  /** The memory file system. */
  readonly place?: string;
}

const prefix = 'pileus-';
const nameFile = 'memory';
const holderFile = 'holder';
/** A process that was killed may take a moment to let go. */
const patienceMs = 5_000;
const pollMs = 50;

/** Undefined, and a warning, where this system has no such memory. */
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

/** The folder that the file on disk names; another one when that belongs to a living process, or to the folder that this one is a copy of. */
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

/** Its last holder was another folder, which still names it. A folder that was renamed is not there any more, and keeps its memory. */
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
  /** The open file that says so. */
  readonly holder: number;
}

/** Says whose memory this is, for as long as the file is open; undefined when another process does. */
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
      // One that is being made or removed, or something else of that name: everybody may write there.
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
  try {
    return fs.readFileSync(joinPath(folder, nameFile), 'latin1');
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}

/** What a memory file system says when it is full. */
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
      // A log-out takes an ordinary user's memory away, where systemd is told so (RemoveIPC).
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
    try {
      return fs.readdirSync(this.own.path).filter((name) => name !== holderFile);
    } catch (error) {
      if (systemCodeOf(error) !== 'ENOENT') throw error;
      return [];
    }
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
