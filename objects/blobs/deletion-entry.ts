/** An entry of the deletion queue (docs/formats/deletion-queue.md). */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import type { RowRef } from '#quorum';
import { noEpoch } from '../rows/object-row.ts';
import { oldLinkClaim } from './blob-shares.ts';

const Ref = Type.Object({
  table: Type.String(),
  partition: Type.String(),
  sort: Type.String(),
  epoch: Type.Optional(Type.Number()),
});

const Entry = Type.Object({
  blobs: Type.Array(Type.String()),
  /** The rows that may refer to the blobs. */
  refs: Type.Array(Ref),
  /** Any version of the same objects may refer to the blobs too. */
  isShared: Type.Boolean(),
  /** Before release 0.6.0: the row that had borrowed the blobs. */
  borrower: Type.Optional(Ref),
  /** The claim under which the first of `refs` held the blobs. */
  claim: Type.Optional(Type.String()),
  /** As in `BodyBlob`. */
  soleIn: Type.Optional(Type.Number()),
  /** The multipart upload whose parts the blobs were. */
  upload: Type.Optional(
    Type.Object({
      row: Ref,
      /** The row that the upload's completions write. */
      object: Ref,
      /** Tells whether handoff devices may have a newer write of the `object` row. */
      container: Type.Optional(Type.Object({ account: Type.String(), name: Type.String() })),
      /** The upload's row was deleted so long ago that no completion is still in progress. */
      hasEnded: Type.Boolean(),
      /**
       * Makes the entry invalid: release 0.5.0 set this field when it queued the source of a part
       * copy.
       */
      waits: Type.Optional(Type.Never()),
    }),
  ),
  failures: Type.Optional(Type.Number()),
  /** The entry comes from an earlier process, or from a restored folder. */
  isRecovered: Type.Optional(Type.Boolean()),
});

export type DeletionEntry = Static<typeof Entry>;

export function storedRef({ table, partition, sort, epoch }: RowRef): Static<typeof Ref> {
  return epoch === undefined ? { table, partition, sort } : { table, partition, sort, epoch };
}

/** Undefined for an invalid line. A recovered entry may be stale, so it is checked again. */
export function parseEntry(line: string, isRecovered: boolean): DeletionEntry | undefined {
  const parsed: unknown = JSON.parse(line);
  if (!Value.Check(Entry, parsed)) return undefined;
  const { borrower, ...entry }: DeletionEntry = parsed;
  if (borrower !== undefined) {
    entry.refs = [borrower, ...entry.refs];
    entry.claim ??= oldLinkClaim;
    entry.soleIn = noEpoch;
  }
  if (!isRecovered) return entry;
  const upload = entry.upload && { upload: { ...entry.upload, hasEnded: false } };
  return { ...entry, ...upload, isShared: true, isRecovered };
}
