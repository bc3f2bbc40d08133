/** Decides what the backup job does next, and what each result changes. */
import { backoffMs, type Clock, isRecent } from '#common';
import { needsRepair, type Protection, type Task, tasks } from './backup-records.ts';
import type { BackupSummary } from './schemas.ts';
import { damagedFilesMax, type Verdict } from './verify-backup.ts';

const retries = { firstMs: 30_000, maxMs: 900_000 };
/** After a backup that is incomplete or damaged. */
const repeatUs = 3_600_000_000;

export function dueTask(clock: Clock, protection: Protection): Task | undefined {
  const { plan, requests, newest, proof, prunedUs, errors } = protection;
  const everyUs = plan.everyMs * 1000;
  const isVerified = proof?.id === newest?.id;
  const isDamaged = (isVerified && Boolean(proof?.damage.count)) || needsRepair(protection);
  const periodUs = isDamaged || newest?.failures.count ? Math.min(everyUs, repeatUs) : everyUs;
  const isDue: Record<Task, boolean> = {
    verify: newest !== undefined && !isVerified,
    // Also while backups fail, since the target may be full.
    prune:
      newest !== undefined && isVerified && !isDamaged && !isRecent(clock, prunedUs ?? 0, everyUs),
    backup: !newest || newest.request < requests || !isRecent(clock, newest.startedUs, periodUs),
  };
  for (const { task, atUs, attempts } of errors)
    if (isRecent(clock, atUs, backoffMs(attempts - 1, retries) * 1000)) isDue[task] = false;
  return tasks.find((task) => isDue[task]);
}

/** Damage that was found while the backup ran is still to be repaired. */
export function withBackup(
  { prunedUs: _, ...protection }: Protection,
  newest: BackupSummary,
  repaired: Protection['damagedFiles'],
): Protection {
  if (String(repaired) === String(protection.damagedFiles))
    return { ...protection, newest, damagedFiles: [] };
  return { ...protection, newest, requests: protection.requests + 1 };
}

export function withVerdict(present: Protection, verdict: Verdict, clock: Clock): Protection {
  const { proof } = verdict;
  const protection = proof.damage.count > 0 ? { ...present, lossUs: clock.latestUs() } : present;
  const known = protection.damagedFiles;
  const files = known === 'all' ? known : [...new Set([...known, ...verdict.damagedFiles])];
  const damagedFiles = files.length > damagedFilesMax ? 'all' : files;
  const last = protection.proof;
  // A sample that has missed known damage proves nothing.
  const isWeaker = !proof.isFull && last?.id === proof.id && last.damage.count > proof.damage.count;
  if (proof.id !== protection.newest?.id || isWeaker) return { ...protection, damagedFiles };
  const provenUs = proof.damage.count === 0 && { provenUs: proof.atUs };
  return withOutcome({ ...protection, proof, damagedFiles, ...provenUs }, 'verify');
}

export function withOutcome(
  protection: Protection,
  task: Task,
  error?: { readonly message: string; readonly atUs: number },
): Protection {
  const attempts = 1 + (protection.errors.find((one) => one.task === task)?.attempts ?? 0);
  const others = protection.errors.filter((one) => one.task !== task);
  return { ...protection, errors: error ? [...others, { task, ...error, attempts }] : others };
}
