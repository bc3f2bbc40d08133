/**
 * Passwords and passphrases as people save them. A new secret is exactly what its owner sees and
 * would type, since a difference shows only when it is needed. Errors quote no secret.
 */
import { Failure } from '../failure.ts';

const blank = /[\s\p{Cc}\p{Cf}]/u;
const lineEnd = /[\r\n\u0085\u2028\u2029]/;
const untypable = /(?! )[\p{Cc}\p{Z}\u00ad\u200b\u200e\u200f\u202a-\u202e\u2060\ufeff]/u;
/** What editors leave after the words, and releases up to 0.6 took for a part of them. */
const formerEndings = ['\n', '\r\n', ' ', '\n\n', '\r\n\r\n', '\r', ' \n', '\t'];

/** Where the visible text begins and ends. */
function spanOf(text: string): readonly [number, number] {
  let [start, end] = [0, text.length];
  while (end > 0 && blank.test(text.charAt(end - 1))) end--;
  while (start < end && blank.test(text.charAt(start))) start++;
  return [start, end];
}

const trimmed = (text: string): string => text.slice(...spanOf(text));

/** Drops the blank lines around a text, and its last line end. Spaces in its own lines stay. */
export function withoutBlankLines(text: string): string {
  const [start, end] = spanOf(text);
  const before = text.slice(0, start).split(lineEnd).at(-1);
  return `${before}${text.slice(start, end)}${text.slice(end).split(lineEnd)[0]}`;
}

/** Other programs send a password as it is, so a space at its end is refused, and not dropped. */
export const newPassword = (text: string): string => typable(withoutBlankLines(text), 'password');

export const newPassphrase = (text: string): string => typable(trimmed(text), 'passphrase');

/** What a backup may have been encrypted with, if its owner gives one of these. Likeliest first. */
export function passphraseReadings(...given: readonly string[]): string[] {
  const words = trimmed(given[0] ?? '');
  const padded = [...formerEndings.map((ending) => words + ending), `\n${words}`, `\r\n${words}`];
  return [...new Set([words, ...given, ...padded])];
}

/** Node.js decodes arguments, variables and a terminal's input as UTF-8, and marks what is not. */
export const isUndecoded = (text: string): boolean => text.includes('\ufffd');

export const notUtf8 = (what: string): string =>
  `The ${what} is not UTF-8; it may be Windows-1252 or Latin-1. Set the terminal or the program that supplies it to UTF-8`;

export function unlessUndecoded(secret: string, what: string): string {
  if (isUndecoded(secret)) throw new Failure('invalid', 'bad-password', notUtf8(what));
  return secret;
}

export function unlessEmpty(secret: string, what: string): string {
  if (secret !== '') return secret;
  throw new Failure('invalid', 'no-password', `The ${what} is empty. Give at least one character`);
}

function typable(secret: string, what: string): string {
  const refusal = (why: string) => new Failure('invalid', 'bad-password', `The ${what} ${why}`);
  if (lineEnd.test(secret))
    throw refusal('has several lines, so it could not be typed. Give one line');
  const found = untypable.exec(secret);
  if (found !== null) {
    const code = found[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
    throw refusal(
      `has the invisible character U+${code} at position ${found.index + 1}. Remove it, or use a plain space`,
    );
  }
  if (trimmed(secret) !== secret) throw refusal('begins or ends with a space. Remove it');
  return unlessEmpty(secret, what);
}
