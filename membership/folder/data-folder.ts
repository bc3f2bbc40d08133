/**
 * The data folder of one cloud: its layout, its small files, and the process that runs on it.
 *
 *   pileus.json    format version, cluster ID, port base  secrets/     keys and passwords
 *   settings.yaml  changed settings (optional)            ring/        the cluster map
 *   policy.yaml    changed policy rules (optional)        gateway/     marks of open volumes
 *   devices/dN/    the storage devices                    run/         PID files, sockets
 *   state/         the control plane's database           replicator/  cursors
 *   kept/          copies of the small files              log/         pileus.log
 *   clock.json     the last trusted time                  openrc, clouds.yaml
 */

import { connect } from 'node:net';
import { join, resolve } from 'node:path';
import type { Clock } from '#common/clock';
import { type Disk, systemDisk } from '#common/disk';
import { type Files, systemFiles } from '#common/documents/files';
import { Failure, systemCodeOf } from '#common/failure';
import { findProcess, startTimeOf } from '#common/system/processes';
import { tryLockFolder, unlockFolder } from './folder-lock.ts';
import { machineClock } from './machine-clock.ts';

/** How a process reaches the files of a folder. */
export interface FolderAccess {
  readonly files: Files;
  readonly disk: Disk;
  /** For deadlines on hung disks, and comparisons with the times of files. */
  readonly clock: Clock;
}

const systemAccess: FolderAccess = { files: systemFiles, disk: systemDisk, clock: machineClock };

export interface DataFolder extends FolderAccess {
  readonly root: string;
  path(...parts: string[]): string;
}

export function dataFolder(root: string, { files, disk, clock } = systemAccess): DataFolder {
  const absolute = resolve(root);
  return { root: absolute, path: (...parts) => join(absolute, ...parts), files, disk, clock };
}

/** Atomically writes a small file that only its owner can read. */
export function writePrivate(files: Files, path: string, content: string | Uint8Array): void {
  const draft = `${path}.new`;
  const handle = files.openSync(draft, 'w', 0o600);
  try {
    files.writeFileSync(handle, content);
    files.fsyncSync(handle);
  } finally {
    files.closeSync(handle);
  }
  files.renameSync(draft, path);
  syncFolder(files, join(path, '..'));
}

export function writeIfChanged(files: Files, path: string, text: string): void {
  try {
    if (files.existsSync(path) && files.readFileSync(path, 'utf8') === text) return;
  } catch (error) {
    // A file with a bad sector is replaced too.
    if (systemCodeOf(error) !== 'EIO') throw error;
  }
  writePrivate(files, path, text);
}

export const entriesOf = (files: Files, path: string): string[] =>
  files.existsSync(path) ? files.readdirSync(path) : [];

/** Makes the entries of a directory durable. */
export function syncFolder(files: Files, path: string): void {
  const handle = files.openSync(path, 'r');
  try {
    files.fsyncSync(handle);
  } finally {
    files.closeSync(handle);
  }
}

/** Returns a secret from `secrets/`, and creates it at first use. */
export function ensureSecret(folder: DataFolder, name: string, make: () => string): string {
  const path = folder.path('secrets', name);
  if (folder.files.existsSync(path)) return folder.files.readFileSync(path, 'utf8').trim();
  folder.files.mkdirSync(folder.path('secrets'), { recursive: true, mode: 0o700 });
  const value = make();
  writePrivate(folder.files, path, `${value}\n`);
  return value;
}

/** The guests' folder of one of the compute hosts on this machine. */
export const guestsFolder = (folder: DataFolder, host: number): string =>
  folder.path(host === 0 ? 'guests' : `guests-${host + 1}`);

/** All guests' folders, including those of hosts that the settings no longer have. */
export const guestsFolders = (folder: DataFolder): string[] =>
  folder.files
    .readdirSync(folder.root)
    .filter((name) => /^guests(-\d+)?$/.test(name))
    .map((name) => folder.path(name));

export const occupantPidFile = (folder: DataFolder): string => folder.path('run', 'pid');

/** The process id of the cloud that runs on this folder in this PID namespace, or undefined. */
export function findRunningPid(folder: DataFolder): number | undefined {
  return findProcess(occupantPidFile(folder));
}

/** Another process that runs on the folder, or is starting there. */
export function findOtherPid(folder: DataFolder, own = process.pid): number | undefined {
  const pid = findRunningPid(folder);
  return pid === own ? undefined : pid;
}

/** A killed process holds the lock until it has exited, and so does a start's check. */
const lockWaitMsMax = 20_000;
const probeMsMax = 1_000;

/**
 * `here`: `findRunningPid` names the process. `elsewhere`: the process runs in another PID
 * namespace.
 */
export type Occupant = 'here' | 'elsewhere';

/** Locks the folder unless another process runs on it. `own` is this process, or its supervisor. */
export async function lockUnlessOccupied(
  folder: DataFolder,
  own = process.pid,
): Promise<Occupant | undefined> {
  const endMs = folder.clock.monotonicMs() + lockWaitMsMax;
  let isElsewhere = false;
  while (findOtherPid(folder, own) === undefined) {
    if (isElsewhere) return 'elsewhere';
    const isLocked = tryLockFolder(folder.root);
    // Earlier releases take no lock, but they listen on these sockets.
    const sockets = await Promise.all(
      ['control.sock', 'wire.sock'].map((name) => probe(folder.path('run', name))),
    );
    const isFree = isLocked && sockets.every((state) => state === 'closed');
    if (isFree && findOtherPid(folder, own) === undefined) return undefined;
    unlockFolder(folder.root);
    isElsewhere = sockets.includes('answers') || folder.clock.monotonicMs() > endMs;
    await folder.clock.sleep(20);
  }
  return 'here';
}

/** A process that is paused, or was killed a moment ago, still accepts connections. */
export function probe(path: string): Promise<'answers' | 'silent' | 'closed'> {
  return new Promise((resolve) => {
    const socket = connect({ path, timeout: probeMsMax });
    const end = (state: 'answers' | 'silent' | 'closed') => {
      socket.destroy();
      resolve(state);
    };
    socket.on('connect', () => {
      if (path.endsWith('control.sock')) socket.write('POST /info HTTP/1.0\r\n\r\n');
      else end('silent');
    });
    socket.on('data', () => end('answers'));
    socket.on('timeout', () => end('silent'));
    socket.on('end', () => end('silent'));
    socket.on('error', (error) => end(systemCodeOf(error) === 'EAGAIN' ? 'silent' : 'closed'));
  });
}

/** Finds the process that runs on the folder. Waits for processes that are exiting. */
export async function findOccupant(folder: DataFolder): Promise<Occupant | undefined> {
  const occupant = await lockUnlessOccupied(folder);
  unlockFolder(folder.root);
  return occupant;
}

export function occupiedFailure(folder: DataFolder): Failure {
  const pid = findRunningPid(folder);
  const message =
    pid === undefined
      ? 'Another process runs on this folder, in another container or PID namespace. Stop it there, or use another --data. A process that was stopped keeps the folder while it waits for a hung disk (docs/operator/disks.md)'
      : 'Another process runs on this folder. Stop it with `pileus down`, or use another --data';
  return new Failure('conflict', 'already-running', message, {
    facts: { ...(pid !== undefined && { pid }), folder: folder.root },
  });
}

/** Locks the folder and writes the PID file. `own` is this process, or its supervisor. */
export function claimDataFolder(folder: DataFolder, own = process.pid): void {
  folder.files.mkdirSync(folder.root, { recursive: true, mode: 0o700 });
  if (findOtherPid(folder, own) !== undefined || !tryLockFolder(folder.root))
    throw occupiedFailure(folder);
  if (findRunningPid(folder) === own) return;
  folder.files.mkdirSync(folder.path('run'), { recursive: true, mode: 0o700 });
  writePrivate(folder.files, occupantPidFile(folder), `${own} ${startTimeOf(own) ?? ''}\n`);
}

/** `claimDataFolder` for a process that has not called `lockUnlessOccupied` yet. */
export async function claimWhenFree(folder: DataFolder): Promise<void> {
  if ((await lockUnlessOccupied(folder)) !== undefined) throw occupiedFailure(folder);
  claimDataFolder(folder);
}

/** Removes the run files and the lock, unless another live process owns the folder. */
export function releaseDataFolder(folder: DataFolder, own = process.pid): void {
  if (findOtherPid(folder, own) === undefined && tryLockFolder(folder.root))
    for (const name of ['data-plane.pid', 'control-plane.pid', 'control.sock', 'pid'])
      folder.files.rmSync(folder.path('run', name), { force: true });
  unlockFolder(folder.root);
}
