/** The blob references in rows. Garbage collection must know every table, so each module registers its own, and a row of an unknown table stops the collection. */
import { Failure } from '#common';

export interface ReferringRow {
  readonly table: string;
  readonly partition: string;
  readonly sort: string;
  readonly meta: Buffer;
}

/** Names every blob that the row needs, itself or by what it leads to; throws when it cannot be said, and then nothing is freed. */
export type RowReferences = (
  row: ReferringRow,
  onBlob: (blobId: string) => void,
  /** Lets the caller write what was found to disk. Await it between batches of many IDs. */
  drain?: () => Promise<void>,
) => Promise<void> | void;

/** By table; `nothing` where rows never refer to blobs. */
export type Referrers = Readonly<Record<string, RowReferences | 'nothing'>>;

/**
 * Deletes rows that have outlived their owner, in the passes in which garbage collection reads
 * every row. An owner's row must be written before any row that names it, must never move, and its
 * key must never be used again.
 */
export interface RowSweep {
  /** Where replicas differ, a row is seen in each of its versions. */
  see(row: ReferringRow, notes: OwnerNotes): void;
  /** Deletes the rows of an owner that two passes did not find. May be repeated. `rest` paces the work. */
  sweep(key: string, rest: () => Promise<void>): Promise<void>;
}

export interface OwnerNotes {
  /** The row is the owner with this key. */
  found(key: string): void;
  /** The row belongs to the owner with this key. */
  named(key: string): void;
}

export function joinReferrers(...parts: readonly Referrers[]): Referrers {
  const joined: Record<string, RowReferences | 'nothing'> = {};
  for (const part of parts)
    for (const [table, references] of Object.entries(part)) {
      if (joined[table] !== undefined) {
        const message = 'Two modules registered the same table. Report this as a bug';
        throw new Failure('bug', 'table-registered-twice', message, { facts: { table } });
      }
      joined[table] = references;
    }
  return joined;
}
