/** A guest's diagnostics: CPU time, memory and disk counters. */

import * as fs from 'node:fs';
import type { Clock } from '#common';
import { readProcessFile, startTimeOf, statFieldsOf } from '#common/system/processes';
import type { Diagnostics } from '../driver.ts';
import type { Monitor } from './monitor.ts';

const nsPerTick = 10_000_000;

export async function diagnose(
  monitor: Monitor,
  parts: { readonly pid: number | undefined; readonly clock: Clock },
): Promise<Diagnostics> {
  const { status } = (await monitor.run('query-status')) as { status: string };
  const processors = (await monitor.run('query-cpus-fast')) as { 'thread-id': number }[];
  const balloon = (await monitor.run('query-balloon')) as { actual: number };
  const memory = (await monitor.run('query-memory-size-summary')) as { 'base-memory': number };
  const blocks = (await monitor.run('query-blockstats')) as {
    qdev?: string;
    stats: Record<string, number>;
  }[];
  // The config drive does not count as a disk of the server.
  const disks = blocks.flatMap(({ qdev, stats }) => {
    const id = /\/peripheral\/disk-([\w-]+)/.exec(qdev ?? '')?.[1];
    return id === undefined ? [] : [{ id, stats }];
  });
  const seconds = parts.pid === undefined ? 0 : secondsUp(parts.pid);
  return {
    state: status === 'running' ? 'running' : 'paused',
    uptimeS: seconds,
    cpuTimesNs: processors.map((one) => threadNs(parts.pid, one['thread-id'])),
    memoryMaxMib: Math.floor(memory['base-memory'] / 2 ** 20),
    memoryUsedMib: Math.floor(balloon.actual / 2 ** 20),
    memoryResidentMib: residentMib(parts.pid),
    disks: disks.map(({ id, stats }) => ({
      id,
      readBytes: stats.rd_bytes ?? 0,
      readRequests: stats.rd_operations ?? 0,
      writeBytes: stats.wr_bytes ?? 0,
      writeRequests: stats.wr_operations ?? 0,
      errors: (stats.failed_rd_operations ?? 0) + (stats.failed_wr_operations ?? 0),
    })),
  };
}

function residentMib(pid: number | undefined): number {
  if (pid === undefined) return 0;
  const kib = /^VmRSS:\s+(\d+) kB$/m.exec(readProcessFile(pid, 'status'))?.[1] ?? 0;
  return Math.round(Number(kib) / 1_024);
}

function threadNs(pid: number | undefined, thread: number): number {
  const fields = pid === undefined ? [] : statFieldsOf(pid, thread);
  return (Number(fields[11] ?? 0) + Number(fields[12] ?? 0)) * nsPerTick;
}

function secondsUp(pid: number): number {
  const startTicks = startTimeOf(pid);
  if (startTicks === undefined) return 0;
  const now = Number(fs.readFileSync('/proc/uptime', 'latin1').split(' ')[0]);
  return Math.max(0, Math.floor(now - Number(startTicks) / 100));
}
