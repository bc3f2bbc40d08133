/** Which writes a full device still accepts. Shared by the disk and in-memory devices. */
import type { BlobWriteOptions, RowWrite } from '#wire';

/** The reserve that each class must leave, so that it cannot starve one that frees more space. */
const floors = {
  data: 1,
  /** A flush, which a guest needs to delete files. A trim must then store the same data again. */
  journal: 3 / 4,
  /** A row that replaces one of similar size. Compaction reclaims the old record. */
  replacement: 1 / 2,
  /** A blob marked `frees`, such as the checkpoint after a trim. */
  'freeing-blob': 3 / 8,
  /** A row marked `frees`. */
  'freeing-row': 1 / 4,
} as const;

/** Compactions share this part of the reserve, and half of the space beyond it. */
export const claimShare = 1 / 4;
/**
 * Compactions leave this part to tombstones, the indexes, the logs and the control plane's
 * database.
 */
export const claimFloor = 1 / 4;

/** The floor of a write marked `frees` if the file system's stores have shrunk by its size. */
export const shrunkFloor = 1 / 64;

/** `deletion` (tombstones, blob deletions, promises, fences) is tried even without free space. */
export type WriteClass = keyof typeof floors | 'deletion';
export type FreeingClass = 'freeing-row' | 'freeing-blob';

/** Enough for a changed state and a timestamp. */
const growthBytesMax = 64;

/** `presentBytes` is the size of the metadata and body that the write replaces, if any. */
export function classOfRow(write: RowWrite, presentBytes: number | undefined): WriteClass {
  if (write.deleted) return 'deletion';
  if (write.frees === true) return 'freeing-row';
  if (presentBytes === undefined) return 'data';
  const keepsSize = write.meta.length + write.body.length <= presentBytes + growthBytesMax;
  return keepsSize ? 'replacement' : 'data';
}

export function classOfBlob(options: BlobWriteOptions): WriteClass {
  if (options.frees === true) return 'freeing-blob';
  return options.isJournal === true ? 'journal' : 'data';
}

export const isFreeing = (writeClass: WriteClass): writeClass is FreeingClass =>
  writeClass === 'freeing-row' || writeClass === 'freeing-blob';

/** `leftBytes` is the disk's free space after the write, including the reserve. */
export function isAdmitted(
  writeClass: WriteClass,
  { leftBytes, reserveBytes }: { readonly leftBytes: number; readonly reserveBytes: number },
): boolean {
  return writeClass === 'deletion' || leftBytes > reserveBytes * floors[writeClass];
}
