/** The stored state of a restore, and the conditions for starting one. */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import type { Container } from '../containers/container-service.ts';
import { hasImport, isImporting } from '../import/import-service.ts';
import { versioningOf } from '../versions/versioning.ts';
import type { RestoreScope } from './plan-restore.ts';

const count = Type.Integer({ minimum: 0 });
const Counts = Type.Object({
  undelete: count,
  revert: count,
  delete: count,
  superseded: count,
  failed: count,
});
export const noCounts = { undelete: 0, revert: 0, delete: 0, superseded: 0, failed: 0 };

/** See docs/formats/bucket-restore.md. */
const RestoreTask = Type.Object({
  version: Type.Literal(1),
  account: Type.String(),
  bucket: Type.String(),
  containerId: Type.String(),
  prefix: Type.String(),
  mode: Type.Enum(['revert', 'undelete']),
  atMs: Type.Number(),
  startedMs: Type.Number(),
  state: Type.Enum(['running', 'done', 'cancelled']),
  /** The last name that is finished. */
  after: Type.String(),
  /** The number of changes that the preview found. */
  expected: count,
  /** The counts of the names up to `after`. */
  counts: Counts,
  /**
   * The outcomes so far in the page that follows. The next visit to that page counts them again.
   */
  unfinished: Type.Optional(Type.Object({ after: Type.String(), counts: Counts })),
  /** The first few failures. */
  failures: Type.Array(Type.Object({ name: Type.String(), reason: Type.String() })),
  /** Why the last step failed. The step is repeated. */
  error: Type.String(),
  endedMs: Type.Optional(Type.Number()),
});
export type RestoreTask = Static<typeof RestoreTask>;

export const parseRestoreTask = (text: string): RestoreTask =>
  Value.Parse(RestoreTask, JSON.parse(text));

/** All outcomes so far. Release 0.5.0 leaves `unfinished` behind when it finishes that page. */
export function countsOf({ state, after, counts, unfinished }: RestoreTask): RestoreTask['counts'] {
  if (state === 'done' || unfinished?.after !== after) return counts;
  const sum = (name: keyof typeof counts) => counts[name] + unfinished.counts[name];
  return {
    undelete: sum('undelete'),
    revert: sum('revert'),
    delete: sum('delete'),
    superseded: sum('superseded'),
    failed: sum('failed'),
  };
}

export const refused = (message: string) => new Failure('conflict', 'restore-refused', message);

/** Refuses a restore that could have no effect, or could not be undone. */
export function checkRestorable(container: Container, scope: RestoreScope, nowMs: number): void {
  const { name, createdUs } = container;
  const enable = `pileus bucket set ${name} --versioning on`;
  if (versioningOf(container) === 'off')
    throw refused(
      `Bucket ${name} has no old versions to restore. To keep them from now on, run: ${enable}`,
    );
  if (versioningOf(container) === 'suspended')
    throw refused(
      `Versioning of bucket ${name} is suspended, so a restore could not be undone. First run: ${enable}`,
    );
  if (isImporting(container))
    throw refused(`Bucket ${name} is being imported. Restore it when the import has ended`);
  if (scope.atMs > nowMs)
    throw refused(
      `The time ${new Date(scope.atMs).toISOString()} is in the future. Give an earlier one, with its time zone`,
    );
  // Imported versions may be older than their bucket.
  if (scope.mode === 'revert' && !hasImport(container) && scope.atMs < Math.floor(createdUs / 1000))
    throw refused(
      `Bucket ${name} was created at ${new Date(createdUs / 1000).toISOString()}, and has no state before that. Give a later time`,
    );
}
