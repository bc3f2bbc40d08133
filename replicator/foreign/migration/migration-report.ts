/** The status of a migration, and its sentences. Commands load this file, so it stays light. */
import { renderBytes } from '#common/amounts';
import type { ImportStatus } from '#objects';
import type { Comparison, Item, Migration } from './migration-records.ts';

export interface MigrationStatus extends Omit<Migration, 'version'> {
  readonly items: readonly Omit<Item, 'digest'>[];
  readonly imports: readonly ImportStatus[];
  /** While the source is a folder that still has MinIO's files. */
  readonly folder?: { readonly hasMinioRunSince: boolean };
}

const plurals = {
  bucket: 'buckets',
  policy: 'policies',
  user: 'users',
  group: 'groups',
  'service account': 'service accounts',
} as const satisfies Record<Item['kind'], string>;

/** One sentence for each of: the state, what was migrated, the comparison, and MinIO's files. */
export function renderOutcome(status: MigrationStatus): string[] {
  const { source, state, items, error } = status;
  const taken = Object.entries(plurals).flatMap(([kind, plural]) => {
    const { length } = items.filter((item) => item.kind === kind && item.state === 'taken');
    return length === 0 ? [] : `${length} ${length === 1 ? kind : plural}`;
  });
  const noted = items.filter(({ notes }) => notes.length > 0).length + unprovenOf(status).length;
  // If MinIO is running, or has run since, it may have further data that is unknown here.
  const isUnchanged = source.startsWith('/') && status.folder?.hasMinioRunSince !== true;
  return [
    `The migration from ${source} ${stateOf(status)}.`,
    ...(error === '' || state === 'cancelled' ? [] : [`It is stalled, and retries: ${error}.`]),
    ...(taken.length === 0 ? [] : [`Taken: ${taken.join(', ')}.`]),
    ...(state === 'configuring' || state === 'cancelled' ? [] : [objectsOf(status)]),
    ...(state === 'importing' ? waitingOf(status) : []),
    ...(state === 'completed' ? proofOf(status) : []),
    ...(noted > 0
      ? [`Left, wholly or in part: ${noted}, as \`pileus migrate status\` lists.`]
      : []),
    ...(state === 'completed' && noted === 0 && isProven(status) && isUnchanged
      ? ['Nothing was left.']
      : []),
    ...adviceOf(status),
  ];
}

/** The lines under "Left" that concern objects and files. */
export function unprovenOf({ state, source, comparison, imports }: MigrationStatus): string[] {
  if (state !== 'completed' || comparison === undefined) return [];
  const { count = 0, examples = [] } = comparison.others ?? {};
  const more = count > examples.length ? ` and ${count - examples.length} more` : '';
  return [
    ...differencesOf(comparison),
    ...imports
      .filter(isUnwitnessed)
      .map(
        ({ bucket }) =>
          `bucket ${bucket}: Release 0.5 completed it early, by one listing. It lacks later writes.`,
      ),
    ...(count > 0
      ? [`entries of ${source} that are not MinIO's objects: ${examples.join(', ')}${more}`]
      : []),
  ];
}

/** Whether the source counts objects that no listing has shown. */
const hasUnlisted = ({ comparison }: MigrationStatus): boolean =>
  comparison?.differences.some(({ counted = 0, listed }) => counted > listed) === true;

/**
 * What an open migration waits for, if not for its own work. Only the `operator` can help keys that
 * failed twice. A higher count of the `scanner` is either old or needs the operator too.
 */
export function obstacleOf(status: MigrationStatus): 'operator' | 'scanner' | undefined {
  const { source, imports, comparison, acceptsCounts } = status;
  const running = imports.filter((one) => one.state === 'active' && one.verifiedUs === undefined);
  if (running.length > 0)
    return running.every(({ failedPasses }) => failedPasses >= 2) ? 'operator' : undefined;
  if (acceptsCounts || !hasUnlisted(status)) return undefined;
  return source.startsWith('/') || comparison?.differences.some(lacksVersions)
    ? 'operator'
    : 'scanner';
}

const isUnwitnessed = ({ state, verifiedUs }: ImportStatus): boolean =>
  state === 'completed' && verifiedUs === undefined;

const isProven = ({ comparison, imports, items }: MigrationStatus): boolean =>
  comparison?.differing === 0 &&
  items.every(({ kind, state }) => kind !== 'bucket' || state === 'taken') &&
  imports.every((one) => one.state === 'completed' && !isUnwitnessed(one));

const lacksVersions = ({ unit, listed }: Comparison['differences'][number]): boolean =>
  unit === 'versions' && listed === 0;

function differencesOf({ differences, differing }: Comparison): string[] {
  const lines = differences.map((difference) => {
    const { bucket, unit, listed, counted } = difference;
    if (counted === undefined) return `bucket ${bucket}: The source has not counted it yet.`;
    const rest = lacksVersions(difference)
      ? 'but had no versioning when the copy began. Only current versions were copied; copy the others with a client'
      : `and lists ${listed}`;
    return `bucket ${bucket}: The source counts ${counted} ${unit}, ${rest}.`;
  });
  const more = differing - differences.length;
  return more > 0 ? [...lines, `The counts of ${more} more buckets differ.`] : lines;
}

function waitingOf(status: MigrationStatus): string[] {
  const { comparison, source, acceptsCounts } = status;
  if (!comparison?.differing || acceptsCounts) return [];
  const lag =
    "MinIO's counts lag behind writes and deletions by up to 20 minutes, or by hours in a large store. Stop writing to MinIO and leave it running: the migration completes by itself when they agree, and `pileus migrate finish --wait` waits for that.";
  const hidden =
    'A count that stays higher means keys that MinIO does not list, such as a/b beside an object a. Read those through Pileus to copy them.';
  const uncounted =
    'On several drives, a count stays lower once Pileus has read a key that MinIO neither lists nor counts, such as a/b beside an object a.';
  const hasUncounted = comparison.differences.some(
    ({ counted = Infinity, listed }) => counted < listed,
  );
  return [
    'It stays open until the counts of the source agree with its listings:',
    ...differencesOf(comparison).map((line) => `  ${line}`),
    ...(source.startsWith('/') || comparison.differences.every(lacksVersions)
      ? []
      : [lag, ...(hasUnlisted(status) ? [hidden] : []), ...(hasUncounted ? [uncounted] : [])]),
    'To complete it without what is not listed, run `pileus migrate finish --accept-counts`.',
  ];
}

function proofOf(status: MigrationStatus): string[] {
  const { source, comparison } = status;
  if (comparison === undefined)
    return ['Release 0.5 completed it by one listing, which cannot show what that listing omits.'];
  if (source.startsWith('/'))
    return isProven(status)
      ? ['A second walk over every entry of the folder found the same objects.']
      : [];
  const time = new Date(comparison.lastPassUs / 1_000).toISOString().replace(/\.\d+/, '');
  return [
    ...(isProven(status)
      ? ["A walk by folder and MinIO's own counts agree with its listings."]
      : []),
    `Pileus may lack what was written or changed in MinIO after ${time}.`,
    'It may also lack keys below the name of an object, such as a/b beside a. MinIO lists none of those. Its counts may omit recent keys on any number of drives, and omit all such keys on several drives.',
  ];
}

function stateOf({ state, follows }: MigrationStatus): string {
  if (state === 'configuring') return 'is creating buckets and users';
  if (state === 'completed') return 'is complete';
  if (state === 'cancelled') return 'was cancelled; objects that were not copied are not served';
  const doing = follows ? "follows MinIO's changes until `pileus migrate finish`" : 'is copying';
  return `${doing}, and applications can use Pileus now`;
}

function objectsOf(status: MigrationStatus): string {
  const { state, imports } = status;
  const sum = (of: (one: ImportStatus) => number) => imports.reduce((all, one) => all + of(one), 0);
  const known = (one: ImportStatus) => (one.phase === 'counting' ? one.pass : one.lastPass);
  const versions = `${sum((one) => known(one).objects)} versions (${renderBytes(sum((one) => known(one).bytes))})`;
  if (state === 'completed')
    return `Compared with the source: ${versions}${isProven(status) ? ', no differences' : ''}; ${sum((one) => one.lastPass.superseded)} were changed or deleted in Pileus.`;
  if (imports.some((one) => one.phase === 'counting'))
    return `Objects: ${versions} counted so far.`;
  const done = imports.filter((one) => one.state === 'completed' || one.verifiedUs).length;
  return `Objects: ${renderBytes(sum((one) => one.transferredBytes))} copied of ${versions}; ${done} of ${imports.length} buckets are compared.`;
}

function adviceOf(status: MigrationStatus): string[] {
  const { source, state, folder, items, imports } = status;
  if (state === 'cancelled') return [];
  if (folder?.hasMinioRunSince)
    return [
      `MinIO has run on ${source} since the migration began, and Pileus may lack what it stored then. Keep MinIO's files.`,
    ];
  if (state !== 'completed') return [`Keep ${source} as it is until the migration is complete.`];
  const buckets = items.filter(({ kind }) => kind === 'bucket');
  const isWhole =
    buckets.every((one) => one.state === 'taken') &&
    imports.every((one) => one.state === 'completed');
  if (!isWhole) return [`Keep ${source}, because not every bucket was copied.`];
  if (folder === undefined && source.startsWith('/')) return [];
  if (!isProven(status))
    return [`Keep ${source}, because it may have objects that were not copied.`];
  if (folder === undefined)
    return ['MinIO may now be stopped. Keep its drives until you have checked your applications.'];
  return ['Keep the folder: it is the only way back, and Pileus may have its own data there.'];
}
