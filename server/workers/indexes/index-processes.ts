/** Starts one index process for each disk on demand, and again after a crash. */
import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { backoffMs, type Clock, Failure, type Logger } from '#common';

const main = new URL('./index-main.ts', import.meta.url);

/** Its heap holds only messages in flight, and V8's helper threads have nothing to do. */
const flags = [
  '--max-semi-space-size=2',
  '--single-threaded-gc',
  '--v8-pool-size=1',
  '--disable-warning=ExperimentalWarning',
];
/** For cold lookups, scans, and batches that LevelDB holds back during a compaction. */
const poolThreads = 16;
const restartBackoff = { firstMs: 500, maxMs: 30_000 };
/** A process that ran for this long is restarted without a pause. */
const steadyMs = 60_000;

export interface IndexProcessParts {
  readonly socketOf: (number: number) => string;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Disk {
  readonly socket: string;
  running: Promise<string> | undefined;
  quickEnds: number;
  notBeforeMs: number;
}

export class IndexProcesses {
  private readonly parts: IndexProcessParts;
  private readonly disks = new Map<string, Disk>();

  constructor(parts: IndexProcessParts) {
    this.parts = parts;
  }

  /** Returns the socket of the disk's process. `folder` is an index on that disk, for messages. */
  async ensure(name: string, folder: string): Promise<string> {
    const { socketOf, clock } = this.parts;
    const disk = this.disks.get(name) ?? {
      socket: socketOf(this.disks.size),
      running: undefined,
      quickEnds: 0,
      notBeforeMs: 0,
    };
    this.disks.set(name, disk);
    if (clock.monotonicMs() < disk.notBeforeMs) throw notRunning(folder, 'keeps ending');
    disk.running ??= this.start(disk, folder);
    return await disk.running;
  }

  private start(disk: Disk, folder: string): Promise<string> {
    const { clock, log } = this.parts;
    const beganMs = clock.monotonicMs();
    const args = [...flags, fileURLToPath(main), disk.socket, String(process.pid)];
    const env = { ...process.env, UV_THREADPOOL_SIZE: String(poolThreads) };
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'], env });
    return new Promise((resolve, reject) => {
      let hasEnded = false;
      const ended = (how: string) => {
        if (hasEnded) return;
        hasEnded = true;
        disk.running = undefined;
        const nowMs = clock.monotonicMs();
        if (nowMs - beganMs >= steadyMs) disk.quickEnds = 0;
        disk.notBeforeMs =
          nowMs + (disk.quickEnds === 0 ? 0 : backoffMs(disk.quickEnds - 1, restartBackoff));
        disk.quickEnds += 1;
        reject(notRunning(folder, how));
        if (child.exitCode !== 0) log.error({ folder }, `the index process of a disk ${how}`);
      };
      child.once('error', (error) => ended(`could not start (${error.message})`));
      child.once('exit', (status, signal) => ended(`ended with ${signal ?? `status ${status}`}`));
      child.stdout?.once('data', () => {
        // A child on a hung disk cannot be killed, and must not keep this process alive.
        child.stdout.destroy();
        child.unref();
        resolve(disk.socket);
      });
    });
  }
}

function notRunning(folder: string, how: string): Failure {
  const message = `The index process for ${folder} ${how}. Check the disk, and the kernel's log for memory shortage`;
  return new Failure('unreachable', 'disk-error', message, { facts: { folder } });
}
