/**
 * The data folder of one cloud: where everything is, which version wrote it, and who is running on it.
 *
 *   pileus.json      format version, cluster id, port base    secrets/      keys and passwords, mode 0600
 *   settings.yaml    what the operator changed (optional)     ring/         placement of data on devices
 *   devices/dN/      the storage devices                      gateway/      write logs of open volumes
 *   state/           the control plane's database             run/          process id, sockets
 *   kept/            copies of the small files above          replicator/   how far its duties have come
 *   policy.yaml      policy rules replaced (optional)
 *   log/             pileus.log                               openrc, clouds.yaml
 */
import * as fs from 'node:fs';
import { connect } from 'node:net';
import { join, resolve } from 'node:path';
import { Failure, systemCodeOf } from '#common/failure';
import { type Random, randomHex } from '#common/random';
import { findProcess, startTimeOf } from '#common/system/processes';
import { tryLockFolder, unlockFolder } from './folder-lock.ts';
import { machineClock } from './machine-clock.ts';

export { startTimeOf } from '#common/system/processes';

export interface DataFolder {
  readonly root: string;
  path(...parts: string[]): string;
}

export function dataFolder(root: string): DataFolder {
  const absolute = resolve(root);
  return { root: absolute, path: (...parts) => join(absolute, ...parts) };
}

/** Writes a small file readable by its owner only, whole or not at all. */
export function writePrivate(path: string, content: string | Uint8Array): void {
  const draft = `${path}.new`;
  const handle = fs.openSync(draft, 'w', 0o600);
  try {
    fs.writeFileSync(handle, content);
    fs.fsyncSync(handle);
  } finally {
    fs.closeSync(handle);
  }
  fs.renameSync(draft, path);
  syncFolder(join(path, '..'));
}

/** From here on the names in a folder survive a loss of power. */
export function syncFolder(path: string): void {
  const handle = fs.openSync(path, 'r');
  try {
    fs.fsyncSync(handle);
  } finally {
    fs.closeSync(handle);
  }
}

/** A secret kept in `secrets/`, made at first use. */
export function ensureSecret(folder: DataFolder, name: string, make: () => string): string {
  const path = folder.path('secrets', name);
  if (fs.existsSync(path)) return fs.readFileSync(path, 'utf8').trim();
  fs.mkdirSync(folder.path('secrets'), { recursive: true, mode: 0o700 });
  const value = make();
  writePrivate(path, `${value}\n`);
  return value;
}

export function randomSecret(random: Random, bytes = 24): string {
  return randomHex(random, bytes);
}

/** Where the guests of one of the hosts are that this machine plays. */
export const guestsFolder = (folder: DataFolder, host: number): string =>
  folder.path(host === 0 ? 'guests' : `guests-${host + 1}`);

/** Those that there are, of hosts that the settings no longer name as well. */
export const guestsFolders = (folder: DataFolder): string[] =>
  fs
    .readdirSync(folder.root)
    .filter((name) => /^guests(-\d+)?$/.test(name))
    .map((name) => folder.path(name));

/** The process id of the cloud that runs on this folder in this PID namespace, or undefined. */
export function findRunning(folder: DataFolder): number | undefined {
  return findProcess(folder.path('run', 'pid'));
}

/** Another process that runs on the folder, or is starting there. */
export function otherRunning(folder: DataFolder, own = process.pid): number | undefined {
  const pid = findRunning(folder);
  return pid === own ? undefined : pid;
}

/** Killed processes keep the lock until they have exited, and a start checks the folder under it. */
const lockWaitMsMax = 20_000;
const probeMsMax = 1_000;

/** `here`: `findRunning` names it. `elsewhere`: it runs in another PID namespace. */
export type Occupant = 'here' | 'elsewhere';

/** Locks the folder unless another process runs on it. `own` is this process, or its supervisor. */
export async function lockUnlessOccupied(
  folder: DataFolder,
  own = process.pid,
): Promise<Occupant | undefined> {
  const endMs = machineClock.monotonicMs() + lockWaitMsMax;
  let isElsewhere = false;
  while (otherRunning(folder, own) === undefined) {
    if (isElsewhere) return 'elsewhere';
    const isLocked = tryLockFolder(folder.root);
    // Earlier releases take no lock, but they listen.
    const sockets = await Promise.all(
      ['control.sock', 'wire.sock'].map((name) => probe(folder.path('run', name))),
    );
    const isFree = isLocked && sockets.every((state) => state === 'closed');
    if (isFree && otherRunning(folder, own) === undefined) return undefined;
    unlockFolder(folder.root);
    isElsewhere = sockets.includes('answers') || machineClock.monotonicMs() > endMs;
    await machineClock.sleep(20);
  }
  return 'here';
}

/** A process that is paused, or was killed a moment ago, still accepts connections. */
function probe(path: string): Promise<'answers' | 'silent' | 'closed'> {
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

/** Who runs on the folder. It waits for processes that are exiting. */
export async function findOccupant(folder: DataFolder): Promise<Occupant | undefined> {
  const occupant = await lockUnlessOccupied(folder);
  unlockFolder(folder.root);
  return occupant;
}

export function occupiedFailure(folder: DataFolder): Failure {
  const pid = findRunning(folder);
  const message =
    pid === undefined
      ? 'Another process runs on this folder, in another container or PID namespace. Stop it there, or use another --data. A process that was stopped keeps the folder while it waits for a hung disk (docs/operator/disks.md)'
      : 'Another process runs on this folder. Stop it with `pileus down`, or use another --data';
  return new Failure('conflict', 'already-running', message, {
    facts: { ...(pid !== undefined && { pid }), folder: folder.root },
  });
}

/** Locks the folder and writes the PID file. `own` is this process, or its supervisor. */
export function claimRunning(folder: DataFolder, own = process.pid): void {
  fs.mkdirSync(folder.root, { recursive: true, mode: 0o700 });
  if (otherRunning(folder, own) !== undefined || !tryLockFolder(folder.root))
    throw occupiedFailure(folder);
  if (findRunning(folder) === own) return;
  fs.mkdirSync(folder.path('run'), { recursive: true, mode: 0o700 });
  writePrivate(folder.path('run', 'pid'), `${own} ${startTimeOf(own) ?? ''}\n`);
}

/** `claimRunning` for a process that has not called `lockUnlessOccupied` yet. */
export async function claimWhenFree(folder: DataFolder): Promise<void> {
  if ((await lockUnlessOccupied(folder)) !== undefined) throw occupiedFailure(folder);
  claimRunning(folder);
}

/** Of this process, or of one that has ended; what another one has stays. */
export function releaseRunning(folder: DataFolder, own = process.pid): void {
  if (otherRunning(folder, own) === undefined && tryLockFolder(folder.root))
    for (const name of ['data-plane.pid', 'control-plane.pid', 'control.sock', 'pid'])
      fs.rmSync(folder.path('run', name), { force: true });
  unlockFolder(folder.root);
}
