/** The status of a migration, and its sentences. Commands load this file, so it stays light. */
import { renderBytes } from '#common/amounts';
import type { ImportStatus } from '#objects';
import type { Item, Migration } from './migration-records.ts';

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

/** One sentence for each of: the state, what was taken, the comparison, and MinIO's files. */
export function renderOutcome(status: MigrationStatus): string[] {
  const { source, state, items, error } = status;
  const taken = Object.entries(plurals).flatMap(([kind, plural]) => {
    const { length } = items.filter((item) => item.kind === kind && item.state === 'taken');
    return length === 0 ? [] : `${length} ${length === 1 ? kind : plural}`;
  });
  const noted = items.filter(({ notes }) => notes.length > 0).length;
  return [
    `The migration from ${source} ${stateOf(status)}.`,
    ...(error === '' || state === 'cancelled' ? [] : [`It is stalled, and retries: ${error}.`]),
    ...(taken.length === 0 ? [] : [`Taken: ${taken.join(', ')}.`]),
    ...(state === 'configuring' || state === 'cancelled' ? [] : [objectsOf(status)]),
    ...(noted > 0
      ? [`Left, wholly or in part: ${noted}, as \`pileus migrate status\` lists.`]
      : []),
    ...(state === 'completed' && noted === 0 ? ['Nothing was left.'] : []),
    ...adviceOf(status),
  ];
}

function stateOf({ state, follows }: MigrationStatus): string {
  if (state === 'configuring') return 'is creating buckets and users';
  if (state === 'completed') return 'is complete';
  if (state === 'cancelled') return 'was cancelled; objects that were not copied are not served';
  const doing = follows ? "follows MinIO's changes until `pileus migrate finish`" : 'is copying';
  return `${doing}, and applications can use Pileus now`;
}

function objectsOf({ state, imports }: MigrationStatus): string {
  const sum = (of: (one: ImportStatus) => number) => imports.reduce((all, one) => all + of(one), 0);
  const known = (one: ImportStatus) => (one.phase === 'counting' ? one.pass : one.lastPass);
  const versions = `${sum((one) => known(one).objects)} versions (${renderBytes(sum((one) => known(one).bytes))})`;
  if (state === 'completed')
    return `Compared with the source: ${versions}, no differences; ${sum((one) => one.lastPass.superseded)} were changed or deleted in Pileus.`;
  if (imports.some((one) => one.phase === 'counting'))
    return `Objects: ${versions} counted so far.`;
  const done = imports.filter((one) => one.state === 'completed').length;
  return `Objects: ${renderBytes(sum((one) => one.transferredBytes))} copied of ${versions}; ${done} of ${imports.length} buckets are compared.`;
}

function adviceOf({ source, state, folder, items, imports }: MigrationStatus): string[] {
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
  if (folder === undefined) return source.startsWith('/') ? [] : ['MinIO may now be stopped.'];
  // The comparison reads the folder as the copy does, so it proves nothing about what both skip.
  return [
    `Only MinIO's objects were copied and compared, and no other files in ${source}. Keep the folder: it is the only way back, and Pileus may have its own data there.`,
  ];
}
