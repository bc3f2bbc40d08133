/** Reads the state of the backups for `status` and the metrics, which must answer in an outage. */
import { type Clock, Gauge, type Logger, type Metrics, messageOf, unlessLate } from '#common';
import type { BackupRecords } from './backup-records.ts';
import { type BackupStatus, overdueProblem, readBackupStatus } from './backup-status.ts';

/** Returns the last known state if the current state cannot be read in time. */
export type BackupWatch = () => Promise<BackupStatus | undefined>;

const waitMs = 500;

const gauges: readonly [string, string, (status: BackupStatus) => number][] = [
  [
    'pileus_backup_timestamp_seconds',
    'When the newest backup of the cloud began; 0 before the first.',
    ({ protection }) => (protection?.newest?.startedUs ?? 0) / 1e6,
  ],
  [
    'pileus_backup_proven_timestamp_seconds',
    'When the scrub last found no damage in the newest backup; 0 before the first time.',
    ({ protection }) => (protection?.provenUs ?? 0) / 1e6,
  ],
  [
    'pileus_backup_scrubbed_timestamp_seconds',
    'When the last complete pass of the scrub over the target began; 0 before the first.',
    ({ protection }) => (protection?.scrub?.wholeSinceUs ?? 0) / 1e6,
  ],
  [
    'pileus_backup_overdue',
    '1 while `pileus backup status` says that a scheduled backup is overdue.',
    ({ problems }) => Number(problems.includes(overdueProblem)),
  ],
  [
    'pileus_backup_problems',
    'The number of problems that `pileus backup status` lists.',
    ({ problems }) => problems.length,
  ],
];

export function watchBackups(
  records: BackupRecords,
  { clock, log, metrics }: { clock: Clock; log: Logger; metrics: Metrics },
): BackupWatch {
  let last: BackupStatus | undefined;
  let reading: { readonly done: Promise<void>; readonly untilMs: number } | undefined;
  const read = async () => {
    try {
      last = await readBackupStatus(records, clock);
    } catch (error) {
      // The job reads the same row, and `status` reports its failure.
      log.debug({ reason: messageOf(error) }, 'the state of the backups is unknown');
    }
    reading = undefined;
  };
  const refresh = async () => {
    reading ??= { done: read(), untilMs: clock.monotonicMs() + waitMs };
    const leftMs = reading.untilMs - clock.monotonicMs();
    if (leftMs > 0) await unlessLate(clock, leftMs, reading.done);
    return last;
  };
  for (const [name, help, measure] of gauges)
    new Gauge({
      name,
      help,
      labelNames: ['target'],
      registers: [metrics],
      async collect() {
        const status = await refresh();
        this.reset();
        if (status?.protection) this.set({ target: status.protection.place }, measure(status));
      },
    });
  return refresh;
}
