/** A scan for a listing, which leaves out the rows that the listing would not show. */

export interface SparseScan {
  /** Only rows with this prefix are scanned. */
  readonly prefix: string;
  /** Unless empty: the rows of a common prefix that follow its first live row are skipped. */
  readonly delimiter: string;
  /** Up to this many tombstones are omitted. Later tombstones are returned. */
  readonly tombstonesMax: number;
}

/** The digest of a page that is not a snapshot. It confirms nothing, and equals no real digest. */
export const noDigest = '';

/** The delimiter is searched after the prefix, and not after a NUL, which precedes a name's ID. */
export function commonPrefixOf(
  sort: string,
  { prefix, delimiter }: Pick<SparseScan, 'prefix' | 'delimiter'>,
): string | undefined {
  if (delimiter === '') return undefined;
  const index = sort.indexOf(delimiter, prefix.length);
  if (index < 0 || sort.lastIndexOf('\0', index) >= 0) return undefined;
  return sort.slice(0, index + delimiter.length);
}
