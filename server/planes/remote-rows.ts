/**
 * Row access for the control plane's process. An update function cannot run in the data plane, so
 * its result is applied there by compare-and-set.
 */
import { isDeepStrictEqual } from 'node:util';
import { Failure, KeyedLocks } from '#common';
import type { RemoteChange, RowRef, Rows, StoredRow, UpdateOptions, UpdateOutcome } from '#quorum';
import type { Version } from '#wire';

interface Present {
  readonly row: StoredRow | undefined;
  readonly deletedAs: Version | undefined;
}

type Options = Pick<UpdateOptions, 'frees'>;
type Attempt = { readonly seen: Present; readonly next: ReturnType<RemoteChange> };

export interface ServedRows extends Omit<Rows, 'update'> {
  /** Applies the attempt if the row is unchanged. Otherwise returns the current row. */
  replace(
    ref: RowRef,
    attempt: Attempt | undefined,
    options: Options,
  ): Promise<{ readonly outcome: UpdateOutcome } | { readonly present: Present }>;
}

const attemptsMax = 20;

export function serveRows({ update, ...rest }: Rows): ServedRows {
  return {
    ...rest,
    replace: async (ref, attempt, options) => {
      let differing: Present | undefined;
      const change: RemoteChange = (row, deletedAs) => {
        const present = { row, deletedAs };
        const isSame = attempt !== undefined && isSameContent(attempt.seen, present);
        differing = isSame ? undefined : present;
        return isSame ? attempt.next : 'keep';
      };
      const outcome = await update(ref, change, options);
      return differing === undefined ? { outcome } : { present: differing };
    },
  };
}

/** Versions are not compared, because repair and the update itself change them. */
function isSameContent(one: Present, other: Present): boolean {
  const contentOf = ({ row }: Present) => row && [row.meta, row.bytes, row.bodyLength, row.body];
  return isDeepStrictEqual(contentOf(one), contentOf(other));
}

export function remoteRows({ replace, ...rest }: ServedRows): Rows {
  const update = async (ref: RowRef, change: RemoteChange, options: Options) => {
    let attempt: Attempt | undefined;
    for (let tried = 0; tried < attemptsMax; tried++) {
      const answer = await replace(ref, attempt, options);
      if ('outcome' in answer) return answer.outcome;
      const seen = answer.present;
      attempt = { seen, next: change(seen.row, seen.deletedAs) };
    }
    throw new Failure(
      'conflict',
      'update-contended',
      'A row update kept conflicting with concurrent updates. Retry the request',
      {
        facts: { table: ref.table },
      },
    );
  };
  // Updates of one row are serialized; otherwise all but one update would have to retry.
  const locks = new KeyedLocks();
  return {
    ...rest,
    update: (ref, change, options = {}) => {
      const key = JSON.stringify([ref.table, ref.partition, ref.sort]);
      return locks.within(key, () => update(ref, change, options));
    },
  };
}
