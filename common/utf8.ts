/** Orders names by their UTF-8 bytes, as the index, Swift and S3 do. */

/**
 * Compares well-formed strings in UTF-8 byte order. JavaScript's `<` compares UTF-16 units, which
 * sorts characters beyond U+FFFF before U+E000–U+FFFF, so surrogates are lifted above that range.
 * The first `from` units are known to be equal.
 */
export function compareUtf8(a: string, b: string, from = 0): number {
  const shared = Math.min(a.length, b.length);
  for (let at = from; at < shared; at++) {
    const left = a.charCodeAt(at);
    const right = b.charCodeAt(at);
    if (left !== right) return lifted(left) - lifted(right);
  }
  return a.length - b.length;
}

function lifted(unit: number): number {
  if (unit < 0xd800) return unit;
  return unit < 0xe000 ? unit + 0x2000 : unit - 0x800;
}

/** The smallest string greater than all that start with `prefix`; undefined if none exists. */
export function afterPrefix(prefix: string): string | undefined {
  const points = Array.from(prefix);
  for (let at = points.length - 1; at >= 0; at--) {
    const point = points[at]?.codePointAt(0) ?? 0;
    if (point < 0x10ffff) {
      const next = point === 0xd7ff ? 0xe000 : point + 1;
      return points.slice(0, at).join('') + String.fromCodePoint(next);
    }
  }
  return undefined;
}
