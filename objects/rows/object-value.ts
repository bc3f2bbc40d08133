/** Builds the row values that refer to blobs, so that devices can reject a suspended writer. */
import type { RowValue } from '#quorum';
import { type BodyBlob, encodeObjectRow, type ObjectRow } from './object-row.ts';

export function objectValue(row: ObjectRow, body: Buffer): RowValue {
  const heldSinceUs = heldSince(row.blobs);
  return { meta: encodeObjectRow(row), bytes: row.info.size, body, heldSinceUs };
}

/**
 * Take `heldSinceUs` before the blobs are stored, or before their references are read. The writer
 * of new blobs passes the present `lossEpoch`.
 */
export function held(
  blobs: readonly BodyBlob[],
  heldSinceUs: number,
  lossEpoch?: number,
): BodyBlob[] {
  return blobs.map((blob) => ({ ...blob, heldSinceUs, soleIn: blob.soleIn ?? lossEpoch }));
}

/** Undefined if stored rows protect all of the blobs. */
export function heldSince(blobs: readonly BodyBlob[]): number | undefined {
  let earliestUs: number | undefined;
  for (const { heldSinceUs } of blobs)
    if (heldSinceUs !== undefined) earliestUs = Math.min(earliestUs ?? Infinity, heldSinceUs);
  return earliestUs;
}
