/** Intrinsic functions for strings. */

import { createHash, getHashes } from 'node:crypto';
import type { Call, TemplateFunction } from '../language.ts';
import { limitExceeded, spend, spendScan } from '../meter.ts';
import { problem } from '../problem.ts';
import { at, isList, isMap, isScalar, jsonOf, textOf } from '../value.ts';
import type { Value } from '../value-types.ts';

const textBytesMax = 4 * 2 ** 20;

/** A search cannot be interrupted, and one for a long text may take the product of the lengths. */
export function spendOnSearch(text: string, sought: string): void {
  const starts = Math.max(0, text.length - sought.length);
  spendScan(text.length + (starts * sought.length) / 16);
}

export function includes(text: string, sought: string): boolean {
  spendOnSearch(text, sought);
  return text.includes(sought);
}

/** `text.split(separator)`, charged before the parts are allocated. */
export function partsOf(text: string, separator: string): string[] {
  spendOnSearch(text, separator);
  let at = text.indexOf(separator);
  if (at < 0) return [text];
  for (; at >= 0; at = text.indexOf(separator, at + Math.max(1, separator.length))) {
    spend(1);
    if (at === text.length) break;
  }
  return text.split(separator);
}

/** `by` is called only if `old` occurs. */
export function replacedAll(text: string, old: string, by: () => string): string {
  const parts = partsOf(text, old);
  if (parts.length === 1) return text;
  const value = by();
  spend(0, text.length + (parts.length - 1) * value.length);
  return parts.join(value);
}

interface Replacing {
  /** Maps and lists are written as JSON. */
  readonly json: boolean;
  /** Refuses parameters that do not occur in the template. */
  readonly strict?: boolean;
  /** Refuses empty values. */
  readonly filled?: boolean;
}

interface Inserted {
  readonly text: string;
}

function joinedWithin(texts: readonly string[], delimiter: string, name: string): string {
  const length = texts.reduce((sum, text) => sum + text.length + delimiter.length, 0);
  if (length - delimiter.length > textBytesMax)
    throw limitExceeded(
      `The result of "${name}" is too long. Keep it within ${textBytesMax} characters.`,
    );
  return texts.join(delimiter);
}

export const replace =
  (how: Replacing): TemplateFunction =>
  ({ name, given, resolve }) => {
    if (!isMap(given) || at(given, 'params') === undefined || at(given, 'template') === undefined)
      throw problem(`Arguments to "${name}" must be a map with "template" and "params"`);
    const template = resolve(given.template ?? null, 'template');
    const params = resolve(given.params ?? null, 'params');
    if (typeof template !== 'string') throw problem(`"${name}" template must be a string`);
    if (!isMap(params)) throw problem(`"${name}" parameters must be a mapping`);
    const keys = Object.keys(params)
      .sort()
      .sort((one, other) => other.length - one.length);
    const left = new Set(keys);
    // Replaces longer keys first, and never within inserted text.
    let pieces: (string | Inserted)[] = template === '' ? [] : [template];
    for (const key of keys) {
      if (!pieces.some((piece) => typeof piece === 'string')) break;
      spend(pieces.length / 4);
      const inserted = { text: replacementText(params[key] ?? null, key, name, how) };
      const next: typeof pieces = [];
      for (const piece of pieces) {
        const parts = typeof piece === 'string' && key !== '' ? partsOf(piece, key) : [piece];
        for (const [index, part] of parts.entries()) {
          if (index > 0) next.push(inserted);
          if (part !== '') next.push(part);
        }
        if (parts.length > 1) left.delete(key);
      }
      pieces = next;
    }
    const texts = pieces.map((piece) => (typeof piece === 'string' ? piece : piece.text));
    const text = joinedWithin(texts, '', name);
    if (how.strict === true && left.size > 0)
      throw problem(
        `The following params were not found in the template: ${keys.filter((key) => left.has(key)).join(',')}`,
      );
    return text;
  };

function replacementText(
  value: Value,
  param: string,
  name: string,
  { json, filled }: Replacing,
): string {
  const isEmpty =
    value === null ||
    value === '' ||
    (isList(value) && value.length === 0) ||
    (isMap(value) && Object.keys(value).length === 0);
  if (filled === true && isEmpty)
    throw problem(
      `${name} has an undefined or empty value for param ${param}, must be a defined non-empty value`,
    );
  if (value === null) return '';
  if (json || isScalar(value)) return textOf(value);
  throw problem(`"${name}" params must be strings or numbers, param ${param} is not valid`);
}

/** `many`: accepts several lists, and writes maps and lists in them as JSON. */
export const join =
  (many: boolean): TemplateFunction =>
  (call) => {
    const { name, given, resolve } = call;
    if (!isList(given) || given.length < 2 || (!many && given.length > 2))
      throw problem(
        `Incorrect arguments to "${name}" should be: "${name}" : [ " ", [ "str1", "str2"]]`,
      );
    const [delimiter, ...lists] = given.map((one, index) => resolve(one, index));
    if (typeof delimiter !== 'string') throw problem(`"${name}" delimiter must be a string`);
    const items = lists.flatMap((list) => {
      if (list === null || list === '') return [];
      if (!isList(list)) throw problem(`"${name}" must operate on a list`);
      return list;
    });
    const texts = items.map((item) => joined(item, many));
    return joinedWithin(texts, delimiter, name);
  };

function joined(item: Value, many: boolean): string {
  if (item === null) return '';
  if (typeof item === 'string') return item;
  if (many && typeof item === 'object') return jsonOf(item);
  throw problem(
    `Items to join must be ${many ? 'string, map or list' : 'strings'} not ${textOf(item)}`,
  );
}

export const split: TemplateFunction = ({ name, given, resolve }) => {
  const args = resolve(given);
  const [delimiter, text, index] = isList(args) ? args : [];
  if (
    typeof delimiter !== 'string' ||
    delimiter === '' ||
    (typeof text !== 'string' && text !== null)
  )
    throw problem(
      `Incorrect arguments to "${name}" should be: "${name}" : [ ",", "apples,pears", <index>]`,
    );
  if (text === null) return null;
  const parts = partsOf(text, delimiter);
  if (index === undefined) return parts;
  const selected = /^-?\d+$/.test(String(index)) ? parts.at(Number(index)) : undefined;
  if (selected === undefined)
    throw problem(`Incorrect index to "${name}" should be between 0 and ${parts.length - 1}`);
  return selected;
};

export const digest: TemplateFunction = ({ name, given, resolve, scope }) => {
  const args = resolve(given);
  if (!isList(args) || !args.every((one) => typeof one === 'string'))
    throw problem(`Argument to function "${name}" must be a list of strings`);
  const [algorithm, value, ...more] = args.map(String);
  if (algorithm === undefined || value === undefined || more.length > 0)
    throw problem(`Function "${name}" usage: ["<algorithm>", "<value>"]`);
  spend(20);
  const known = getHashes().find((hash) => hash.toLowerCase() === algorithm.toLowerCase());
  if (known === undefined) throw problem(`Algorithm must be one of ${getHashes().join(', ')}`);
  if (scope.edition > 1 && /[\u0100-\uffff]/.test(value))
    throw problem(
      `"${name}" hashes the Latin-1 encoding, and its value has other characters. Remove them`,
    );
  return createHash(known).update(value, 'latin1').digest('hex');
};

function quoted(text: string, safe: RegExp): string {
  spend(Buffer.byteLength(text));
  return [...Buffer.from(text)]
    .map((byte) => {
      const char = String.fromCharCode(byte);
      return byte < 128 && safe.test(char)
        ? char
        : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;
    })
    .join('');
}

const plain = /[\w.~-]/;
const pathSafe = /[\w.~/-]/;
const urlParts = ['scheme', 'username', 'password', 'host', 'port', 'path', 'query', 'fragment'];

export const makeUrl: TemplateFunction = (call) => {
  const args = call.resolve(call.given);
  if (!isMap(args)) throw problem(`The arguments to "${call.name}" must be a map`);
  const odd = Object.keys(args).filter((key) => !urlParts.includes(key));
  if (odd.length > 0) throw problem(`Invalid arguments to "${call.name}": ${odd.join(', ')}`);
  const part = (name: string): string => {
    const value = at(args, name) ?? '';
    if (typeof value === 'string') return value;
    throw problem(`The "${name}" argument to "${call.name}" must be a string`);
  };
  const scheme = part('scheme');
  if (scheme.includes(':')) throw problem('URL "scheme" should not contain \':\'');
  const authority = `${account(part('username'), part('password'))}${hostOf(part('host'))}${portOf(call, args.port)}`;
  const path = quoted(part('path'), pathSafe);
  const query = queryOf(call, args.query);
  const fragment = quoted(part('fragment'), pathSafe);
  const rooted = authority !== '' && path !== '' && !path.startsWith('/') ? `/${path}` : path;
  return [
    scheme === '' ? '' : `${scheme}:`,
    authority === '' ? '' : `//${authority}`,
    ...[rooted, query === '' ? '' : `?${query}`, fragment === '' ? '' : `#${fragment}`],
  ].join('');
};

function account(user: string, password: string): string {
  if (user === '' && password === '') return '';
  return `${quoted(user, plain)}${password === '' ? '' : `:${quoted(password, plain)}`}@`;
}

function hostOf(input: string): string {
  const host = quoted(input.replace(/^\[(.*)\]$/, '$1'), /[\w.~:-]/);
  return host.includes(':') ? `[${host}]` : host;
}

function portOf({ name }: Call, port: Value | undefined): string {
  if (port === undefined || port === '' || port === 0) return '';
  if (!/^\d+$/.test(String(port))) throw problem(`Invalid URL port "${textOf(port)}" for ${name}`);
  if (Number(port) < 1 || Number(port) > 65_535)
    throw problem(`Invalid URL port ${port}, must be in range 1-65535`);
  return `:${Number(port)}`;
}

function queryOf({ name }: Call, query: Value | undefined): string {
  if (query === undefined) return '';
  if (!isMap(query)) throw problem(`The "query" argument to "${name}" must be a map`);
  const form = (text: string) => quoted(text, /[\w.~/ -]/).replaceAll(' ', '+');
  return Object.entries(query)
    .map(([key, value]) => `${form(key)}=${form(textOf(value))}`)
    .join('&');
}
