/** CPU time of the server, the generator and the rest of the machine, read from /proc. */
import * as fs from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { Failure } from '#common';
import { readProcessFile, unlessExited } from '#common/system/processes';
import { runTool, runToolSync, tryToolSync } from '#common/system/tools';
import type { ServerLocation } from './target.ts';

interface ProcessTime {
  readonly parent: number;
  /** User and system time, including that of exited children. */
  readonly cpuS: number;
  readonly isKernel: boolean;
}

type Processes = ReadonlyMap<number, ProcessTime>;

const KERNEL_THREAD_FLAG = 0x200000;
let ticksPerSecond: number | undefined;

/** Runs a benchmark's program in the operator's environment, without a time limit. */
export const runProgram = (command: readonly string[], env?: Record<string, string>) =>
  runTool(command, { env, inheritsEnvironment: true, timeoutMs: Infinity });

function ticks(): number {
  ticksPerSecond ??= Number(runToolSync(['getconf', 'CLK_TCK']));
  return ticksPerSecond;
}

/** The command name in /proc/PID/stat may contain any character, so it is skipped. */
export function parseStat(stat: string, ticksEach: number): ProcessTime {
  const fields = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .map(Number);
  const at = (index: number): number => fields[index] ?? 0;
  return {
    parent: at(1),
    cpuS: (at(11) + at(12) + at(13) + at(14)) / ticksEach,
    isKernel: (at(6) & KERNEL_THREAD_FLAG) !== 0,
  };
}

export function readProcesses(): Processes {
  const result = new Map<number, ProcessTime>();
  for (const entry of fs.readdirSync('/proc')) {
    if (!/^\d+$/.test(entry)) continue;
    const stat = readProcessFile(Number(entry), 'stat');
    if (stat !== '') result.set(Number(entry), parseStat(stat, ticks()));
  }
  return result;
}

/** Seconds of processor time by thread ID; empty on a kernel without scheduler statistics. */
function readThreads(pids: Iterable<number>): Map<string, number> {
  const threads = new Map<string, number>();
  for (const pid of pids)
    for (const thread of unlessExited(() => fs.readdirSync(`/proc/${pid}/task`)) ?? []) {
      const times = readProcessFile(pid, `task/${thread}/schedstat`);
      if (times !== '') threads.set(thread, Number.parseInt(times, 10) / 1e9);
    }
  return threads;
}

/** Returns a function that gives the processor seconds since this call, finer than in ticks. */
export function watchThreads(pids: readonly number[]): () => number {
  const before = readThreads(pids);
  return () => [...readThreads(pids)].reduce((sum, [id, s]) => sum + s - (before.get(id) ?? 0), 0);
}

/** Waits until the processes have been idle for a moment, or for a second at most. */
export async function untilIdle(pids: readonly number[]): Promise<void> {
  for (let waitedS = 0; waitedS < 1; waitedS += IDLE_STEP_S) {
    const used = watchThreads(pids);
    await sleep(IDLE_STEP_S * 1000);
    if (used() <= SETTLED_SHARE * IDLE_STEP_S) return;
  }
}

/** The processor milliseconds of a short load, including the work that outlasts its responses. */
export async function costOf(pids: readonly number[], load: () => Promise<void>): Promise<number> {
  const used = watchThreads(pids);
  await load();
  await untilIdle(pids);
  return 1000 * used();
}

/** What the processes have written to disks since they started. */
export function writtenBytesOf(pids: Iterable<number>): number {
  let bytes = 0;
  for (const pid of pids)
    bytes += Number(/^write_bytes: (\d+)/m.exec(readProcessFile(pid, 'io'))?.[1] ?? 0);
  return bytes;
}

/** Busy seconds of all processors since boot, including interrupts and steal time. */
function busyS(): number {
  const fields =
    fs
      .readFileSync('/proc/stat', 'utf8')
      .split('\n')[0]
      ?.trim()
      .split(/\s+/)
      .slice(1)
      .map(Number) ?? [];
  return [0, 1, 2, 5, 6, 7].reduce((sum, at) => sum + (fields[at] ?? 0), 0) / ticks();
}

export function withDescendants(processes: Processes, roots: readonly number[]): Set<number> {
  const children = new Map<number, number[]>();
  for (const [pid, { parent }] of processes)
    children.set(parent, [...(children.get(parent) ?? []), pid]);
  const result = new Set<number>();
  const todo = [...roots];
  for (let pid = todo.pop(); pid !== undefined; pid = todo.pop()) {
    if (!processes.has(pid) || result.has(pid)) continue;
    result.add(pid);
    todo.push(...(children.get(pid) ?? []));
  }
  return result;
}

export function serverRoots(location: ServerLocation | undefined): number[] {
  const roots = [...(location?.pids ?? [])];
  const folder = location?.pid_folder;
  if (folder === undefined) return roots;
  for (const file of fs.readdirSync(folder).filter((name) => /^pid$|\.pid$/.test(name))) {
    const pid = Number.parseInt(fs.readFileSync(join(folder, file), 'utf8'), 10);
    if (pid > 0) roots.push(pid);
  }
  if (roots.length === 0) {
    throw new Failure(
      'missing',
      'bench-pids',
      'The pid folder contains no pid file. Start the server, or correct --pid-folder',
      { facts: { folder } },
    );
  }
  return roots;
}

export interface MachineUse {
  readonly elapsedS: number;
  /** Absent when the target names no process. */
  readonly serverCpuS: number | undefined;
  /** The busiest thread's share of the server's time. It limits the gain from more cores. */
  readonly busiestThreadPct: number | undefined;
  readonly generatorCpuS: number;
  /** Percent of the whole machine. */
  readonly generatorPct: number;
  /** Percent of the whole machine that neither server, generator nor kernel threads took. */
  readonly otherPct: number;
  /** The proportional set size (PSS) of the server's processes at the end. */
  readonly serverMemoryBytes: number | undefined;
  /** Absent without a settling period. Its time is part of `serverCpuS`. */
  readonly background?: Settling & { readonly cpuS: number };
}

export interface Settling {
  readonly waitedS: number;
  /** False when the server was still busy at the limit. */
  readonly isSettled: boolean;
}

/** A server that uses less of one core than this has no work left. */
const SETTLED_SHARE = 0.05;
const SETTLE_STEP_S = 0.5;
const IDLE_STEP_S = 0.025;
/** The longest wait, as a multiple of the shortest. */
const SETTLE_FACTOR_MAX = 5;

export interface SettleOptions {
  readonly location: ServerLocation | undefined;
  /** The shortest wait; 0 for none. */
  readonly settleS: number;
}

/** Runs `load` and reports what it used, including the server's work until that has settled. */
export async function watchLoad<T>(
  { location, settleS }: SettleOptions,
  load: () => Promise<T>,
): Promise<{ readonly result: T; readonly machine: MachineUse }> {
  const used = watchMachine(location);
  const result = await load();
  const during = used();
  const settling = await settle({ location, settleS });
  if (settling === undefined) return { result, machine: during };
  const { serverCpuS = 0, busiestThreadPct } = used();
  const background = { ...settling, cpuS: serverCpuS - (during.serverCpuS ?? 0) };
  return { result, machine: { ...during, serverCpuS, busiestThreadPct, background } };
}

/** Waits for `settleS`, then until the server is idle. Undefined if there is no wait. */
export async function settle({ location, settleS }: SettleOptions): Promise<Settling | undefined> {
  const roots = serverRoots(location);
  if (settleS === 0 || roots.length === 0) return undefined;
  const cpuS = (): number => {
    const processes = readProcesses();
    return [...withDescendants(processes, roots)].reduce(
      (s, pid) => s + (processes.get(pid)?.cpuS ?? 0),
      0,
    );
  };
  const stepS = Math.min(SETTLE_STEP_S, settleS);
  const startedMs = performance.now();
  await sleep((settleS - stepS) * 1000);
  for (;;) {
    const before = cpuS();
    await sleep(stepS * 1000);
    const isSettled = cpuS() - before <= SETTLED_SHARE * stepS;
    const waitedS = (performance.now() - startedMs) / 1000;
    if (isSettled || waitedS >= settleS * SETTLE_FACTOR_MAX) return { waitedS, isSettled };
  }
}

/** Returns a function that reports the usage since this call. */
export function watchMachine(location: ServerLocation | undefined): () => MachineUse {
  const [before, startedMs, busyBefore] = [readProcesses(), performance.now(), busyS()];
  const threadsBefore = readThreads(withDescendants(before, serverRoots(location)));
  return () => {
    const [after, elapsedS] = [readProcesses(), (performance.now() - startedMs) / 1000];
    const busy = busyS() - busyBefore;
    const server = withDescendants(after, serverRoots(location));
    const threads = [...readThreads(server)].map(([id, s]) => s - (threadsBefore.get(id) ?? 0));
    const threadsS = threads.reduce((sum, s) => sum + s, 0);
    const own = [...withDescendants(after, [process.pid])].filter((pid) => !server.has(pid));
    const used = (pids: Iterable<number>): number => {
      let sum = 0;
      for (const pid of pids) sum += (after.get(pid)?.cpuS ?? 0) - (before.get(pid)?.cpuS ?? 0);
      return sum;
    };
    const [serverS, generatorS] = [used(server), used(own)];
    const kernelS = used([...after.keys()].filter((pid) => after.get(pid)?.isKernel));
    const whole = elapsedS * availableParallelism();
    const known = location?.pids !== undefined || location?.pid_folder !== undefined;
    return {
      elapsedS,
      serverCpuS: known ? serverS : undefined,
      busiestThreadPct: threadsS > 0 ? (100 * Math.max(...threads)) / threadsS : undefined,
      generatorCpuS: generatorS,
      generatorPct: (100 * generatorS) / whole,
      otherPct: (100 * Math.max(0, busy - serverS - generatorS - kernelS)) / whole,
      serverMemoryBytes: known ? memoryOf(server) : undefined,
    };
  };
}

function memoryOf(pids: Iterable<number>): number {
  let sum = 0;
  for (const pid of pids) {
    const rollup = readProcessFile(pid, 'smaps_rollup');
    sum += Number(/^Pss:\s+(\d+) kB/m.exec(rollup)?.[1] ?? 0) * 1024;
  }
  return sum;
}

export function bytesOnDisk(folder: string | undefined): number | undefined {
  if (folder === undefined) return undefined;
  // `du` exits with 1 if files vanish during its walk, but still prints the sum.
  const { stdout } = tryToolSync(['du', '-s', '--block-size=1', folder], { timeoutMs: Infinity });
  const bytes = Number.parseInt(stdout, 10);
  if (Number.isNaN(bytes)) {
    throw new Failure(
      'missing',
      'bench-data-folder',
      'Cannot measure the data folder. Check that --data-folder exists and is readable',
      {
        facts: { folder },
      },
    );
  }
  return bytes;
}
