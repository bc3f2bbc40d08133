/** YAQL string functions. Positions count code points, as in Python. */
import { partsOf, spendOnSearch } from '../../functions/text.ts';
import { problem } from '../../problem.ts';
import { spendCharacters } from '../budget.ts';
import {
  any,
  collection,
  dict,
  extension,
  flag,
  func,
  int,
  keywords,
  method,
  nullable,
  type Overload,
  optional,
  rest,
  string,
} from '../signature.ts';
import { type Item, stringOf } from '../values.ts';
import { format } from './format.ts';

const chars = optional(nullable(string), null);
const splitting = { string, separator: chars, maxSplits: optional(int, -1) };
const reversed = (text: string): string => [...text].reverse().join('');

function stripped(text: string, what: string | null, ends: 'left' | 'right' | 'both'): string {
  const set = new Set(what);
  const isKept = (one: string) => (what === null ? /\S/.test(one) : !set.has(one));
  const all = [...text];
  const first = all.findIndex(isKept);
  if (first < 0) return '';
  const end = ends === 'left' ? undefined : all.findLastIndex(isKept) + 1;
  return all.slice(ends === 'right' ? 0 : first, end).join('');
}

function split(text: string, separator: string | null, splitsMax: number): string[] {
  if (separator === '') throw problem('The separator of "split" must not be empty');
  if (separator === null) {
    const words = [...text.matchAll(/\S+/g)];
    const last = splitsMax < 0 ? undefined : words[splitsMax];
    const first = words.slice(0, last && splitsMax).map(([word]) => word);
    return last === undefined ? first : [...first, text.slice(last.index)];
  }
  const parts = partsOf(text, separator);
  if (splitsMax < 0 || parts.length <= splitsMax) return parts;
  return [...parts.slice(0, splitsMax), parts.slice(splitsMax).join(separator)];
}

function joined(items: readonly Item[], separator: string): string {
  const parts = items.map(stringOf);
  spendCharacters(parts.reduce((sum, one) => sum + one.length + separator.length, 0));
  return parts.join(separator);
}

function replaced(text: string, old: string, by: string, countMax: number): string {
  spendCharacters(text.length);
  if (old !== '') return joined(split(text, old, countMax), by);
  const parts = ['', ...text, ''];
  const count = countMax < 0 ? parts.length : countMax + 1;
  return joined(parts.slice(0, count), by) + parts.slice(count).join('');
}

/** A negative start counts from the end, and a negative length means all that follows. */
function section(text: string, start: number, length: number): [from: number, text: string] {
  const all = [...text];
  const from = start < 0 ? start + all.length : start;
  return [from, all.slice(from, from + (length < 0 ? all.length : length)).join('')];
}

const finder = (name: 'indexOf' | 'lastIndexOf'): Overload =>
  method(name, { string, sub: string, start: optional(int, 0), length: optional(int, -1) }, (a) => {
    const size = [...a.string].length;
    const [from, text] = section(a.string, Math.max(a.start, -size), a.length);
    spendOnSearch(text, a.sub);
    const at = from > size ? -1 : text[name](a.sub);
    return BigInt(at < 0 ? -1 : from + [...text.slice(0, at)].length);
  });

export const strings: readonly Overload[] = [
  func('str', { value: any }, (a) => stringOf(a.value)),
  func('concat', { args: rest(string) }, (a) => a.args.join('')),
  extension('len', { string }, (a) => BigInt([...a.string].length)),
  method('toUpper', { string }, (a) => a.string.toUpperCase()),
  method('toLower', { string }, (a) => a.string.toLowerCase()),
  method('toCharArray', { string }, (a) => [...a.string]),
  method('split', splitting, (a) => split(a.string, a.separator, a.maxSplits)),
  method('rightSplit', splitting, (a) =>
    split(reversed(a.string), a.separator && reversed(a.separator), a.maxSplits)
      .map(reversed)
      .reverse(),
  ),
  method('join', { sequence: collection, separator: string }, (a) =>
    joined(a.sequence, a.separator),
  ),
  method('join', { separator: string, sequence: collection }, (a) =>
    joined(a.sequence, a.separator),
  ),
  method('trim', { string, chars }, (a) => stripped(a.string, a.chars, 'both')),
  method('trimLeft', { string, chars }, (a) => stripped(a.string, a.chars, 'left')),
  method('trimRight', { string, chars }, (a) => stripped(a.string, a.chars, 'right')),
  extension(
    'norm',
    { string: nullable(string), chars },
    (a) => stripped(a.string ?? '', a.chars, 'both') || null,
  ),
  extension(
    'isEmpty',
    { string: nullable(string), trim: optional(flag, true), chars },
    (a) => !(a.trim ? stripped(a.string ?? '', a.chars, 'both') : a.string),
  ),
  method('replace', { string, old: string, new: string, count: optional(int, -1) }, (a) =>
    replaced(a.string, a.old, a.new, a.count),
  ),
  method('replace', { string, replacements: dict, count: optional(int, -1) }, (a) =>
    a.replacements.entries.reduce(
      (text, [old, by]) => replaced(text, stringOf(old), stringOf(by), a.count),
      a.string,
    ),
  ),
  method(
    'substring',
    { string, start: int, length: optional(int, -1) },
    (a) => section(a.string, a.start, a.length)[1],
  ),
  finder('indexOf'),
  finder('lastIndexOf'),
  method('startsWith', { string, prefixes: rest(string) }, (a) =>
    a.prefixes.some((one) => a.string.startsWith(one)),
  ),
  method('endsWith', { string, suffixes: rest(string) }, (a) =>
    a.suffixes.some((one) => a.string.endsWith(one)),
  ),
  extension('format', { formatString: string, args: rest(any), keywords }, (a) =>
    format(a.formatString, a.args, a.keywords),
  ),
];
