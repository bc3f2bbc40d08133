/**
 * What `status`, the metrics and the dashboard say about the backups. The status holds no secret.
 */
import { type Clock, isRecent } from '#common';
import {
  type BackupRecords,
  isInDoubt,
  type Protection,
  type Restore,
  type Scrub,
} from './backup-records.ts';
import { defaultScrubMs } from './default-plan.ts';
import { findScrub } from './marks.ts';
import { placeOf } from './repository/file-store.ts';
import { type Findings, needsEarlier } from './schemas.ts';

interface Stored {
  /** Absent unless the cloud is protected. */
  readonly protection?:
    | (Omit<Protection, 'access' | 'writer' | 'epoch'> & {
        readonly isInDoubt: boolean;
        /** Absent from the answer of release 0.6. */
        readonly scrub?: Pick<
          Scrub,
          'share' | 'bytes' | 'sinceUs' | 'wholeSinceUs' | 'pacedUs' | 'damaged'
        >;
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
  /** What the backups leave out by design or by choice. */
  readonly notes: readonly string[];
}

const taskNames = {
  backup: 'the backup',
  verify: 'the scrub of the backups',
  prune: 'the pruning of old backups',
};
const fullTargetRemedy =
  'if the target is full, enlarge it, or shorten the retention, as with `pileus backup protect --keep 7d`';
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
  const scrub = await findScrub({ records }, access);
  const { share, bytes, sinceUs, wholeSinceUs, pacedUs, damaged } = scrub;
  return {
    protection: {
      ...rest,
      isInDoubt: isInDoubt(found, scrub),
      scrub: { share, bytes, sinceUs, wholeSinceUs, pacedUs, damaged },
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
    ...(damage.length > 0
      ? ['the backup target has damaged files. To send their data again now: pileus backup run']
      : []),
    ...(protection.isInDoubt
      ? [
          'release 0.6 found damage at the backup target. The scrub is reading all of it, and the next backup repairs what it finds',
        ]
      : []),
  ];
}

function notesOf({ protection, restore }: Stored, clock: Clock): string[] {
  const { lossUs = 0, plan, newest, errors, scrub } = protection ?? {};
  const labels = plan?.excluded.map(({ label }) => label) ?? [];
  return [
    ...(newest && errors?.some(({ task }) => task === 'backup') ? [fullTargetRemedy] : []),
    ...(lossUs > (scrub?.wholeSinceUs ?? 0)
      ? [
          `backups from before ${new Date(lossUs / 1000).toISOString()} were found damaged or gone. Verify one before you rely on it`,
        ]
      : []),
    ...(scrub?.damaged.length
      ? [
          `backups that are damaged or gone: ${scrub.damaged.length}. See \`pileus backup list\`. The last good copy of what they lack is not pruned`,
        ]
      : []),
    ...(scrub?.pacedUs && !isRecent(clock, scrub.pacedUs, (plan?.scrubMs ?? defaultScrubMs) * 500)
      ? [
          'the scrub is behind its schedule. If the line is too slow, raise `pileus backup protect --scrub`',
        ]
      : []),
    ...(newest && needsEarlier(newest)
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
