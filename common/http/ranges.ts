/** Parses `Range` (RFC 9110 §14). Like Swift, it accepts any blanks and any number length. */

export interface ByteRange {
  readonly offset: number;
  readonly length: number;
}

/** The satisfiable ranges, clipped, if any. Undefined if the header is absent or malformed. */
export function parseRanges(header: string | undefined, size: number): ByteRange[] | undefined {
  const specs = header?.replaceAll(/\s/g, '').match(/^bytes=(.+)$/i)?.[1];
  if (specs === undefined) return undefined;
  const ranges: ByteRange[] = [];
  for (const spec of specs.split(',')) {
    const [, first = '', last = ''] = /^(\d*)-(\d*)$/.exec(spec) ?? [];
    if (last === '' ? first === '' : Number(last) < Number(first)) return undefined;
    const offset = first === '' ? Math.max(0, size - Number(last)) : Number(first);
    const end = first === '' || last === '' ? size : Math.min(Number(last) + 1, size);
    if (offset < end) ranges.push({ offset, length: end - offset });
  }
  return ranges;
}

/** For APIs that serve one range: a request for several gets the whole body. */
export function parseSingleRange(
  header: string | undefined,
  size: number,
): ByteRange | 'whole' | 'unsatisfiable' {
  const ranges = header?.includes(',') ? undefined : parseRanges(header, size);
  return ranges === undefined ? 'whole' : (ranges[0] ?? 'unsatisfiable');
}
