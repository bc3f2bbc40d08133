/** Runs a cloud under `supervisor.sh`, with the V8 flags of each plane. */

import { availableParallelism, constants } from 'node:os';
import { join } from 'node:path';
import { usableMemoryBytes } from '#common/memory/memory-limit';
import type { ServiceSet } from '#membership/endpoints';

export interface Supervisor {
  /** Represents the whole cloud in `run/pid`, `up --json` and `status`. */
  readonly pid: number;
  /** How often the supervisor has restarted the data plane. */
  readonly restarts: number;
  /** How the previous data plane ended, as in `was ended by SIGKILL`. */
  readonly lastEnd?: string | undefined;
  /** After this call the supervisor restarts this process whenever it exits. */
  notifyReady(): void;
}

/** Node.js does not start with a flag that its V8 lacks. */
export const isKnownV8 = process.versions.v8.startsWith('14.6.');

/**
 * With V8's initial young generation of 1 MiB, the objects of requests in flight are promoted, and
 * only a full mark frees them. In a larger young generation, these objects die young.
 */
export const dataPlaneFlags = ['--min-semi-space-size=16', '--max-semi-space-size=32'];
/** Otherwise every 64 MiB of new buffers triggers a full mark (../DESIGN.md). */
export const bufferFlags = isKnownV8 ? ['--external-memory-accounted-in-global-limit'] : [];
dataPlaneFlags.push(...bufferFlags);
/** Writes survive a scavenge, after which V8 would pretenure every request (../DESIGN.md). */
if (isKnownV8) dataPlaneFlags.push('--no-allocation-site-pretenuring');
/**
 * Once idle, V8 allows 10 % growth, so a few MiB of pooled memory trigger a mark (../DESIGN.md).
 */
if (isKnownV8) dataPlaneFlags.push('--heap-growing-percent=150');
/**
 * Otherwise a small heap is marked as soon as its young generation could fill it (../DESIGN.md).
 */
if (isKnownV8) dataPlaneFlags.push('--initial-old-space-size=128');
/**
 * V8's memory reducer discards optimized code in every pause. `IdleMemory` waits longer
 * (../DESIGN.md).
 */
if (isKnownV8) dataPlaneFlags.push('--no-memory-reducer');
/** V8 has four helper threads for all workers by default. 0 sizes the pool by the cores. */
if (availableParallelism() > 8) dataPlaneFlags.push('--v8-pool-size=0');

/** By default V8 lets a heap grow to four times its live size: over 1 GiB with large templates. */
export const controlPlaneFlags = isKnownV8 ? ['--heap-growing-percent=50'] : [];

/**
 * The usual flags let V8 keep over 200 MiB of garbage, whatever the limit. With less memory than
 * this, the budget leaves no room for that. A machine with 1 GiB reports a little more.
 */
const tightBytes = 896 * 1024 ** 2;
const tightFlags = ['--max-semi-space-size=2', '--heap-growing-percent=20'];

/** Idle work slowly fills the young generation, so a storage-only cloud lets V8 shrink it. */
export function flagsFor(only: ServiceSet, memoryBytes = usableMemoryBytes()): string[] {
  if (memoryBytes < tightBytes) return isKnownV8 ? tightFlags : tightFlags.slice(0, 1);
  return dataPlaneFlags.filter(
    (flag) => only === 'all' || !flag.startsWith('--min-semi-space-size'),
  );
}

/** The command line that runs this program with `args` under the supervisor. */
export function supervisedCommand(
  root: string,
  args: readonly string[],
  only: ServiceSet,
): [string, ...string[]] {
  // The operator's flags come last, so that they override ours.
  const node = [process.execPath, ...flagsFor(only), ...process.execArgv];
  const script = join(import.meta.dirname, 'supervisor.sh');
  return ['/bin/sh', script, root, ...node, process.argv[1] ?? '', ...args];
}

/** Replaces this process, so that systemd, a container or a shell holds the supervisor's PID. */
export function becomeSupervisor(root: string, only: ServiceSet): never {
  const command = supervisedCommand(root, process.argv.slice(2), only);
  process.execve?.(command[0], command);
  throw new Error('this Node.js cannot replace its process');
}

/** V8 reads these flags only at startup, so `pileus run` re-executes itself with the same PID. */
export function ensureDataPlaneFlags(): void {
  const { execPath, execArgv, argv } = process;
  const missing = flagsFor('storage').filter((flag) => !execArgv.includes(flag));
  if (missing.length > 0)
    process.execve?.(execPath, [execPath, ...missing, ...execArgv, ...argv.slice(1)]);
}

/** Undefined without a supervisor. Clears the variables, so that children do not inherit them. */
export function takeSupervisor(): Supervisor | undefined {
  const { PILEUS_SUPERVISOR: pid, PILEUS_RESTARTS: restarts } = process.env;
  const lastEnd = describeStatus(process.env.PILEUS_LAST_STATUS ?? '');
  delete process.env.PILEUS_LAST_STATUS;
  delete process.env.PILEUS_SUPERVISOR;
  delete process.env.PILEUS_RESTARTS;
  if (pid === undefined) return undefined;
  const notifyReady = () => void process.kill(Number(pid), 'SIGUSR1');
  return { pid: Number(pid), restarts: Number(restarts), lastEnd, notifyReady };
}

/** A shell reports a signal as 128 plus its number. */
function describeStatus(status: string): string | undefined {
  if (status === '') return undefined;
  const signal = Object.entries(constants.signals).find(
    ([, number]) => 128 + number === Number(status),
  );
  return signal === undefined ? `exited with status ${status}` : `was ended by ${signal[0]}`;
}

/** On this exit status `supervisor.sh` replaces itself with the launcher. */
export const relaunchStatus = 99;

/** The `pileus` script that started this cloud, and an ID that changes with each launch. */
export function findLaunch(): { readonly launcher: string; readonly id: string } | undefined {
  const { PILEUS_LAUNCHER: launcher, PILEUS_LAUNCH: id } = process.env;
  return launcher && id ? { launcher, id } : undefined;
}

/** Stops the cloud in order, and starts the installed program under the supervisor's PID. */
export function relaunch(): void {
  process.exitCode = relaunchStatus;
  process.kill(process.pid, 'SIGTERM');
}
