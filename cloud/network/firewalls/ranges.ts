/** Inclusive ranges of addresses or port numbers. */

export interface Range {
  readonly first: bigint;
  readonly last: bigint;
}

export interface Prefix {
  readonly first: bigint;
  readonly length: number;
}

export const fullRange = (bits: number): Range => ({ first: 0n, last: (1n << BigInt(bits)) - 1n });

const ascending = (one: bigint, other: bigint): number => Number(one - other);

/** Cuts a field at the ends of all ranges, so that each piece is inside or outside each of them. */
export function splitRanges(ranges: readonly Range[], bits: number): Range[] {
  const ends = [...ranges, fullRange(bits)].flatMap(({ first, last }) => [first, last + 1n]);
  const sorted = [...new Set(ends)].sort(ascending);
  return sorted.slice(1).map((next, at) => ({ first: sorted[at] ?? 0n, last: next - 1n }));
}

/** The fewest prefixes that cover disjoint ranges. */
export function prefixesOf(ranges: readonly Range[], bits: number): Prefix[] {
  const joined: { first: bigint; last: bigint }[] = [];
  for (const range of ranges.toSorted((one, other) => ascending(one.first, other.first))) {
    const previous = joined.at(-1);
    if (previous?.last === range.first - 1n) previous.last = range.last;
    else joined.push({ ...range });
  }
  const log2 = (value: bigint): number => value.toString(2).length - 1;
  const prefixes: Prefix[] = [];
  for (let { first, last } of joined)
    while (first <= last) {
      const free = Math.min(first === 0n ? bits : log2(first & -first), log2(last - first + 1n));
      prefixes.push({ first, length: bits - free });
      first += 1n << BigInt(free);
    }
  return prefixes;
}
