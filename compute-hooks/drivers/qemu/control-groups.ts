/**
 * Limits a guest's process with cgroups v2. `pileus-guests/ID` is outside this process's cgroup, so
 * a service manager that kills that one spares the guests. Without cgroups, guests run unlimited.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type Clock, ifThere, retry, systemCodeOf } from '#common';
import type { GuestSpec } from '../driver.ts';

const groupsRoot = '/sys/fs/cgroup';
const parent = 'pileus-guests';
const controllers = ['cpu', 'memory', 'pids'];
const give = controllers.map((name) => `+${name}`).join(' ');

const sharesOfProcessor = 1024;
const periodUs = { usual: 100_000, min: 1_000, max: 1_000_000 } as const;
const quotaUsMin = 1_000;
/** QEMU's overhead beyond guest memory. Translated code alone can take 1 GiB. */
const besideMib = 1_536;
/** QEMU's threads besides the vCPUs: up to 64 for disks, and some for VNC and migration. */
const besideThreads = 128;

const emptyMs = 5_000;

/** Creates the parent cgroup, or returns why it cannot. In a container only trying tells. */
export function cgroupProblem(root = groupsRoot): string | undefined {
  const path = join(root, 'cgroup.controllers');
  if (!fs.existsSync(path))
    return fs.existsSync(join(root, 'memory'))
      ? 'it uses cgroups v1 (boot with the kernel argument systemd.unified_cgroup_hierarchy=1)'
      : `no cgroup file system is mounted at ${root}`;
  const there = fs.readFileSync(path, 'utf8').trim().split(' ');
  const missing = controllers.filter((name) => !there.includes(name));
  if (missing.length > 0) return `the cgroup controllers ${missing.join(', ')} are not available`;
  try {
    fs.writeFileSync(join(root, 'cgroup.subtree_control'), give);
    fs.mkdirSync(join(root, parent), { recursive: true });
    fs.writeFileSync(join(root, parent, 'cgroup.subtree_control'), give);
    return undefined;
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === undefined) throw error;
    return `the cgroup hierarchy is not writable (${code})`;
  }
}

const within = (value: number, min: number, max: number) => Math.min(Math.max(value, min), max);

export function limitsOf(spec: GuestSpec): Readonly<Record<string, string>> {
  const { vcpus, memoryMib, cpu = {} } = spec;
  const shares = within(cpu.shares ?? sharesOfProcessor * vcpus, 2, 262_144);
  const period = within(cpu.periodUs ?? periodUs.usual, periodUs.min, periodUs.max);
  const quotaUs = cpu.quotaUs ?? -1;
  return {
    // The usual conversion from cgroup v1 shares to v2 weights.
    'cpu.weight': String(Math.floor(1 + ((shares - 2) * 9_999) / 262_142)),
    // As in Nova, the quota applies to each vCPU.
    'cpu.max': `${quotaUs > 0 ? Math.max(quotaUs * vcpus, quotaUsMin) : 'max'} ${period}`,
    'memory.max': String((memoryMib + besideMib) * 2 ** 20),
    'pids.max': String(vcpus + besideThreads),
  };
}

/** Moves the process into the guest's cgroup. Does nothing without cgroups. */
export function applyLimits(spec: GuestSpec, pid: number, root = groupsRoot): void {
  if (cgroupProblem(root) !== undefined) return;
  const group = join(root, parent, spec.id);
  fs.mkdirSync(group, { recursive: true });
  for (const [file, value] of Object.entries(limitsOf(spec)))
    fs.writeFileSync(join(group, file), value);
  fs.writeFileSync(join(group, 'cgroup.procs'), String(pid));
}

/** Call it after the process has exited. It retries while the kernel reaps the last threads. */
export async function dropLimits(guestId: string, clock: Clock, root = groupsRoot): Promise<void> {
  const untilMs = clock.monotonicMs() + emptyMs;
  const isRetryable = (error: unknown) =>
    systemCodeOf(error) === 'EBUSY' && clock.monotonicMs() <= untilMs;
  await retry({ clock, firstMs: 10, maxMs: 10, attemptsMax: Infinity, isRetryable }, async () =>
    ifThere(() => fs.rmdirSync(join(root, parent, guestId))),
  );
}
