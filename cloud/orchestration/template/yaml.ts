/**
 * Parses YAML as PyYAML's safe loader does, since templates were written for it: version 1.1
 * without `y` and `n`, PyYAML's number patterns, dates as strings, and the last of two equal keys.
 * JSON is tried first, as in Heat. Infinity and NaN stay strings.
 */

import {
  isCollection,
  isMap,
  isPair,
  isScalar,
  LineCounter,
  parseDocument,
  type ScalarTag,
  visit,
  type YAMLError,
  type YAMLMap,
} from 'yaml';
import { withLineFeeds } from '#common';
import { type Edition, newestEdition } from './edition.ts';
import { jsonMapIn, repeatsKey } from './json.ts';
import { toStrictYaml } from './loose-yaml.ts';
import { perJob, spendOn, spendScan, tooDeep } from './meter.ts';
import { type Path, problem, withTypingHint } from './problem.ts';
import { floatOf, integerOf } from './value.ts';
import { Numeral, type Value } from './value-types.ts';
import { bindAliases, spendOnTokens } from './yaml-cost.ts';

export interface ParsedText {
  readonly value: Value;
  /** Counts from 1. For a path that does not exist, returns its nearest ancestor's line. */
  lineOf(path: Path): number | undefined;
  /** Fails for valid but unintended YAML, such as repeated keys down to `depth` levels. */
  check(depth: number): void;
}

export interface YamlOptions {
  readonly what?: string;
  readonly edition?: Edition;
}

const scalar = (tag: string, test: RegExp, resolve: (text: string) => unknown): ScalarTag => ({
  tag: `tag:yaml.org,2002:${tag}`,
  default: true,
  test,
  resolve,
});

const sixty = (text: string): number => {
  const sign = text.startsWith('-') ? -1 : 1;
  const digits = text.replace(/^[-+]/, '').split(':').map(Number);
  return sign * digits.reduce((sum, digit) => sum * 60 + digit, 0);
};

function integer(text: string): Value {
  const plain = text.replaceAll('_', '');
  if (plain.includes(':')) return sixty(plain);
  const sign = plain.startsWith('-') ? '-' : '';
  const digits = plain.replace(/^[-+]/, '');
  const whole = BigInt(/^0[0-7]+$/.test(digits) ? `0o${digits.slice(1)}` : digits);
  return integerOf(sign === '' ? whole : -whole);
}

function float(text: string): Value {
  const plain = text.replaceAll('_', '').toLowerCase();
  if (/inf|nan/.test(plain)) return plain.replace('.', '').replace('+', '');
  return floatOf(plain.includes(':') ? sixty(plain) : Number(plain));
}

const tags: ScalarTag[] = [
  scalar('null', /^(?:~|null|Null|NULL|)$/, () => null),
  scalar('bool', /^(?:yes|Yes|YES|true|True|TRUE|on|On|ON)$/, () => true),
  scalar('bool', /^(?:no|No|NO|false|False|FALSE|off|Off|OFF)$/, () => false),
  scalar(
    'int',
    /^(?:[-+]?0b[0-1_]+|[-+]?0[0-7_]+|[-+]?(?:0|[1-9][0-9_]*)|[-+]?0x[0-9a-fA-F_]+|[-+]?[1-9][0-9_]*(?::[0-5]?[0-9])+)$/,
    integer,
  ),
  scalar(
    'float',
    /^(?:[-+]?[0-9][0-9_]*\.[0-9_]*(?:[eE][-+][0-9]+)?|\.[0-9][0-9_]*(?:[eE][-+][0-9]+)?|[-+]?[0-9][0-9_]*(?::[0-5]?[0-9])+\.[0-9_]*|[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))$/,
    float,
  ),
];

/** For writing YAML: `2.0` stays `2.0`. */
export const numeralTag: ScalarTag = {
  tag: '!numeral',
  default: true,
  identify: (value) => value instanceof Numeral,
  resolve: (text) => new Numeral(text),
  stringify: ({ value }) => String(value),
};

/** Limits the expansion of aliases, which can make a small text large. */
const aliasCountMax = 1_000;

const parsers = perJob<string, Map<string, ParsedText>>();

export function parseYaml(source: string, reading: YamlOptions = {}): ParsedText {
  const { what = 'template', edition = newestEdition } = reading;
  const known = parsers(source, () => new Map());
  const key = `${what} ${edition}`;
  return known.getOrInsertComputed(key, () => parsedText(source, what, edition));
}

function parsedText(source: string, what: string, edition: Edition): ParsedText {
  spendScan(source.length);
  const json = edition === 1 ? undefined : jsonMapIn(source.replace(/^\ufeff/, ''));
  let known: Read | undefined;
  // JSON is also parsed as YAML only for a line number or a repeated key.
  const yaml = (): Read => {
    known ??= readLoosely(edition === 1 ? source : withLineFeeds(source));
    return known;
  };
  try {
    return {
      value: spendOn(json ?? plain(yaml(), what, edition)),
      lineOf: (path) => lineOf(yaml(), path),
      check: (depth) => {
        if (json === undefined || repeatsKey(source, depth)) checkKeys(yaml(), what, depth);
      },
    };
  } catch (error) {
    throw withTypingHint(error, source);
  }
}

/** Replaces string values and preserves all other text. `replace` gets each string's key path. */
export function withStringsReplaced(
  source: string,
  replace: (keys: readonly string[], value: string) => string,
): string {
  const { document, text, wrong } = readLoosely(withLineFeeds(source));
  if (wrong !== undefined) return source;
  const parts: string[] = [];
  let from = 0;
  visit(document, {
    Scalar: (role, { value, range, type }, around) => {
      if (role === 'key' || typeof value !== 'string' || !range) return;
      const keys = around.filter((one) => isPair(one)).map(({ key }) => keyText(key));
      const replacement = replace(keys, value);
      if (replacement === value) return;
      const end = type?.startsWith('BLOCK') ? '\n' : '';
      parts.push(text.slice(from, range[0]), JSON.stringify(replacement), end);
      from = range[1];
    },
  });
  return from === 0 ? source : parts.join('') + text.slice(from);
}

type Read = ReturnType<typeof read>;

function readLoosely(text: string): Read {
  const strict = read(text);
  if (strict.wrong === undefined) return strict;
  const tight = toStrictYaml(text);
  const loose = tight === text ? strict : read(tight);
  return loose.wrong === undefined ? loose : strict;
}

function read(text: string) {
  spendOnTokens(text);
  const lines = new LineCounter();
  const document = parseDocument(text, {
    schema: 'failsafe',
    customTags: (basic) => [...basic, ...tags, 'merge'],
    merge: true,
    uniqueKeys: false,
    lineCounter: lines,
    prettyErrors: false,
    logLevel: 'error',
  });
  endAsText(document, text);
  const isAnother = ({ code }: YAMLError) => code === 'MULTIPLE_DOCS';
  const wrong = document.errors.find((one) => !isAnother(one)) ?? document.warnings[0];
  return { document, text, lines, wrong, another: document.errors.find(isAnother) };
}

/** A `|` block at the end of the file ends with a line break only if the file does. */
function endAsText(document: ReturnType<typeof parseDocument>, text: string): void {
  let last: unknown = document.contents;
  while (isCollection(last) || isPair(last)) last = isPair(last) ? last.value : last.items.at(-1);
  if (!isScalar(last) || last.type?.startsWith('BLOCK') !== true) return;
  const own = String(last.value).replace(/\n$/, '');
  const word = own.slice(Math.max(own.lastIndexOf(' '), own.lastIndexOf('\n')) + 1);
  const isEnd = last.range?.[1] === text.length && !text.endsWith('\n');
  if (isEnd && text.endsWith(word)) last.value = own;
}

function lineOf({ document, lines }: Read, path: Path): number | undefined {
  for (let length = path.length; length > 0; length--) {
    const node = document.getIn(path.slice(0, length), true);
    if (hasRange(node)) return lines.linePos(node.range[0]).line;
  }
  return undefined;
}

function hasRange(node: unknown): node is { range: [number, number, number] } {
  return typeof node === 'object' && node !== null && 'range' in node && Array.isArray(node.range);
}

const unreadable = (what: string, why: string) =>
  problem(`Error parsing ${what}: ${why}`, 'template-format', []);

const keyText = (key: unknown): string => String(isScalar(key) ? key.value : key);

function plain(
  { document, text, lines, wrong, another }: Read,
  what: string,
  edition: Edition,
): Value {
  const refused = ({ pos }: YAMLError, why: string) => {
    const { line, col } = lines.linePos(pos[0]);
    return unreadable(what, `${why} (line ${line}, column ${col})`);
  };
  if (wrong?.code === 'RESOURCE_EXHAUSTION') throw tooDeep();
  if (wrong !== undefined) throw refused(wrong, wrong.message);
  // A `---` at the end, with nothing but comments after it, loses nothing.
  if (another && edition > 1 && /^(?!---[ \t]*$)[ \t]*[^#\s]/m.test(text.slice(another.pos[0])))
    throw refused(another, 'The file contains several documents. Keep one');
  bindAliases(document.contents, (node, isKey) => {
    if (node.value instanceof Numeral && (isKey || edition === 1)) node.value = node.value.text;
  });
  try {
    return (document.toJS({ maxAliasCount: aliasCountMax }) ?? null) as Value;
  } catch (error) {
    // Unresolved or too many aliases.
    throw unreadable(what, error instanceof Error ? error.message : 'invalid syntax');
  }
}

/** A repeated key would erase the first; one indented by no-break spaces lands in the wrong map. */
function checkKeys({ document, lines, text, wrong }: Read, what: string, depth: number): void {
  if (wrong !== undefined) return;
  const refused = (key: unknown, why: string) =>
    unreadable(what, `${why} (line ${hasRange(key) ? lines.linePos(key.range[0]).line : 1})`);
  const written = (node: unknown) =>
    hasRange(node) ? text.slice(node.range[0], node.range[1]).trim() : '';
  const check = (node: YAMLMap, isShallow: boolean): void => {
    const seen = new Map<string, string>();
    for (const { key, value } of node.items) {
      const name = keyText(key);
      if (/^[\u00a0\u2007\u202f]/.test(name) && isScalar(key) && key.type === 'PLAIN')
        throw refused(key, 'A key is indented with a no-break space (U+00A0): use ordinary spaces');
      if (!isShallow || (isScalar(key) && typeof key.value === 'symbol') || name === '<<') continue;
      const former = seen.get(name) ?? '';
      if (former !== '' && former !== written(value))
        throw refused(key, `"${name}" is given twice. Remove or rename one of them`);
      seen.set(name, written(value));
    }
  };
  const walk = (node: unknown, level: number): void => {
    if (isMap(node)) check(node, level < depth);
    if (isPair(node)) for (const part of [node.key, node.value]) walk(part, level);
    else if (isCollection(node)) for (const item of node.items) walk(item, level + 1);
  };
  walk(document.contents, 0);
}
