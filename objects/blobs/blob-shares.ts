/**
 * Who holds a blob. A *holder* is an object's name and a *claim*, which distinguishes that name's
 * writes. A `blob-share` row lists the holders of a shared blob, as a set, so that every step can
 * be repeated.
 *
 * Invariant: the deletion queue deletes a blob only on a statement of the present loss epoch: a
 * reference states that its row is the sole holder, or a share row states that it lists all
 * holders.
 */
import { Buffer } from 'node:buffer';
import { assert, inParallel } from '#common';
import type { RowRef, Tables } from '#quorum';
import { objectFailure } from '../failures.ts';
import { contentOf } from '../rows/blob-entries.ts';
import { encodeJsonRow, JsonRow } from '../rows/json-row.ts';
import { type BodyBlob, blobsOf, noEpoch, type ObjectRow, soleInOf } from '../rows/object-row.ts';
import { containerAt, firstPartition } from '../shards/shard-map.ts';

/** The system field that marks an object whose blobs another object wrote. It holds the claim. */
export const borrowedField = 'borrowed';
/** The claim of all links and images before release 0.6.0. */
export const oldLinkClaim = '1';

/** An object that wrote its own blobs in one request has the empty claim. */
export const claimOf = ({ info, uploadId }: ObjectRow): string =>
  info.system[borrowedField] ?? uploadId ?? '';

/** The row's blobs. A borrower of an earlier release does not say that its blobs are shared. */
export const referencesOf = ({ info, blobs }: ObjectRow): readonly BodyBlob[] =>
  borrowedField in info.system ? asShared(blobs) : blobs;

export const asShared = (blobs: readonly BodyBlob[]): BodyBlob[] =>
  blobs.map((blob) => ({ ...contentOf(blob), soleIn: noEpoch }));

export interface Holder extends RowRef {
  readonly claim: string;
}

const table = 'blob-share';
/** Every change rewrites the row. Further copies of so popular a blob get blobs of their own. */
const rowBytesMax = 16_384;
/** Concurrent changes share a disk sync. */
export const sharesInFlightMax = 32;

interface Share {
  readonly holders: ReadonlySet<string>;
  /** The loss epoch in which `holders` is known to be complete, or `noEpoch`. */
  readonly completeIn: number;
}

export class BlobShares {
  private readonly tables: Tables;

  constructor(tables: Tables) {
    this.tables = tables;
  }

  /** Lists `lender` too. `frees` lets full devices accept the rows, and lifts their size limit. */
  async add(
    blobs: readonly BodyBlob[],
    { lender, borrower, frees }: { lender: Holder; borrower: Holder; frees: boolean },
  ): Promise<void> {
    const [from, to, soleIn] = [keyOf(lender), keyOf(borrower), soleInOf(blobs)];
    // Invariant: no claim is used twice, or the release of one holder would remove the other.
    assert(from !== to, 'a borrower is another holder than its lender');
    const add = (present: Share | undefined): Share => {
      // A row that lacks the lender may lack other holders.
      const known = present?.holders.has(from) === true ? present.completeIn : noEpoch;
      const holders = new Set([...(present?.holders ?? []), from, to]);
      const next = { holders, completeIn: present === undefined ? soleIn : known };
      if (frees || encode(next).length <= rowBytesMax) return next;
      throw objectFailure('metadata-too-large', 'Too many objects share a blob. Copy its bytes');
    };
    await inParallel(idsOf(blobs), sharesInFlightMax, (id) => this.change(id, add, frees));
  }

  /** The blobs whose share rows do not list the holder. */
  async findUnlisted(blobs: readonly BodyBlob[], holder: Holder): Promise<string[]> {
    const unlisted: string[] = [];
    await inParallel(idsOf(blobs), sharesInFlightMax, async (id) => {
      const row = await this.tables.get(refOf(id));
      if (row === undefined || !decode(row.meta).holders.has(keyOf(holder))) unlisted.push(id);
    });
    return unlisted;
  }

  /** Whether the share rows list another holder of the blobs, or may lack a holder. */
  async mayHaveOthers(blobs: readonly BodyBlob[], holder: Holder): Promise<boolean> {
    for (const id of idsOf(blobs)) {
      const row = await this.tables.get(refOf(id));
      if (row === undefined) continue;
      const { holders, completeIn } = decode(row.meta);
      if (completeIn === noEpoch || [...holders].some((key) => key !== keyOf(holder))) return true;
    }
    return false;
  }

  /** Lists a holder again after a loss, which may have hit other holders too. */
  restore(id: string, holder: Holder): Promise<void> {
    return this.change(id, (present) => ({
      holders: new Set([...(present?.holders ?? []), keyOf(holder)]),
      completeIn: noEpoch,
    }));
  }

  /** Removes a holder. Returns the loss epoch in which it was the only or last holder. */
  async release(id: string, holder: Holder | undefined, soleIn: number): Promise<number> {
    // Nearly every blob is unshared.
    if ((await this.tables.get(refOf(id))) === undefined) return soleIn;
    if (holder === undefined) return noEpoch;
    let lastIn = noEpoch;
    await this.change(id, (present) => {
      const holders = new Set(present?.holders);
      const completeIn = present?.completeIn ?? noEpoch;
      lastIn = holders.delete(keyOf(holder)) && holders.size === 0 ? completeIn : noEpoch;
      return { holders, completeIn };
    });
    return lastIn;
  }

  /**
   * The last check of garbage collection: is the blob shared? A borrower that registered since the
   * reference fence may have been missed by the pass, or may not have written its row yet. Earlier
   * borrowers are looked up too, in case their clock was wrong. A concurrent change of the share
   * row counts as yes, because a new borrower registers before the last holder leaves.
   */
  async isShared(id: string, fenceUs: number): Promise<boolean> {
    const note = await this.tables.get(refOf(id));
    if (note === undefined) return false;
    if (note.version.timeUs >= fenceUs) return true;
    for (const key of decode(note.meta).holders) {
      const row = await this.tables.get(refAt(key));
      if (row !== undefined && blobsOf(row).some((blob) => blob.id === id)) return true;
    }
    const reread = await this.tables.get(refOf(id));
    return reread === undefined || !reread.meta.equals(note.meta);
  }

  /** An empty share row is deleted. */
  private async change(id: string, change: (present?: Share) => Share, frees = true) {
    await this.tables.update(
      refOf(id),
      (row) => {
        const present = row && decode(row.meta);
        const next = change(present);
        if (present !== undefined) assertFollows(next, present);
        if (next.holders.size === 0) return row === undefined ? 'keep' : 'delete';
        return { meta: encode(next), bytes: 0, body: Buffer.alloc(0) };
      },
      // Every change writes, so a read before the ballot would save nothing.
      { frees },
    );
  }
}

/** Invariant: a row that may lack a holder never says again that it lists all holders. */
function assertFollows({ holders, completeIn }: Share, before: Share): void {
  const isKept = completeIn === before.completeIn;
  assert(isKept || completeIn === noEpoch, 'a share row keeps or withdraws its statement');
  assert(holders.size >= before.holders.size - 1, 'holders leave one at a time');
}

const idsOf = (blobs: readonly BodyBlob[]) => [...new Set(blobs.map(({ id }) => id))];

const refOf = (id: string): RowRef => ({ table, partition: id, sort: '' });

const keyOf = ({ table: of, partition, sort, claim }: Holder) =>
  JSON.stringify([of, firstPartition(partition), sort, ...(claim === oldLinkClaim ? [] : [claim])]);

function refAt(key: string): RowRef {
  const parts: unknown = JSON.parse(key);
  const [of, partition, sort] = Array.isArray(parts) ? parts.map(String) : [];
  if (of === undefined || partition === undefined || sort === undefined) {
    const message = 'A shared blob has an invalid reference. Report this as a bug';
    throw objectFailure('row-malformed', message, { facts: { key } });
  }
  return { table: of, partition: containerAt(partition), sort };
}

/** `owner` tells a member of release 0.5.0 that there may be an unlisted holder. */
const encode = ({ holders, completeIn }: Share): Buffer =>
  encodeJsonRow('s', {
    owner: completeIn === noEpoch ? 1 : 0,
    borrowers: Object.fromEntries([...holders].map((key) => [key, ''])),
    completeIn,
  });

function decode(meta: Buffer): Share {
  const row = new JsonRow('s', meta);
  const holders = new Set(Object.keys(row.fields('borrowers')));
  return { holders, completeIn: row.has('completeIn') ? row.number('completeIn') : noEpoch };
}
