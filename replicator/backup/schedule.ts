/** Decides what the backup job does next, and what each result changes. */
import { backoffMs, type Clock, isRecent } from '#common';
import { isInDoubt, type Protection, type Scrub, type Task, tasks } from './backup-records.ts';
import { defaultScrubMs } from './default-plan.ts';
import type { Plan } from './schemas.ts';

const retries = { firstMs: 30_000, maxMs: 900_000 };
/** The delay before another backup, after one that is incomplete or damaged. */
const repeatUs = 3_600_000_000;
/** The scrub runs when it is this far behind. Its pace makes up for that delay. */
const dueShare = 1 / 20;
const paceShare = 9 / 10;
/** The largest share of the target that an interrupted run has to repeat. */
const runShareMax = 1 / 10;
const runBytesMax = 32 * 2 ** 30;

const passUsOf = ({ plan }: Protection) => (plan.scrubMs ?? defaultScrubMs) * 1000 * paceShare;

/** With a time of day, the periods count from that time on 1 January 1970. */
function isScheduled(clock: Clock, { everyMs, startMs }: Plan, lastUs: number): boolean {
  if (!isRecent(clock, lastUs, everyMs * 1000)) return true;
  if (startMs === undefined) return false;
  const periodOf = (atUs: number) => Math.floor((atUs / 1000 - startMs) / everyMs);
  return periodOf(clock.latestUs()) > periodOf(lastUs);
}

/** The most urgent comes first. */
export function dueTasks(clock: Clock, protection: Protection, scrub: Scrub): Task[] {
  const { plan, requests, newest, proof, prunedUs, errors } = protection;
  const isFlawed = newest?.failures.count || (proof?.id === newest?.id && proof?.damage.count);
  const isChecked = scrub.checked === newest?.id && proof?.id === newest.id;
  const isBehind = clock.earliestUs() - scrub.pacedUs >= dueShare * passUsOf(protection);
  const isDue: Record<Task, boolean> = {
    // A prune follows each run of the scrub, even while backups fail, since the target may be full.
    prune: prunedUs === undefined && scrub.checked !== '',
    verify: newest !== undefined && (!isChecked || isBehind || isInDoubt(protection, scrub)),
    backup:
      !newest ||
      newest.request < requests ||
      isScheduled(clock, plan, newest.startedUs) ||
      (Boolean(isFlawed) && !isRecent(clock, newest.startedUs, repeatUs)),
  };
  for (const { task, atUs, attempts } of errors)
    if (isRecent(clock, atUs, backoffMs(attempts - 1, retries) * 1000)) isDue[task] = false;
  return tasks.filter((task) => isDue[task]);
}

/** The part of the target that a run reads, and the scrub's position after it. */
export function planSlice(
  clock: Clock,
  protection: Protection,
  scrub: Scrub & { readonly leastBytes: number },
) {
  const { share: from, bytes, leastBytes } = scrub;
  const [nowUs, passUs] = [clock.earliestUs(), passUsOf(protection)];
  const pacedUs = Math.max(nowUs - passUs, Math.min(scrub.pacedUs || nowUs, nowUs));
  const owed = isInDoubt(protection, scrub) ? 1 : (nowUs - pacedUs) / passUs;
  const width = Math.max(
    Math.min(owed, runShareMax, runBytesMax / bytes),
    leastBytes / (bytes || 1),
  );
  const to = Math.min(1, from + width);
  const sinceUs = from > 0 ? scrub.sinceUs : Math.max(nowUs, (protection.lossUs ?? 0) + 1);
  const position = to < 1 ? { share: to } : { share: 0, wholeSinceUs: sinceUs };
  const paced = Math.min(nowUs, pacedUs + (to - from) * passUs);
  return { slice: { from, to }, next: { ...position, sinceUs, bytes, pacedUs: paced } };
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
