/** Finds the backups that a command names, and those that a retention does not keep. */
import {
  type BackupCalls,
  type BackupPlace,
  isOfCinder,
  type ListedBackup,
} from '#block-gateway/backups';
import { Failure } from '#common';
import { parseSchedule, planPruning } from '#core/volume';

type Lister = Pick<BackupCalls, 'list'>;

/** `given` is VOLUME or VOLUME/BACKUP, each an ID or a name. Fails if there is no such backup. */
export async function findBackups(
  backups: Lister,
  place: BackupPlace,
  given: string | undefined,
): Promise<ListedBackup[]> {
  return (await match(backups, place, given)).found;
}

/** Unless `isExact`, a volume alone stands for its newest backup, even a damaged backup. */
export async function getBackup(
  backups: Lister,
  place: BackupPlace,
  { given, isExact }: { readonly given: string; readonly isExact: boolean },
): Promise<ListedBackup> {
  const { found, isVolume } = await match(backups, place, given);
  if (isVolume ? isExact : found.length > 1) {
    const message = `${given} does not name one backup. Use VOLUME-ID/BACKUP-ID, as pileus volume backups lists it`;
    throw new Failure('invalid', 'bad-backup', message);
  }
  const newest = newestOf(found.filter(({ state }) => isExact || state !== 'unfinished'));
  if (newest !== undefined) return newest;
  throw new Failure(
    'missing',
    'backup-missing',
    `The backup of ${given} did not finish. Use another backup`,
  );
}

/** Cinder's backups are in a folder of their own, and a listing is ordered only within a folder. */
function newestOf(listed: readonly ListedBackup[]): ListedBackup | undefined {
  const own = listed.findLast(({ backup }) => !isOfCinder(backup));
  const cinder = listed.findLast(({ backup }) => isOfCinder(backup));
  if (own?.createdUs === undefined) return own ?? cinder;
  return (cinder?.createdUs ?? 0) > own.createdUs ? cinder : own;
}

async function match(backups: Lister, place: BackupPlace, given: string | undefined) {
  const [, id] = /^(?:volume_)?([\da-f-]{36})(\/|$)/.exec(given ?? '') ?? [];
  const listed = await backups.list(place, id);
  const namesOf = (one: ListedBackup) => [one.volume, one.volumeName || one.volume];
  const isNamed = (one: ListedBackup) =>
    one.backup === given ||
    namesOf(one).some((of) =>
      [one.id, one.name || one.id].some((name) => given === `${of}/${name}`),
    );
  const volumes = new Set(
    listed
      .filter((one) => given === undefined || namesOf(one).includes(given))
      .map(({ volume }) => volume),
  );
  if (given !== undefined && volumes.size > 1) {
    const message = `The place has backups of several volumes named ${given}. Use one of their IDs: ${[...volumes].slice(0, 10).join(', ')}`;
    throw new Failure('conflict', 'volume-name-ambiguous', message);
  }
  const isVolume = volumes.size > 0;
  if (isVolume && listed.some(isNamed)) {
    const message = `${given} names both a volume and a backup. Use the IDs that pileus volume backups lists`;
    throw new Failure('conflict', 'volume-name-ambiguous', message);
  }
  const found = listed.filter((one) => (isVolume ? volumes.has(one.volume) : isNamed(one)));
  if (found.length > 0) return { found, isVolume };
  const message = `The place has no backup${given === undefined ? 's' : ` of ${given}`}. Check its name, and list it with pileus volume backups`;
  throw new Failure('missing', 'backup-missing', message);
}

/**
 * For the backups of one volume. The newest backup stays, as do backups that are not complete. A
 * backup with damaged data does not take the place of a sound backup, and is deleted only once a
 * sound backup has followed it.
 */
export function planBackupPruning(
  listed: readonly ListedBackup[],
  { keep, keepLast }: { readonly keep?: string; readonly keepLast?: number },
  nowUs: number,
): string[] {
  const schedule = keep === undefined ? undefined : parseSchedule(keep);
  if (schedule === undefined && keepLast === undefined) {
    const message = 'Nothing would be kept. Give --keep-last N, or --keep as in daily=7,weekly=4';
    throw new Failure('invalid', 'bad-arguments', message);
  }
  const complete = listed
    .filter(({ state }) => state === 'complete')
    .map((one) => ({ ...one, created_at_us: one.createdUs ?? 0 }));
  const surplusOf = (series: typeof complete) => {
    const surplus = new Set(schedule === undefined ? series : planPruning(schedule, series, nowUs));
    for (const one of series.slice(-(keepLast ?? 1))) surplus.delete(one);
    return surplus;
  };
  const isSound = (one: ListedBackup) => one.hasDamage !== true;
  const [ofAll, ofSound] = [surplusOf(complete), surplusOf(complete.filter(isSound))];
  const unwanted = new Set(
    complete
      .slice(0, complete.findLastIndex(isSound) + 1)
      .filter((one) => (isSound(one) ? ofSound : ofAll).has(one)),
  );
  const needed = new Set(complete.flatMap((one) => (unwanted.has(one) ? [] : (one.needs ?? []))));
  return [...unwanted].map(({ backup }) => backup).filter((backup) => !needed.has(backup));
}
