/**
 * Blobs that two objects refer to: their *owner*, which wrote them, and *borrowers*, which were made of it by reference.
 *
 *  lend: 1. the borrower's row is written, marked as one; 2. it is noted down beside every blob; 3. the owner's row is read again
 *        by a majority. Only when it still refers to the blobs does the borrower stand.
 *  give up: whoever no longer refers to a blob says so. What is noted down for it decides, by compare-and-set, whether the blob goes.
 *
 * Invariant: an owner's blob is deleted only after a look at its note, and that look comes after the owner's row went. So when step 3
 * saw the row, every later deletion sees the note of step 2. A borrower never deletes a blob for which there is no note.
 *
 * Wherever the process dies, a blob may stay without a referrer (reclaim finds it), and none goes that has one.
 */
import { Buffer } from 'node:buffer';
import type { RowRef, Tables } from '#cluster';
import { objectFailure } from '../failures.ts';
import { encodeJsonRow, JsonRow } from '../rows/json-row.ts';
import { type BodyBlob, decodeObjectRow } from '../rows/object-row.ts';
import { containerAt, firstPartition } from '../shards/shard-map.ts';

/** In `system` of an object whose blobs another one wrote. */
export const borrowedField = 'borrowed';

const table = 'blob-share';

interface Share {
  /** Its owner is gone: the last borrower takes it along. */
  readonly ownerGone: boolean;
  readonly borrowers: ReadonlySet<string>;
}

const unshared: Share = { ownerGone: false, borrowers: new Set() };

export class BlobShares {
  private readonly tables: Tables;

  constructor(tables: Tables) {
    this.tables = tables;
  }

  async note(blobs: readonly BodyBlob[], borrower: RowRef): Promise<void> {
    for (const { id } of blobs)
      await this.change(id, ({ ownerGone, borrowers }) => ({
        ownerGone,
        borrowers: new Set([...borrowers, keyOf(borrower)]),
      }));
  }

  /** Whether the blob is to be deleted now that this object no longer refers to it; `borrower` when it is one. */
  async giveUp(id: string, borrower: RowRef | undefined): Promise<boolean> {
    // Nearly every blob has one owner and nothing else.
    if ((await this.tables.get(refOf(id))) === undefined) return borrower === undefined;
    let isLast = false;
    await this.change(id, (now) => {
      const borrowers = new Set(now.borrowers);
      if (borrower !== undefined) borrowers.delete(keyOf(borrower));
      const ownerGone = now.ownerGone || borrower === undefined;
      isLast = ownerGone && borrowers.size === 0;
      return { ownerGone, borrowers };
    });
    return isLast;
  }

  /**
   * Whether an object currently shares the blob; the last check of garbage collection. A concurrent change of the share row counts as yes,
   * because a new borrower registers before the last one leaves.
   */
  async isLent(id: string): Promise<boolean> {
    const note = await this.tables.get(refOf(id));
    if (note === undefined) return false;
    for (const key of decode(note.meta).borrowers) {
      const row = await this.tables.get(refAt(key));
      if (row !== undefined && decodeObjectRow(row).blobs.some((blob) => blob.id === id))
        return true;
    }
    const reread = await this.tables.get(refOf(id));
    return reread === undefined || !reread.meta.equals(note.meta);
  }

  /** A note that says nothing is none. */
  private async change(id: string, change: (present: Share) => Share): Promise<void> {
    await this.tables.update(
      refOf(id),
      (row) => {
        const next = change(row === undefined ? unshared : decode(row.meta));
        if (next.borrowers.size === 0) return row === undefined ? 'keep' : 'delete';
        return { meta: encode(next), bytes: 0, body: Buffer.alloc(0) };
      },
      { frees: true },
    );
  }
}

const refOf = (id: string): RowRef => ({ table, partition: id, sort: '' });

const keyOf = ({ table: of, partition, sort }: RowRef) =>
  JSON.stringify([of, firstPartition(partition), sort]);

function refAt(key: string): RowRef {
  const parts: unknown = JSON.parse(key);
  const [of, partition, sort] = Array.isArray(parts) ? parts.map(String) : [];
  if (of === undefined || partition === undefined || sort === undefined) {
    const message = 'A shared blob has an invalid reference. Report this as a bug';
    throw objectFailure('row-malformed', message, { facts: { key } });
  }
  return { table: of, partition: containerAt(partition), sort };
}

const encode = ({ ownerGone, borrowers }: Share): Buffer =>
  encodeJsonRow('s', {
    owner: ownerGone ? 0 : 1,
    borrowers: Object.fromEntries([...borrowers].map((key) => [key, ''])),
  });

function decode(meta: Buffer): Share {
  const row = new JsonRow('s', meta);
  const borrowers = new Set(Object.keys(row.fields('borrowers')));
  return { ownerGone: row.number('owner') === 0, borrowers };
}
