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
  found: (blobId: string) => void,
) => Promise<void> | void;

/** By table; `nothing` where rows never refer to blobs. */
export type Referrers = Readonly<Record<string, RowReferences | 'nothing'>>;

/** Finds rows that have outlived their owner, in the passes in which reclaim reads every row, and deletes them. */
export interface RowSweep {
  /** A pass may fail, and may overlap another. */
  begin(): SweepPass;
}

export interface SweepPass {
  /** Where replicas differ, a row is seen in each of its versions. */
  see(row: ReferringRow): void;
  /** The pass has seen every row that existed throughout it. `rest` paces the work. */
  sweep(rest: () => Promise<void>): Promise<void>;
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
