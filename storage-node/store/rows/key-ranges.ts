/** Sorted ranges of index keys, without overlaps, for each partition key. */
import { compareUtf8 } from '#common';

export interface KeyRange {
  readonly from: string;
  /** Exclusive. */
  readonly until: string;
}

export class KeyRanges<T extends KeyRange> {
  bytes = 0;
  private readonly bytesOf: (range: T) => number;
  private readonly byPartition = new Map<string, T[]>();

  constructor(valueBytesOf: (range: T) => number) {
    this.bytesOf = (range) => range.from.length + range.until.length + valueBytesOf(range);
  }

  of(partition: string): readonly T[] {
    return this.byPartition.get(partition) ?? [];
  }

  /** Replaces the ranges that overlap the new range. */
  put(partition: string, range: T): void {
    const ranges = this.byPartition.get(partition) ?? [];
    const first = endedAt(ranges, range.from);
    for (const replaced of ranges.splice(first, begunBefore(ranges, range.until) - first, range))
      this.bytes -= this.bytesOf(replaced);
    this.bytes += this.bytesOf(range);
    this.byPartition.set(partition, ranges);
  }

  /** Returns the dropped range. */
  dropAround(partition: string, key: string): T | undefined {
    const ranges = this.byPartition.get(partition);
    if (ranges === undefined) return undefined;
    const at = endedAt(ranges, key);
    const range = ranges[at];
    if (range === undefined || !contains(range, key)) return undefined;
    ranges.splice(at, 1);
    this.bytes -= this.bytesOf(range);
    if (ranges.length === 0) this.byPartition.delete(partition);
    return range;
  }

  replaceAll(change: (ranges: readonly T[]) => T[]): void {
    this.bytes = 0;
    for (const [partition, before] of this.byPartition) {
      const ranges = change(before);
      for (const range of ranges) this.bytes += this.bytesOf(range);
      if (ranges.length === 0) this.byPartition.delete(partition);
      else this.byPartition.set(partition, ranges);
    }
  }
}

export const contains = ({ from, until }: KeyRange, key: string): boolean =>
  compareUtf8(from, key) <= 0 && compareUtf8(key, until) < 0;

export const endedAt = (ranges: readonly KeyRange[], key: string): number =>
  leading(ranges, ({ until }) => compareUtf8(until, key) <= 0);

export const begunBefore = (ranges: readonly KeyRange[], key: string): number =>
  leading(ranges, ({ from }) => compareUtf8(from, key) < 0);

/** The number of ranges that match, if those all come first. */
function leading(ranges: readonly KeyRange[], matches: (range: KeyRange) => boolean): number {
  let [low, high] = [0, ranges.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const range = ranges[middle];
    if (range !== undefined && matches(range)) low = middle + 1;
    else high = middle;
  }
  return low;
}
