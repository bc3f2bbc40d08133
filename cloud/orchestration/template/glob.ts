/** Patterns of resource names, as in Python's `fnmatch`: `*`, `?`, `[a-c]` and `[!a-c]`. */
import { spend } from './meter.ts';

/** Four times the longest name of a resource. */
const patternLengthMax = 1_020;

export function fitsGlob(pattern: string, name: string): boolean {
  spend(1);
  if (pattern.length > patternLengthMax || !/[*?[]/.test(pattern)) return pattern === name;
  spend(pattern.length + name.length / 4);
  const parts = pattern.match(/\[!?\]?[^\]]{0,255}\]|./gsu) ?? [];
  const characters = [...name];
  // Only the last `*` backtracks, so the time is at most the product of the lengths.
  let star: { part: number; at: number } | undefined;
  let part = 0;
  for (let at = 0; at < characters.length;) {
    spend((parts[part]?.length ?? 0) / 2);
    if (parts[part] === '*') star = { part: ++part, at };
    else if (fitsOne(parts[part], characters[at] ?? '')) [part, at] = [part + 1, at + 1];
    else if (star === undefined) return false;
    else [part, at] = [star.part, ++star.at];
  }
  return parts.slice(part).every((one) => one === '*');
}

function fitsOne(part: string | undefined, character: string): boolean {
  if (part === undefined) return false;
  if (part.length < 3) return part === '?' || part === character;
  const isNegated = part[1] === '!';
  const ranges = [...part.slice(isNegated ? 2 : 1, -1).matchAll(/(.)(?:-(.))?/gsu)];
  return (
    isNegated !== ranges.some(([, from = '', to = from]) => character >= from && character <= to)
  );
}
