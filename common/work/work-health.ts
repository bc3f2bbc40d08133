/**
 * Which background work of a process keeps failing. A loop reports each failure and each success;
 * work is listed once it has failed three times over half a minute with no success in between.
 */

import type { Clock } from '../clock.ts';
import { isFailure, messageOf, systemCodeOf } from '../failure.ts';
import { JobProgress } from './job-progress.ts';

export interface Work {
  readonly name: string;
  /** The resource, where the same work runs for several: `volume 3f…`. */
  readonly subject?: string;
  /** What the operator should do; by default it follows from the error. */
  readonly remedy?: string;
  /** A project's configuration can cause the failure, so it does not mark the cloud unhealthy. */
  readonly dependsOnProject?: boolean;
  /** The work reports a lasting condition, so it is listed from its first failure. */
  readonly isCertain?: boolean;
}

export interface FailingWork extends Omit<Work, 'isCertain'> {
  /** The first failure since the last success, in ISO 8601. */
  readonly since: string;
  readonly failures: number;
  readonly lastError: string;
  readonly remedy: string;
}

interface Streak {
  readonly work: FailingWork;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly isCertain: boolean;
}

const failuresMin = 3;
const spanMsMin = 30_000;
/** A resource may be deleted, or move to another process, without a success being reported here. */
const subjectQuietMs = 180_000;
const streaksMax = 1000;
export const errorLengthMax = 400;

export class WorkHealth {
  readonly jobs: JobProgress;
  private readonly clock: Clock;
  /** The least recently failed comes first. */
  private readonly streaks = new Map<string, Streak>();

  constructor(clock: Clock) {
    this.clock = clock;
    this.jobs = new JobProgress(clock);
  }

  /** The work that has failed for the longest time comes first. */
  failing(): FailingWork[] {
    const nowMs = this.clock.monotonicMs();
    return [...this.streaks.values()]
      .filter(({ work, firstMs, lastMs, isCertain }) => {
        const isCurrent = work.subject === undefined || nowMs - lastMs < subjectQuietMs;
        const hasLasted = work.failures >= failuresMin && lastMs - firstMs >= spanMsMin;
        return isCurrent && (hasLasted || isCertain);
      })
      .sort((one, other) => one.firstMs - other.firstMs)
      .map(({ work }) => work);
  }

  failed({ isCertain = false, ...work }: Work, error: unknown): void {
    const key = keyOf(work);
    const nowMs = this.clock.monotonicMs();
    const before = this.streaks.get(key);
    this.streaks.delete(key);
    const [oldest] = this.streaks.keys();
    if (oldest !== undefined && this.streaks.size >= streaksMax) this.streaks.delete(oldest);
    this.streaks.set(key, {
      firstMs: before?.firstMs ?? nowMs,
      lastMs: nowMs,
      isCertain,
      work: {
        ...work,
        since: before?.work.since ?? new Date(this.clock.nowUs() / 1000).toISOString(),
        failures: (before?.work.failures ?? 0) + 1,
        lastError: messageOf(error).slice(0, errorLengthMax),
        remedy: work.remedy ?? remedyFor(error),
      },
    });
  }

  succeeded(work: Work): void {
    if (this.streaks.size > 0) this.streaks.delete(keyOf(work));
  }
}

const keyOf = ({ name, subject = '' }: Work): string => `${name}\n${subject}`;

function remedyFor(error: unknown): string {
  const code = isFailure(error) ? error.code : '';
  const systemCode = systemCodeOf(error) ?? '';
  if (code.endsWith('-full') || ['ENOSPC', 'EDQUOT'].includes(systemCode))
    return 'delete data or add a disk (docs/operator/disks.md)';
  if (isFailure(error) && error.facts.path !== undefined)
    return 'check that the path exists and is writable, and that its disk works';
  if (isFailure(error, 'unreachable') || isFailure(error, 'busy'))
    return 'bring back the device, node or database that the error names';
  if (isFailure(error, 'corrupt'))
    return 'restore the damaged data (docs/operator/troubleshooting.md)';
  return "see the node's log/pileus.log; if the cause is unclear, report it with `pileus doctor --bundle FILE`";
}
