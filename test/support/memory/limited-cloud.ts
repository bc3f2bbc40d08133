/** A storage cloud in a cgroup with a memory limit. It is removed when its test ends. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { systemClock } from '#common';
import { Cgroup, cgroupProblem, cgroupRoot, isUnified } from '#common/confinement/cgroups';
import { launcher, runOk, type TestCloud } from '../cloud.ts';
import { startStorage } from '../light-clouds.ts';

const mib = 2 ** 20;
const timeoutMs = 900_000;

export interface LimitedCloud {
  readonly cloud: TestCloud;
  readonly group: Cgroup;
  /** The highest use since the last call, in MiB. */
  takePeak(): { processes: number; sockets: number; both: number };
}

export async function startLimited(limitMib: number): Promise<LimitedCloud> {
  expect(cgroupProblem('jobs')).toBeUndefined();
  const cloud = await startStorage('limited', { proxy: { httpWorkers: 0, httpWorkersMin: 0 } });
  const name = `memory-${process.pid}-${limitMib}`;
  const group = new Cgroup('jobs', name);
  let sampling: NodeJS.Timeout | undefined;
  onTestFinished(async () => {
    clearInterval(sampling);
    await cloud.remove();
    await group.remove(systemClock);
  }, timeoutMs);
  await cloud.down();
  const limits = { memoryBytes: limitMib * mib, cpus: 8, tasks: 4_096 };
  const [shell = '', ...enter] = group.ensure(limits);
  await runOk(shell, [...enter, launcher, 'up', '--data', cloud.data], { timeoutMs });
  const { s3, swift } = cloud.info.endpoints;
  const ports = [s3, swift].map((url) => Number(new URL(url).port));
  const none = { processes: 0, sockets: 0, both: 0 };
  let peak = none;
  sampling = setInterval(() => {
    const { processes, sockets } = usedBytes(name, ports);
    peak = {
      processes: Math.max(peak.processes, Math.ceil(processes / mib)),
      sockets: Math.max(peak.sockets, Math.ceil(sockets / mib)),
      both: Math.max(peak.both, Math.ceil((processes + sockets) / mib)),
    };
  }, 250);
  const takePeak = () => {
    const taken = peak;
    peak = none;
    return taken;
  };
  return { cloud, group, takePeak };
}

/** What the kernel cannot reclaim. Version 1 of cgroups does not count sockets, so this does. */
function usedBytes(name: string, ports: readonly number[]) {
  const folder = join(cgroupRoot, isUnified() ? '' : 'memory', 'pileus-jobs', name);
  const stat = fs.readFileSync(join(folder, 'memory.stat'), 'utf8');
  let [processes, sockets] = [0, 0];
  for (const [, bytes] of stat.matchAll(/^(?:anon|rss|shmem) (\d+)/gm)) processes += Number(bytes);
  const hexPorts = ports.map((port) => port.toString(16).toUpperCase().padStart(4, '0'));
  const queues = new RegExp(`: \\w+:(?:${hexPorts.join('|')}) \\S+ \\w+ (\\w+):(\\w+)`, 'g');
  for (const [, sent, received] of fs.readFileSync('/proc/net/tcp', 'utf8').matchAll(queues))
    sockets += Number(`0x${sent}`) + Number(`0x${received}`);
  return { processes, sockets };
}
