/**
 * Streams a guest's memory to and from a file or another host. QEMU's sandbox forbids starting
 * programs, so the stream goes through a unix socket.
 */
import * as fs from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { basename, dirname, join } from 'node:path';
import type { Duplex, Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import {
  type Clock,
  Failure,
  isFailure,
  listenPrivately,
  type Net,
  pollUntil,
  systemDisk,
} from '#common';
import type { TransferOptions } from '../driver.ts';
import { files } from './arguments.ts';
import { connectToGuest, grantGuestAccess } from './confinement.ts';
import { tracksAllWrites } from './dirty-tracking.ts';
import type { Monitor } from './monitor.ts';

const everyMs = 50;
/** The longest pause of the guest for the last pass. */
const downtimeMs = 300;
/** QEMU's maximum: it pauses the guest at once, and copies the memory in one pass. */
const downtimeMsMax = 2_000_000;
/** Bytes per second; in effect unlimited. */
const bandwidthMax = 2 ** 40;
const hangUps: ReadonlySet<unknown> = new Set([
  'EPIPE',
  'ECONNRESET',
  'ERR_STREAM_PREMATURE_CLOSE',
]);

interface Parts {
  readonly net: Net;
  readonly clock: Clock;
}

export const statusOf = async (monitor: Monitor): Promise<string> =>
  ((await monitor.run('query-status')) as { status: string }).status;

/** With these, QEMU waits for memory and does not run it until it is told to. */
export const loadingArguments = ['-incoming', 'defer', '-S'];

/**
 * Whether saved memory beside this QEMU is a leftover of release 0.5 or earlier. Otherwise only
 * `serveMemory` leaves a guest paused beside the file, and it says so in the folder.
 */
export async function isMemoryOutdated(monitor: Monitor, folder: string): Promise<boolean> {
  const status = await statusOf(monitor);
  if (status === 'paused') return !fs.existsSync(join(folder, files.loading));
  return status === 'running' || status === 'io-error';
}

/** The file gets its name only when it is complete. */
export async function saveMemory(
  monitor: Monitor,
  path: string,
  parts: Parts,
  signal: AbortSignal,
): Promise<void> {
  const half = `${path}.half`;
  const status = await statusOf(monitor);
  await monitor.run('stop');
  const save = (memory: Readable) =>
    pipeline(memory, fs.createWriteStream(half, { mode: 0o600, flush: true }));
  try {
    await streamOut(dirname(path), save, async () => {
      await monitor.run('migrate-set-parameters', { 'max-bandwidth': bandwidthMax });
      await monitor.run('migrate', { uri: `unix:${files.stream}` });
      await untilMigrated(monitor, parts.clock, signal);
    });
    fs.renameSync(half, path);
    await syncName(path);
  } catch (error) {
    await cancelMigration(monitor, parts.clock, status === 'running');
    throw error;
  } finally {
    fs.rmSync(half, { force: true });
  }
}

/** Syncs the directory, because the file will be the only copy of the guest's memory. */
async function syncName(path: string): Promise<void> {
  try {
    await systemDisk.syncDirectory(dirname(path));
  } catch (error) {
    // The guest keeps running, so this state must never be restored.
    fs.rmSync(path);
    throw error;
  }
}

/**
 * Must precede every run of the guest, and outlast a power failure. Memory that is older than the
 * disks would corrupt their file systems if it were loaded again.
 */
export async function discardMemory(path: string): Promise<void> {
  if (!fs.existsSync(path)) return;
  fs.rmSync(path, { force: true });
  await systemDisk.syncDirectory(dirname(path));
}

export async function serveMemory(
  monitor: Monitor,
  path: string,
  parts: Parts,
  signal: AbortSignal,
): Promise<void> {
  fs.writeFileSync(join(dirname(path), files.loading), '');
  const socket = await awaitMemory(monitor, dirname(path), parts.net);
  try {
    const ends = await Promise.allSettled([
      sendToQemu(fs.createReadStream(path), socket),
      untilMigrated(monitor, parts.clock, signal).finally(() => socket.destroy()),
    ]);
    // If both failed, the error of reading the file is the cause.
    for (const end of ends) if (end.status === 'rejected') throw end.reason;
  } finally {
    socket.destroy();
  }
}

/** QEMU may disconnect before the stream has ended. Its monitor reports the outcome. */
async function sendToQemu(memory: Readable, to: Writable): Promise<void> {
  try {
    await pipeline(memory, to);
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && hangUps.has(error.code))) throw error;
  }
}

/** Streams a running guest's memory. On success it is paused and has released its disks. */
export async function sendMemory(
  monitor: Monitor,
  folder: string,
  to: Duplex,
  parts: Parts & TransferOptions,
): Promise<void> {
  const { signal, progress, clock } = parts;
  const status = await statusOf(monitor);
  try {
    await streamOut(
      folder,
      (memory) => sendToQemu(memory, to),
      async () => {
        await monitor.run('migrate-set-capabilities', {
          // Throttles a guest that dirties memory faster than it can be copied.
          capabilities: [{ capability: 'auto-converge', state: true }],
        });
        await monitor.run('migrate-set-parameters', {
          'max-bandwidth': bandwidthMax,
          'downtime-limit': (await tracksAllWrites(monitor)) ? downtimeMs : downtimeMsMax,
        });
        await monitor.run('migrate', { uri: `unix:${files.stream}` });
        await untilMigrated(monitor, clock, signal, progress);
      },
    );
  } catch (error) {
    to.destroy();
    await cancelMigration(monitor, clock, status === 'running');
    throw error;
  }
}

/** Passes on QEMU's stream. If both sides fail, the first failure is reported as the cause. */
async function streamOut(
  folder: string,
  carry: (memory: Readable) => Promise<void>,
  migrate: () => Promise<void>,
): Promise<void> {
  const at = join(folder, files.stream);
  const server = createServer();
  // A small guest's memory fits into the socket, so QEMU may finish before we accept.
  let coming: Socket | undefined;
  const carried = new Promise<void>((resolve, reject) => {
    server.once('connection', (socket) => {
      coming = socket;
      carry(socket).then(resolve, reject);
    });
  });
  try {
    await listenPrivately(server, at);
    // The folder is named by the guest's ID.
    grantGuestAccess(at, basename(folder));
    await Promise.all([carried, migrate()]);
  } finally {
    coming?.destroy();
    server.close();
    fs.rmSync(at, { force: true });
  }
}

/** On the destination: returns the socket to write the memory to. */
export async function awaitMemory(monitor: Monitor, folder: string, net: Net): Promise<Socket> {
  const at = join(folder, files.incoming);
  fs.rmSync(at, { force: true });
  await monitor.run('migrate-incoming', { uri: `unix:${files.incoming}` });
  return await connectToGuest(at, net);
}

/** Cancels the migration at any stage, and resumes the guest if it was running. */
async function cancelMigration(monitor: Monitor, clock: Clock, wasRunning: boolean): Promise<void> {
  try {
    await monitor.run('migrate_cancel');
    await pollUntil({ clock, everyMs, limitMs: Infinity }, async () => {
      const { status } = await migrationOf(monitor);
      return status !== 'cancelling' && status !== 'active' && status !== 'device';
    });
    if (wasRunning) await monitor.run('cont');
  } catch (error) {
    if (!isFailure(error, 'closed')) throw error;
  }
}

interface Migration {
  readonly status?: string;
  readonly 'error-desc'?: string;
  readonly ram?: {
    readonly total: number;
    readonly transferred: number;
    readonly remaining: number;
  };
}

export const migrationOf = async (monitor: Monitor): Promise<Migration> =>
  (await monitor.run('query-migrate')) as Migration;

export async function untilMigrated(
  monitor: Monitor,
  clock: Clock,
  signal: AbortSignal,
  progress?: TransferOptions['progress'],
): Promise<void> {
  await pollUntil({ clock, everyMs, limitMs: Infinity }, async () => {
    const { status, ram, 'error-desc': why } = await migrationOf(monitor);
    if (ram !== undefined)
      progress?.({
        totalBytes: ram.total,
        doneBytes: ram.transferred,
        leftBytes: ram.remaining,
      });
    if (status === 'completed') return true;
    if (status === 'failed' || status === 'cancelled' || signal.aborted)
      throw new Failure(
        'conflict',
        'memory-failed',
        `The transfer of the server's memory failed: ${why ?? ''}. Check the host's free space and network, and retry`,
      );
    return false;
  });
}
