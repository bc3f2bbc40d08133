/** The command that runs a cloud under `supervisor.sh`, and what the data plane knows of its supervisor. */
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import type { Only } from '#membership/endpoints';

export interface Supervisor {
  /** It stands for the whole cloud: in `run/pid`, in `up --json` and in `status`. */
  readonly pid: number;
  /** How often it has restarted the data plane. */
  readonly restarts: number;
}

/** Node.js does not start with a flag that its V8 lacks. */
const isKnownV8 = process.versions.v8.startsWith('13.6.');

/**
 * A request of a few milliseconds leaves nothing behind, if the young generation is not collected in the midst of it: V8's
 * own start of 1 MiB lets what is in flight grow old, and only a mark through the whole heap gets rid of that.
 */
export const dataPlaneFlags = ['--min-semi-space-size=16', '--max-semi-space-size=32'];
/** Otherwise each 64 MiB of new buffers bring on such a mark (decision 25). */
if (isKnownV8) dataPlaneFlags.push('--external-memory-accounted-in-global-limit');
/** Writes outlive a scavenge, after which V8 would allocate every request in the old generation (decision 39). */
if (isKnownV8) dataPlaneFlags.push('--no-allocation-site-pretenuring');
/** After an idle moment V8 lets the heap grow by a tenth, so each few MiB of pooled memory would bring on a mark (decision 25). */
if (isKnownV8) dataPlaneFlags.push('--heap-growing-percent=150');
/** V8's four helper threads would collect and compile for all workers. 0 sizes their pool by the cores. */
if (availableParallelism() > 8) dataPlaneFlags.push('--v8-pool-size=0');

/** By default V8 lets a heap grow to four times its live size between collections: past 1 GiB after some large templates. */
export const controlPlaneFlags = isKnownV8 ? ['--heap-growing-percent=50'] : [];

/** Idle work slowly fills both halves of the young generation, so a storage-only cloud lets V8 shrink them; under load they grow. */
const flagsFor = (only: Only): string[] =>
  dataPlaneFlags.filter((flag) => only === 'all' || !flag.startsWith('--min-semi-space-size'));

/** The program and its arguments, for this program with `args`. */
export function supervised(
  root: string,
  args: readonly string[],
  only: Only,
): [string, ...string[]] {
  // Last, the operator's own: of two values of one flag the later counts.
  const node = [process.execPath, ...flagsFor(only), ...process.execArgv];
  const script = join(import.meta.dirname, 'supervisor.sh');
  return ['/bin/sh', script, root, ...node, process.argv[1] ?? '', ...args];
}

/** Replaces this process, so that whoever started it (systemd, a container, a shell) has the supervisor's process id. */
export function becomeSupervisor(root: string, only: Only): never {
  const command = supervised(root, process.argv.slice(2), only);
  process.execve?.(command[0], command);
  throw new Error('this Node.js cannot replace its process');
}

/** For `pileus run`, which has no supervisor. V8 takes these flags only at its start, so the process is replaced once, under the same ID. */
export function ensureDataPlaneFlags(): void {
  const { execPath, execArgv, argv } = process;
  const missing = flagsFor('storage').filter((flag) => !execArgv.includes(flag));
  if (missing.length > 0)
    process.execve?.(execPath, [execPath, ...missing, ...execArgv, ...argv.slice(1)]);
}

/** Undefined in a process that has none. The processes that this one starts are not told of it. */
export function takeSupervisor(): Supervisor | undefined {
  const { PILEUS_SUPERVISOR: pid, PILEUS_RESTARTS: restarts } = process.env;
  delete process.env.PILEUS_SUPERVISOR;
  delete process.env.PILEUS_RESTARTS;
  return pid === undefined ? undefined : { pid: Number(pid), restarts: Number(restarts) };
}

/** From now on it restarts this process when it ends. */
export function tellSupervisorReady({ pid }: Supervisor): void {
  process.kill(pid, 'SIGUSR1');
}

/** On this exit status `supervisor.sh` replaces itself with the launcher. */
const relaunchStatus = 99;

/** The `pileus` script that started this cloud, and an ID that lasts until it does so again. */
export function findLaunch(): { readonly launcher: string; readonly id: string } | undefined {
  const { PILEUS_LAUNCHER: launcher, PILEUS_LAUNCH: id } = process.env;
  return launcher && id ? { launcher, id } : undefined;
}

/** Stops the cloud in order, and starts the program that is installed now under the supervisor's process ID. */
export function relaunch(): void {
  process.exitCode = relaunchStatus;
  process.kill(process.pid, 'SIGTERM');
}
