/** What `status`, the metrics and the dashboard say about the backups. It holds no secret. */
import { type Clock, isRecent } from '#common';
import {
  type BackupRecords,
  needsRepair,
  type Protection,
  type Restore,
} from './backup-records.ts';
import { placeOf } from './repository/file-store.ts';
import type { Findings } from './schemas.ts';

interface Stored {
  /** Absent unless the cloud is protected. */
  readonly protection?:
    | (Omit<Protection, 'access' | 'writer' | 'epoch'> & {
        readonly needsRepair: boolean;
        readonly place: string;
        readonly endpoint: string;
      })
    | undefined;
  /** Present from the restore of the whole cloud until it is protected again. */
  readonly restore?: Restore | undefined;
}

export interface BackupStatus extends Stored {
  /** Why the backups cannot be relied on. */
  readonly problems: readonly string[];
  /** What they leave out by design or by choice. */
  readonly notes: readonly string[];
}

const taskNames = {
  backup: 'the backup',
  verify: 'the verification of the backup',
  prune: 'the pruning of old backups',
};
const fullTargetRemedy =
  'if the target is full, shorten the retention to the age of a complete, sound backup. For 7 days, run `pileus backup verify --all --at -7d` and then `pileus backup protect --keep 7d`. Without such a backup, enlarge the target or protect the cloud at another place';
export const overdueProblem = 'a scheduled backup is overdue. See `pileus backup status`';

const lateUsMin = 3_600_000_000;

export async function readBackupStatus(
  records: BackupRecords,
  clock: Clock,
): Promise<BackupStatus> {
  const stored = await readStored(records);
  return { ...stored, problems: problemsOf(stored, clock), notes: notesOf(stored, clock) };
}

async function readStored(records: BackupRecords): Promise<Stored> {
  const found = await records.protection.find();
  if (found === undefined) return { restore: await records.restore.find() };
  const { access, writer: _, epoch: _epoch, ...rest } = found;
  return {
    protection: {
      ...rest,
      needsRepair: needsRepair(found),
      place: placeOf(access.target),
      endpoint: access.target.endpoint,
    },
  };
}

export function linesOf(heading: string, findings: Findings | undefined): string[] {
  const { count = 0, examples = [] } = findings ?? {};
  const more = count > examples.length ? [`${count - examples.length} more`] : [];
  return [...examples, ...more].map((text) => `${heading} ${text}`);
}

function problemsOf({ protection, restore }: Stored, clock: Clock): string[] {
  if (protection === undefined)
    return [
      ...linesOf('the restore has left out', restore?.failures),
      ...(restore?.error ? [`the restore of volumes is held up: ${restore.error}`] : []),
    ];
  const { errors, newest, proof, plan } = protection;
  const everyUs = plan.everyMs * 1000;
  const isLate =
    newest && !isRecent(clock, newest.finishedUs, everyUs + Math.max(everyUs, lateUsMin));
  const damage = linesOf(`backup ${proof?.id} is damaged in`, proof?.damage);
  return [
    ...errors.map(({ task, message }) => `${taskNames[task]} has failed: ${message}`),
    ...(isLate ? [overdueProblem] : []),
    ...linesOf('the newest backup could not read', newest?.failures),
    ...damage,
    ...(damage.length > 0 || protection.needsRepair
      ? ['the backup target has damaged files. To send their data again now: pileus backup run']
      : []),
  ];
}

function notesOf({ protection, restore }: Stored, clock: Clock): string[] {
  const { lossUs, plan, newest, errors } = protection ?? {};
  const labels = plan?.excluded.map(({ label }) => label) ?? [];
  return [
    ...(newest && errors?.some(({ task }) => task === 'backup') ? [fullTargetRemedy] : []),
    ...(lossUs && plan && isRecent(clock, lossUs, plan.keepMs * 1000)
      ? [
          `backups from before ${new Date(lossUs / 1000).toISOString()} were found damaged or gone. Verify one before you rely on it. None is pruned until a later or fully verified one is older than --keep`,
        ]
      : []),
    ...(newest?.failures.count
      ? [
          'the last complete backup and all later ones are kept until what cannot be read is restored, deleted or excluded',
        ]
      : []),
    ...linesOf('the newest backup lacks', newest?.omissions),
    ...(labels.length > 0 ? [`excluded from backups: ${labels.join(', ')}`] : []),
    ...(restore?.volumesLeft
      ? [`volumes that are still to be restored: ${restore.volumesLeft}`]
      : []),
  ];
}
