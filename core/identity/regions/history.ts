/**
 * Which changes a region has seen: a dotted version vector (docs/formats/identity-history.md).
 *
 * A home numbers its changes within a branch, and begins a new branch whenever it may have been
 * rolled back. Each row has the dot, a branch and a number, of its creation and of its last change.
 * A region that has seen a row's creation and lacks the row has deleted it, so deletions need no
 * tombstones.
 */
import { type Clock, isFailure, isoSeconds } from '#common';
import { storedEpoch } from '../facts/stored-facts.ts';
import type { ContextQuery } from '../rules/context.ts';
import type { BranchRow, Db } from '../tables.ts';

export type Branch = Omit<BranchRow, 'epoch'>;

export interface Dot {
  readonly branch: string;
  /** The number is 0 for the rows that had no version when the branch began. */
  readonly seq: number;
  /** Who asked for the change. An operator's command has no token. */
  readonly by?: ContextQuery;
}

export interface Version {
  readonly created: Dot;
  readonly changed?: Dot;
}

/** A change that did not survive when two histories met. */
export interface DiscardedChange {
  /** Identity's table, such as `user` or `assignment`. */
  readonly kind: string;
  readonly name: string;
  readonly change: 'created' | 'changed' | 'deleted';
  readonly reason: 'former-home' | 'restore' | 'conflict' | 'revoked-credential';
}

/** Stored with the branch that a reconciliation begins, so that every region can show it. */
export interface DiscardReport {
  readonly atUs: number;
  /** The region whose history differed from the home's. */
  readonly region: string;
  readonly total: number;
  readonly changes: readonly DiscardedChange[];
}

interface ReportParts {
  readonly db: Db;
  readonly clock: Clock;
}

/** Discarded changes are shown for this long. */
const reportUs = 7 * 86_400 * 1e6;

export class VersionVector {
  private readonly seqs: ReadonlyMap<string, number>;

  constructor(branches: readonly Pick<Branch, 'id' | 'seq'>[]) {
    this.seqs = new Map(branches.map(({ id, seq }) => [id, seq]));
  }

  covers({ branch, seq }: Dot): boolean {
    return (this.seqs.get(branch) ?? -1) >= seq;
  }

  /** The branches that have changes which this vector does not cover. */
  unseenOf<Other extends Pick<Branch, 'id' | 'seq'>>(branches: readonly Other[]): Other[] {
    return branches.filter(({ id, seq }) => !this.covers({ branch: id, seq }));
  }
}

/** All branches, or those that have changed here after an epoch. */
export const readBranches = (db: Db, afterEpoch = -1): Promise<Branch[]> =>
  db
    .selectFrom('identity_branch')
    .select(['id', 'region', 'seq', 'is_restore', 'report'])
    .where('epoch', '>', afterEpoch)
    .execute();

/** Call inside a change. */
export async function writeBranches(db: Db, branches: readonly Branch[]): Promise<void> {
  const epoch = (await storedEpoch(db)) + 1;
  for (const branch of branches)
    await db
      .insertInto('identity_branch')
      .values({ ...branch, epoch })
      .onConflict((conflict) => conflict.column('id').doUpdateSet({ seq: branch.seq, epoch }))
      .execute();
}

export async function forgetHistory(db: Db): Promise<void> {
  await db.deleteFrom('identity_branch').execute();
  await db.deleteFrom('identity_version').execute();
}

/** The recent reports, oldest first. */
export async function readReports({ db, clock }: ReportParts): Promise<DiscardReport[]> {
  const rows = await db
    .selectFrom('identity_branch')
    .select('report')
    .where('report', 'is not', null)
    .execute();
  return rows
    .map(({ report }): DiscardReport => JSON.parse(String(report)))
    .filter(({ atUs }) => atUs > clock.nowUs() - reportUs)
    .sort((one, other) => one.atUs - other.atUs);
}

export async function discardNotes(parts: ReportParts): Promise<string[]> {
  const reports = await readReports(parts).catch((error: unknown) => {
    // `status` reports the database's outage itself.
    if (!isFailure(error, 'unreachable')) throw error;
    return [];
  });
  return reports.map(
    ({ atUs, region, total }) =>
      `${total} changes of identity were discarded at ${isoSeconds(atUs)}, when the home met those of region ${region}; see pileus region status`,
  );
}
