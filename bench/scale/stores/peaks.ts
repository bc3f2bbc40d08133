/** The peak memory and open descriptors of a cloud's processes together, sampled from `/proc`. */
import * as fs from 'node:fs';
import { readProcessFile, unlessExited } from '#common/system/processes';
import type { BenchCloud } from './bench-cloud.ts';

export interface Peaks {
  /** Resident anonymous and shared memory, which the kernel cannot drop. */
  memoryBytes: number;
  /** Also resident pages of mapped files: index tables and the program. They are page cache. */
  residentBytes: number;
  descriptors: number;
}

const sampleEveryMs = 100;

export const noPeaks = (): Peaks => ({ memoryBytes: 0, residentBytes: 0, descriptors: 0 });

export async function watchPeaks<T>(
  cloud: BenchCloud,
  peaks: Peaks,
  work: () => Promise<T>,
): Promise<T> {
  const timer = setInterval(() => sample(cloud, peaks), sampleEveryMs);
  try {
    const result = await work();
    sample(cloud, peaks);
    return result;
  } finally {
    clearInterval(timer);
  }
}

function sample(cloud: BenchCloud, peaks: Peaks): void {
  const now = noPeaks();
  for (const pid of cloud.pids()) {
    const status = readProcessFile(pid, 'status');
    const bytes = (field: string) =>
      1024 * Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(status)?.[1] ?? 0);
    now.memoryBytes += bytes('RssAnon') + bytes('RssShmem');
    now.residentBytes += bytes('VmRSS');
    now.descriptors += countDescriptors(pid);
  }
  for (const name of ['memoryBytes', 'residentBytes', 'descriptors'] as const)
    peaks[name] = Math.max(peaks[name], now[name]);
}

function countDescriptors(pid: number): number {
  try {
    return unlessExited(() => fs.readdirSync(`/proc/${pid}/fd`))?.length ?? 0;
  } catch (error) {
    // The entries of a process that is ending belong to root.
    if (/^VmRSS/m.test(readProcessFile(pid, 'status'))) throw error;
    return 0;
  }
}
