/**
 * Processes and PID files. Process IDs are reused, so a PID file never identifies a process by its
 * ID alone: either it has the form `PID START_TIME`, or the reader checks the command line.
 */
import * as fs from 'node:fs';
import type { Clock } from '../clock.ts';
import { systemCodeOf } from '../failure.ts';
import { ifThere } from '../if-there.ts';
import { pollUntil } from '../time/poll.ts';

export interface StopOptions {
  readonly clock: Clock;
  /** The time between SIGTERM and SIGKILL. Without it, the process is killed at once. */
  readonly graceMs?: number;
  /** Replaces SIGTERM, unless it returns false. */
  readonly terminate?: (() => Promise<unknown>) | undefined;
  /** How long to wait after SIGKILL, which does not end a process that is blocked in I/O. */
  readonly killMs: number;
}

const exitPollMs = 10;
const clockTickMs = 10;

/** A file of `/proc/PID`; empty if the process has exited. */
export const readProcessFile = (pid: number, name: string): string =>
  unlessExited(() => fs.readFileSync(`/proc/${pid}/${name}`, 'utf8')) ?? '';

/** Each argument ends with a NUL. Empty for a process that has exited or is exiting. */
export const commandLineOf = (pid: number): string => readProcessFile(pid, 'cmdline');

/** The fields of `/proc/PID/stat` from the third on. The name before them may contain spaces. */
export function statFieldsOf(pid: number, thread?: number): string[] {
  const stat = readProcessFile(pid, thread === undefined ? 'stat' : `task/${thread}/stat`);
  return stat === '' ? [] : stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

export function parentPidOf(pid: number): number | undefined {
  const parent = statFieldsOf(pid)[1];
  return parent === undefined ? undefined : Number(parent);
}

/** The processor time of a process and its descendants, including those that have exited. */
export function processorMsOfTree(pid: number): number {
  const ownMs = statFieldsOf(pid)
    .slice(11, 15)
    .reduce((sum, ticks) => sum + Number(ticks) * clockTickMs, 0);
  const children: string[] = readProcessFile(pid, `task/${pid}/children`).match(/\d+/g) ?? [];
  return children.reduce((sum, child) => sum + processorMsOfTree(Number(child)), ownMs);
}

/** In clock ticks since boot. Undefined once the process has exited, even if it is not reaped. */
export function startTimeOf(pid: number): string | undefined {
  const fields = statFieldsOf(pid);
  // The first thread can be a zombie while other threads still hold files and locks.
  return fields[0] === 'Z' && fields[17] === '1' ? undefined : fields[19];
}

/** Whether a process is in a namespace of this one. Undefined if it has exited. */
export function sharesNamespace(pid: number, kind: 'net' | 'pid'): boolean | undefined {
  const ours = fs.readlinkSync(`/proc/self/ns/${kind}`);
  try {
    return unlessExited(() => fs.readlinkSync(`/proc/${pid}/ns/${kind}`) === ours);
  } catch (error) {
    // The kernel also answers EACCES if the process is reaped during the call.
    if (systemCodeOf(error) === 'EACCES' && startTimeOf(pid) === undefined) return undefined;
    throw error;
  }
}

/** Returns false if there is no such process. A negative `pid` names a process group. */
export const signalPid = (pid: number, signal: string | number): boolean =>
  unlessExited(() => process.kill(pid, signal)) ?? false;

/** Returns false if the process still runs after `limitMs`. */
export async function waitForExit(pid: number, clock: Clock, limitMs: number): Promise<boolean> {
  const startTime = startTimeOf(pid);
  if (startTime === undefined) return true;
  const polling = { clock, everyMs: exitPollMs, limitMs };
  return (await pollUntil(polling, () => startTimeOf(pid) !== startTime)) ?? false;
}

/** Sends SIGTERM, later SIGKILL, and waits for the exit. Returns false if the process survives. */
export async function stopProcess(pid: number, options: StopOptions): Promise<boolean> {
  const { clock, graceMs, terminate, killMs } = options;
  if (graceMs !== undefined) {
    if (terminate === undefined || (await terminate()) === false) signalPid(pid, 'SIGTERM');
    if (await waitForExit(pid, clock, graceMs)) return true;
  }
  signalPid(pid, 'SIGKILL');
  return await waitForExit(pid, clock, killMs);
}

/** Writes `PID START_TIME`. Start times count from boot, so they may repeat after a reboot. */
export function recordProcess(file: string, pid: number): void {
  replaceFile(file, `${pid} ${startTimeOf(pid) ?? ''}`);
}

/** Writes the ID alone, so that `kill $(cat FILE)` works. */
export function recordPid(file: string, pid: number, lineEnd: '' | '\n' = ''): void {
  replaceFile(file, `${pid}${lineEnd}`);
}

/** The ID in a PID file of either form, without a check that the process still runs. */
export const readPid = (file: string): number | undefined => readPidFile(file)?.pid;

/** The recorded process, if it still runs. A file without a start time needs `isCommand`. */
export function findProcess(
  file: string,
  isCommand?: (commandLine: string) => boolean,
): number | undefined {
  const record = readPidFile(file);
  if (record === undefined) return undefined;
  const { pid, startTime } = record;
  const isSame =
    startTime === undefined ? isCommand?.(commandLineOf(pid)) : startTimeOf(pid) === startTime;
  return isSame ? pid : undefined;
}

export function signalProcess(file: string, signal: string | number): void {
  const pid = findProcess(file);
  if (pid !== undefined) signalPid(pid, signal);
}

function readPidFile(file: string): { pid: number; startTime: string | undefined } | undefined {
  const [id, startTime] = (ifThere(() => fs.readFileSync(file, 'utf8')) ?? '').trim().split(' ');
  const pid = Number(id);
  // A power loss can leave the file empty, and a signal to 0 would reach our own process group.
  return Number.isInteger(pid) && pid > 0 ? { pid, startTime } : undefined;
}

/** A reader never sees half a file. */
function replaceFile(file: string, text: string): void {
  fs.writeFileSync(`${file}.new`, text, { mode: 0o600 });
  fs.renameSync(`${file}.new`, file);
}

/** Undefined if `work` fails because its process has exited. */
export function unlessExited<T>(work: () => T): T | undefined {
  try {
    return ifThere(work);
  } catch (error) {
    if (systemCodeOf(error) !== 'ESRCH') throw error;
    return undefined;
  }
}
