/** Which writes a full device still accepts: pure, so that the disk store and its memory twin cannot differ. */
import type { BlobWriteOptions, RowWrite } from '#wire';

/**
 * The share of the reserve that each class of write must leave free. The floors are ordered so that no class can starve one that frees
 * space more directly.
 */
const floors = {
  /** New data. */
  data: 1,
  /** A row that replaces one of about its size. The old record is dead, so compaction returns the space. */
  replacement: 1 / 2,
  /** A blob marked `frees`, such as the checkpoint after a trim. */
  'freeing-blob': 3 / 8,
  /** A row marked `frees`. The rest is for tombstones and compaction. */
  'freeing-row': 1 / 4,
} as const;

/** `deletion`: tombstones, blob deletions, promises and fences, which are tried even when the disk reports no free space. */
export type WriteClass = keyof typeof floors | 'deletion';

/** Room for a changed state and a timestamp. */
const growthBytesMax = 64;

/** `presentBytes`: meta and body of the row that the write replaces, if any. */
export function classOfRow(write: RowWrite, presentBytes: number | undefined): WriteClass {
  if (write.deleted) return 'deletion';
  if (write.frees === true) return 'freeing-row';
  if (presentBytes === undefined) return 'data';
  const keepsSize = write.meta.length + write.body.length <= presentBytes + growthBytesMax;
  return keepsSize ? 'replacement' : 'data';
}

export function classOfBlob(options: BlobWriteOptions): WriteClass {
  return options.frees === true ? 'freeing-blob' : 'data';
}

/** `leftBytes`: what would be free on the disk after the write, the reserve included. */
export function isAdmitted(
  writeClass: WriteClass,
  { leftBytes, reserveBytes }: { readonly leftBytes: number; readonly reserveBytes: number },
): boolean {
  return writeClass === 'deletion' || leftBytes > reserveBytes * floors[writeClass];
}
