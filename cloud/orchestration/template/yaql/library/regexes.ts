/** YAQL functions for regular expressions. */
import { problem } from '../../problem.ts';
import { spendCharacters } from '../budget.ts';
import { type Match, Regex } from '../regex.ts';
import {
  type Argument,
  count,
  flag,
  func,
  method,
  numbered,
  type Overload,
  optional,
  string,
  typed,
  unevaluated,
} from '../signature.ts';
import { Dict, type Item, Iteration } from '../values.ts';

const regexp = typed('regex', (item) => (item instanceof Regex ? item : undefined));
const off = optional(flag, false);
const limit = optional(count, 0);

interface Search {
  readonly regexp: Regex;
  readonly string: string;
}

/** `$` is the match, `$2` its first group, and a named group has its name. */
function selected({ regexp, string }: Search, match: Match, selector?: Argument): Item {
  if (selector === undefined) return match[0].value;
  const hasPairs = /[\ud800-\udbff]/.test(string);
  spendCharacters(string.length * (hasPairs ? match.length : 0.1));
  const position = (at: number) =>
    BigInt(hasPairs && at > 0 ? [...string.slice(0, at)].length : at);
  const groups = match.map(
    ({ value, start, end }) =>
      new Dict(Object.entries({ value, start: position(start), end: position(end) })),
  );
  const named = Object.entries(regexp.names).map(
    ([name, at]) => [name, groups[at] ?? null] as const,
  );
  return selector.with([...numbered(groups), ...named]);
}

/** The text between the matches, with the result of `between` for each match. */
function pieces(
  { regexp, string }: Search,
  countMax: number,
  between: (match: Match) => Item[],
): Item[] {
  let from = 0;
  const all = regexp.matches(string, countMax).flatMap((match) => {
    const before = string.slice(from, match[0].start);
    from = match[0].end;
    return [before, ...between(match)];
  });
  return [...all, string.slice(from)];
}

const replaced = (search: Search, countMax: number, by: (match: Match) => Item): string =>
  pieces(search, countMax, (match) => {
    const text = by(match) ?? '';
    if (typeof text !== 'string') throw problem('The replacement of a match must be a string');
    spendCharacters(text.length);
    return [text];
  }).join('');

const escapes: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', '\\': '\\' };

/** `\1`, `\g<1>` and `\g<name>` stand for groups. */
function expanded(template: string, { names }: Regex, match: Match): string {
  spendCharacters(template.length);
  return template.replace(
    /\\(?:([1-9]\d?)|g<(\w+)>|(.))/gs,
    (all, number, name, other?: string) => {
      if (other !== undefined && (other in escapes || /\W/.test(other)))
        return escapes[other] ?? all;
      const group =
        match[Object.hasOwn(names, name) ? (names[name] ?? -1) : Number(number ?? name)];
      if (group === undefined) throw problem(`Invalid group reference or escape "${all}"`);
      spendCharacters(group.value?.length ?? 0);
      return group.value ?? '';
    },
  );
}

export const regexes: readonly Overload[] = [
  func('regex', { pattern: string, ignoreCase: off, multiLine: off, dotAll: off }, (a) => {
    const flags = [a.ignoreCase && 'i', a.multiLine && 'm', a.dotAll && 's'];
    return new Regex(a.pattern, flags.filter(Boolean).join(''));
  }),
  func('escapeRegex', { string }, (a) =>
    a.string.replace(/[()[\]{}?*+\-|^$\\.&~# \t\n\r\v\f]/g, '\\$&'),
  ),
  method('matches', { regexp, string }, (a) => a.regexp.test(a.string)),
  method('matches', { string, regexp: string }, (a) => new Regex(a.regexp).test(a.string)),
  method('search', { regexp, string, selector: optional(unevaluated) }, (a) => {
    const [match] = a.regexp.matches(a.string, 1);
    return match === undefined ? null : selected(a, match, a.selector);
  }),
  method(
    'searchAll',
    { regexp, string, selector: optional(unevaluated) },
    (a) =>
      new Iteration(a.regexp.matches(a.string, 0).map((match) => selected(a, match, a.selector))),
  ),
  // The receiver is the regular expression or the string.
  ...[
    { regexp, string },
    { string, regexp },
  ].flatMap((search) => [
    method('split', { ...search, maxSplit: limit }, (a) =>
      pieces(a, a.maxSplit, ([, ...groups]) => groups.map(({ value }) => value)),
    ),
    method('replace', { ...search, repl: string, count: limit }, (a) =>
      replaced(a, a.count, (match) => expanded(a.repl, a.regexp, match)),
    ),
    method('replaceBy', { ...search, repl: unevaluated, count: limit }, (a) =>
      replaced(a, a.count, (match) => selected(a, match, a.repl)),
    ),
  ]),
];
