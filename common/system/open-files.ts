/** Divides the file descriptor limit among the stores, and warns when it is nearly reached. */

import { existsSync, readFileSync } from 'node:fs';
import { systemClock } from '../clock.ts';
import { systemFiles } from '../documents/files.ts';
import { Failure, systemCodeOf } from '../failure.ts';
import type { Logger } from '../log.ts';
import { type RunningJob, startJob } from '../work/jobs.ts';
import type { WorkObservers } from '../work/observers.ts';

/** The minimum share of `openBlobFilesMax` for each worker. */
export const openBlobFilesMin = 32;
const shareMin = 4;
/** Up to five for a blob file, one for its share of log files, and the rest for connections. */
const descriptorsPerFile = 8;
const usedShareMax = 0.9;
const checkEveryMs = 10_000;
const descriptorsPath = '/proc/self/fd';
const limitsPath = '/proc/self/limits';
const usualLimit = 4096;

/** Node.js raises the soft limit to the hard one when it starts. */
export function descriptorLimit(): number {
  return findLimit('open files') ?? usualLimit;
}

/** A soft limit of this process. Undefined if it has none, or the kernel does not tell. */
export function findLimit(name: 'open files' | 'address space'): number | undefined {
  const limits = existsSync(limitsPath) ? readFileSync(limitsPath, 'utf8') : '';
  const value = new RegExp(`^Max ${name} +(\\d+)`, 'm').exec(limits)?.[1];
  return value === undefined ? undefined : Number(value);
}

/** Each worker has its own instance. */
export class OpenFileShares {
  private readonly files: number;
  private readonly stores = new Set<string>();

  constructor(descriptors: number) {
    this.files = descriptors / descriptorsPerFile;
  }

  /** Returns the store's share, which falls when devices are added. */
  join(folder: string): () => number {
    this.stores.add(folder);
    return () => Math.max(shareMin, Math.floor(this.files / this.stores.size));
  }
}

/** Throws when the process has nearly no descriptor left. */
export async function checkDescriptors(
  limit = descriptorLimit(),
  files = systemFiles,
): Promise<void> {
  if (!files.existsSync(descriptorsPath)) return;
  const used = await files.promises.readdir(descriptorsPath).then(
    (names) => names.length,
    (error: unknown) => {
      if (systemCodeOf(error) === 'EMFILE') return limit;
      throw error;
    },
  );
  if (used <= limit * usedShareMax) return;
  const message = `The process has ${used} of its ${limit} file descriptors open. Raise the limit (ulimit -n)`;
  throw new Failure('busy', 'too-many-open-files', message);
}

/** `status` shows a lasting shortage as failing background work. */
export function watchDescriptors(log: Logger, observers: WorkObservers): RunningJob {
  const limit = descriptorLimit();
  const work = {
    name: 'open-files',
    remedy: 'raise the limit (ulimit -n, or LimitNOFILE in the systemd unit) and restart',
    step: async () => {
      await checkDescriptors(limit);
      return 'idle' as const;
    },
  };
  const pace = { restRatio: 0, idleMs: checkEveryMs, isPoll: true };
  return startJob(work, { clock: systemClock, log, observers, ...pace });
}
