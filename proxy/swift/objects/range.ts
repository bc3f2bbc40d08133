/** Swift's limits on requests for several ranges. */
import { parseRanges } from '#common';

export interface ByteRange {
  readonly first: number;
  /** Inclusive. */
  readonly last: number;
}

/** Undefined without a valid Range header; empty if no range is satisfiable. */
export function parseRange(header: string | undefined, length: number): ByteRange[] | undefined {
  const ranges = parseRanges(header, length)?.map((range) => ({
    first: range.offset,
    last: range.offset + range.length - 1,
  }));
  if (header === undefined || ranges === undefined) return undefined;
  // RFC 9110 §14.2 warns of denial of service by many or overlapping ranges.
  return header.split(',').length > rangesMax || isAbusive(ranges) ? [] : ranges;
}

const rangesMax = 50;
const overlapsMax = 2;
const descendingMax = 8;

function isAbusive(ranges: readonly ByteRange[]): boolean {
  if (ranges.length < 2) return false;
  let descending = 0;
  for (let at = 1; at < ranges.length; at++)
    if ((ranges[at]?.first ?? 0) < (ranges[at - 1]?.first ?? 0)) descending += 1;
  const sorted = [...ranges].sort((a, b) => a.first - b.first);
  let overlaps = 0;
  for (let at = 1; at < sorted.length; at++)
    if ((sorted[at]?.first ?? 0) <= (sorted[at - 1]?.last ?? -1)) overlaps += 1;
  return overlaps > overlapsMax || descending >= descendingMax;
}
