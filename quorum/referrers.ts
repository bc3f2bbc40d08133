/** Blob references in rows, for garbage collection, which stops at an unregistered table. */
import { Failure } from '#common';

export interface ReferringRow {
  readonly table: string;
  readonly partition: string;
  readonly sort: string;
  readonly meta: Buffer;
}

/** Reports every blob that the row needs, directly or not. If it throws, nothing is freed. */
export type RowReferences = (
  row: ReferringRow,
  onBlob: (blobId: string) => void,
  /** Lets the caller spill the IDs so far to disk. Await it between large batches. */
  drain?: () => Promise<void>,
) => Promise<void> | void;

/** By table. `nothing` marks a table whose rows never refer to blobs. */
export type Referrers = Readonly<Record<string, RowReferences | 'nothing'>>;

/**
 * Rows whose references move to other rows. A scan of the devices can miss such a reference, so
 * garbage collection also reads these rows in the order in which references move between them.
 */
export interface MovingRows {
  /** The scope that this row owns, if any. The row must not move, and references stay inside. */
  scopeOf(row: ReferringRow): string | undefined;
  /**
   * Reads from a quorum. Every reference that is in the scope from the first page to the last is in
   * some page, however often it moves, and however long the caller pauses or waits to resume.
   */
  read(scope: string, cursor: string | undefined): AsyncIterable<MovingRowsPage>;
}

export interface MovingRowsPage {
  readonly rows: readonly ReferringRow[];
  /** Resumes after this page. */
  readonly cursor: string;
}

/**
 * Deletes orphaned rows during the passes in which garbage collection reads every row. An owner's
 * row must be written before any row that names it, must never move, and its key must never be
 * reused.
 */
export interface RowSweep {
  /** If replicas differ, this is called for each version of a row. */
  see(row: ReferringRow, notes: OwnerRecorder): void;
  /**
   * Deletes the rows of an owner that two passes did not find. Idempotent. `rest` paces the
   * deletions.
   */
  sweep(key: string, rest: () => Promise<void>): Promise<void>;
}

export interface OwnerRecorder {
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
