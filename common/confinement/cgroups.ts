/**
 * Limits the memory, CPU time and tasks of processes that run for tenants, with cgroups v1 or v2.
 *
 * The groups are `pileus-FAMILY/NAME` at the top of the hierarchy. They are outside this process's
 * own cgroup, so that they outlive it and no service manager kills them with it. Where cgroups are
 * not writable, the processes run without these limits, and `cgroupProblem` gives the reason.
 */
import * as fs from 'node:fs';
import { totalmem } from 'node:os';
import { join } from 'node:path';
import { type Clock, systemClock } from '../clock.ts';
import { assert, systemCodeOf } from '../failure.ts';
import { ifThere } from '../if-there.ts';
import { startTimeOf, unlessExited } from '../system/processes.ts';
import { retry } from '../time/retry.ts';

export type CgroupFamily = 'guests' | 'functions' | 'helpers' | 'jobs';

export interface CgroupLimits {
  /** Includes the page cache and files in memory. As much again may be swapped out. */
  readonly memoryBytes: number;
  /** CPU time per elapsed time. It may be a fraction. */
  readonly cpus: number;
  /** Processes and threads. */
  readonly tasks: number;
  readonly cpuPeriodUs?: number;
  /** The weight among the groups of the same family, from 2 to 262,144. */
  readonly cpuShares?: number;
}

export const cgroupRoot = '/sys/fs/cgroup';

const controllers = ['cpu', 'memory', 'pids'];
const quotaUsMin = 1_000;
const emptyMs = 5_000;

export const isUnified = (root = cgroupRoot): boolean =>
  fs.existsSync(join(root, 'cgroup.controllers'));

const directoriesOf = (root: string, group: string): string[] =>
  (isUnified(root) ? [''] : controllers).map((hierarchy) => join(root, hierarchy, group));

/**
 * Creates the family's cgroup, or returns why it cannot. In a container only an attempt shows
 * whether it can.
 */
export function cgroupProblem(family: CgroupFamily, root = cgroupRoot): string | undefined {
  const available = isUnified(root)
    ? fs.readFileSync(join(root, 'cgroup.controllers'), 'utf8').trim().split(' ')
    : controllers.filter((name) => fs.existsSync(join(root, name, 'cgroup.procs')));
  if (!isUnified(root) && available.length === 0)
    return `no cgroup file system is mounted at ${root}`;
  const missing = controllers.filter((name) => !available.includes(name));
  if (missing.length > 0) return `the cgroup controllers ${missing.join(', ')} are not available`;
  try {
    for (const directory of directoriesOf(root, `pileus-${family}`)) {
      ensureDirectory(directory);
      fs.accessSync(directory, fs.constants.W_OK);
    }
    for (const group of isUnified(root) ? ['', `pileus-${family}`] : [])
      fs.writeFileSync(join(root, group, 'cgroup.subtree_control'), `+${controllers.join(' +')}`);
    return undefined;
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === undefined) throw error;
    return `the cgroup hierarchy is not writable (${code})`;
  }
}

/**
 * With version 1, a container's runtime kills the processes that it finds in any of these
 * hierarchies.
 */
function otherHierarchies(root: string): string[] {
  if (isUnified(root)) return [];
  const own = controllers.map((name) => fs.realpathSync(join(root, name)));
  const isWritable = (directory: string) => {
    try {
      fs.accessSync(join(directory, 'cgroup.procs'), fs.constants.W_OK);
      return true;
    } catch (error) {
      if (systemCodeOf(error) === undefined) throw error;
      return false;
    }
  };
  const all = fs.readdirSync(root).map((name) => fs.realpathSync(join(root, name)));
  return [...new Set(all)].filter((one) => !own.includes(one) && isWritable(one));
}

function ensureDirectory(directory: string): void {
  if (!fs.existsSync(directory)) fs.mkdirSync(directory, { recursive: true });
}

export class Cgroup {
  private readonly family: CgroupFamily;
  private readonly root: string;
  private readonly path: string;

  /** `name` is unique on the machine, which may run several clouds and hosts. */
  constructor(family: CgroupFamily, name: string, root = cgroupRoot) {
    assert(/^\w[\w-]*$/.test(name), 'the name of a cgroup needs no quoting');
    this.family = family;
    this.root = root;
    this.path = `pileus-${family}/${name}`;
  }

  /** Creates the group or changes its limits. Returns the prefix that runs a command in it. */
  ensure(limits: CgroupLimits): string[] {
    if (cgroupProblem(this.family, this.root) !== undefined) return [];
    const directories = directoriesOf(this.root, this.path);
    for (const directory of directories) ensureDirectory(directory);
    writeLimits(this.root, this.path, limits);
    const others = this.family === 'helpers' ? otherHierarchies(this.root) : [];
    const joins = [...directories, ...others].map((one) => `echo $$ >'${one}/cgroup.procs'; `);
    return ['/bin/sh', '-ec', `${joins.join('')}exec "$@"`, 'sh'];
  }

  /** Moves a running process into the group, if that exists. The kernel takes milliseconds. */
  async add(pid: number): Promise<void> {
    for (const directory of directoriesOf(this.root, this.path).filter(fs.existsSync))
      await fs.promises.writeFile(join(directory, 'cgroup.procs'), String(pid)).catch((error) =>
        unlessExited(() => {
          throw error;
        }),
      );
  }

  has(pid: number): boolean {
    return this.read('pids', 'cgroup.procs').split('\n').includes(String(pid));
  }

  /** How many of the group's processes the kernel has killed for lack of memory. */
  get oomKills(): number {
    const file = isUnified(this.root) ? 'memory.events' : 'memory.oom_control';
    return Number(/^oom_kill (\d+)/m.exec(this.read('memory', file))?.[1] ?? 0);
  }

  /** Waits while the kernel reaps the last threads. A group that is still in use then stays. */
  async remove(clock: Clock, limitMs = emptyMs): Promise<void> {
    const untilMs = clock.monotonicMs() + limitMs;
    const isBusy = (error: unknown) => systemCodeOf(error) === 'EBUSY';
    const isRetryable = (error: unknown) => isBusy(error) && clock.monotonicMs() < untilMs;
    const retrying = { clock, firstMs: 10, maxMs: 10, attemptsMax: Infinity, isRetryable };
    for (const directory of directoriesOf(this.root, this.path).filter(fs.existsSync))
      await retry(retrying, async () => ifThere(() => fs.rmdirSync(directory))).catch((error) => {
        if (!isBusy(error)) throw error;
      });
  }

  private read(controller: string, file: string): string {
    const hierarchy = isUnified(this.root) ? '' : controller;
    return (
      ifThere(() => fs.readFileSync(join(this.root, hierarchy, this.path, file), 'utf8')) ?? ''
    );
  }
}

function writeLimits(root: string, group: string, limits: CgroupLimits): void {
  const { memoryBytes, cpus, tasks, cpuPeriodUs = 100_000, cpuShares = 1_024 } = limits;
  const quotaUs = Math.max(Math.round(cpus * cpuPeriodUs), quotaUsMin);
  const pathOf = (file: string) =>
    join(root, isUnified(root) ? '' : file.slice(0, file.indexOf('.')), group, file);
  const write = (file: string, value: number | string) =>
    fs.writeFileSync(pathOf(file), String(value));
  // A kernel may lack swap accounting.
  const writeSwap = (file: string, bytes: number) => {
    if (fs.existsSync(pathOf(file))) write(file, bytes);
  };
  write('pids.max', tasks);
  if (isUnified(root)) {
    write('memory.max', memoryBytes);
    writeSwap('memory.swap.max', memoryBytes);
    // The usual conversion from shares to weights.
    write('cpu.weight', Math.floor(1 + ((cpuShares - 2) * 9_999) / 262_142));
    write('cpu.max', `${quotaUs} ${cpuPeriodUs}`);
    return;
  }
  // The limit of memory and swap together may never be below that of memory.
  writeSwap('memory.memsw.limit_in_bytes', -1);
  write('memory.limit_in_bytes', memoryBytes);
  writeSwap('memory.memsw.limit_in_bytes', 2 * memoryBytes);
  write('cpu.shares', cpuShares);
  try {
    write('cpu.cfs_period_us', cpuPeriodUs);
    write('cpu.cfs_quota_us', quotaUs);
  } catch (error) {
    // Version 1 refuses a quota above that of an enclosing container, which then applies.
    if (systemCodeOf(error) !== 'EINVAL') throw error;
  }
}

/** Jobs are too short for the scheduler to count, so all jobs of a machine share one limit. */
const jobsMemoryBytes = (): number => Math.max(2 ** 30, Math.floor(totalmem() / 4));

let lastJob = 0;

export interface Job {
  /** Runs a command in the job's cgroup. */
  readonly prefix: readonly string[];
  end(): Promise<void>;
}

/** A cgroup for tools that work on a tenant's input. */
export async function beginJob(limits: CgroupLimits): Promise<Job> {
  const group = new Cgroup('jobs', `${process.pid}-${++lastJob}`);
  const prefix = group.ensure(limits);
  if (prefix.length > 0) {
    const [hierarchy, file] = isUnified() ? ['', 'max'] : ['memory', 'limit_in_bytes'];
    const family = join(cgroupRoot, hierarchy, 'pileus-jobs');
    fs.writeFileSync(join(family, `memory.${file}`), String(jobsMemoryBytes()));
    // Removes the cgroups that killed processes have left.
    for (const name of fs.readdirSync(family))
      if (/^\d+-\d+$/.test(name) && startTimeOf(Number.parseInt(name, 10)) === undefined)
        await new Cgroup('jobs', name).remove(systemClock, 0);
  }
  return { prefix, end: () => group.remove(systemClock) };
}

export async function asJob<T>(
  limits: CgroupLimits,
  work: (prefix: readonly string[]) => Promise<T>,
): Promise<T> {
  const job = await beginJob(limits);
  try {
    return await work(job.prefix);
  } finally {
    await job.end();
  }
}
