/** A set of byte ranges in bounded memory. It may cover more than was added, but never less. */

const rangesMax = 4096;

export class ByteRanges {
  /** Sorted, and no two touch. */
  private ranges: { start: number; end: number }[] = [];

  add(start: number, end: number): void {
    if (start === end) return;
    const first = this.firstEndingFrom(start);
    const merged = { start, end };
    let last = first;
    for (let next = this.ranges[last]; next && next.start <= end; next = this.ranges[++last]) {
      merged.start = Math.min(merged.start, next.start);
      merged.end = Math.max(merged.end, next.end);
    }
    this.ranges.splice(first, last - first, merged);
    if (this.ranges.length > rangesMax) this.coarsen();
  }

  overlaps(start: number, end: number): boolean {
    const next = this.ranges[this.firstEndingFrom(start + 1)];
    return next !== undefined && next.start < end;
  }

  private firstEndingFrom(offset: number): number {
    let [low, high] = [0, this.ranges.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.ranges[middle]?.end ?? 0) < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Fills the smaller half of the gaps. */
  private coarsen(): void {
    const { ranges } = this;
    const gaps = ranges.slice(1).map(({ start }, at) => start - (ranges[at]?.end ?? 0));
    const median = gaps.sort((one, other) => one - other)[gaps.length >>> 1] ?? 0;
    this.ranges = [];
    for (const range of ranges) {
      const last = this.ranges.at(-1);
      if (last !== undefined && range.start - last.end <= median) last.end = range.end;
      else this.ranges.push(range);
    }
  }
}
