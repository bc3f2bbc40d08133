/**
 * Masks secrets in values, in linear time.
 *
 * A secret is cut into pieces of 16 characters, and each occurrence of a piece is masked. That
 * takes at most 14 lookups per character, however many secrets there are, and also finds a key that
 * a message has truncated or a template has indented.
 */
import { spend, spendOn } from './meter.ts';
import { isList, isMap, isNumber, jsonOf, textOf } from './value.ts';
import type { Value } from './value-types.ts';

export const mask = '******';

/** Shorter secrets would mask half of any text. */
const lengthMin = 3;
/** The minimum for map keys, which programs depend on. */
const keyLengthMin = 8;
const pieceLength = 16;

/** Signal tokens and the signatures of temporary URLs, of any stack. */
const credentials = /signal\.[0-9a-f-]{36}\.[0-9a-f-]{36}\.[\w-]+|(?<=temp_url_sig=)[\w%:=-]+/g;

export interface Masking {
  readonly secrets: readonly string[];
  /** Also masks text in the format of a credential that a stack issues. */
  readonly masksCredentials: boolean;
}

export function maskerOf({ secrets, masksCredentials }: Masking): (value: Value) => Value {
  const pieces = new Pieces(secrets);
  const inText = (text: string, shortest: number) =>
    pieces.masked(masksCredentials ? text.replace(credentials, mask) : text, shortest);
  const masked = (value: Value): Value => {
    if (typeof value === 'string') return inText(value, lengthMin);
    if (isNumber(value)) return pieces.has(textOf(value).slice(0, pieceLength)) ? mask : value;
    if (isList(value)) return value.map(masked);
    if (!isMap(value)) return value;
    return Object.fromEntries(
      Object.entries(value).map(([key, one]) => [inText(key, keyLengthMin), masked(one)]),
    );
  };
  return (value) => masked(spendOn(value));
}

export function fullyMasked(value: Value): Value {
  if (isList(value)) return value.map(fullyMasked);
  if (!isMap(value)) return value === null || value === '' ? value : mask;
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, fullyMasked(one)]));
}

export function textsIn(value: Value): string[] {
  const texts: string[] = [];
  const visit = (one: Value): void => {
    if (isList(one) || isMap(one)) for (const item of Object.values(one)) visit(item);
    else if (typeof one === 'string' || isNumber(one)) texts.push(textOf(one));
  };
  visit(value);
  return texts;
}

class Pieces {
  private readonly all = new Set<string>();
  /** Maps a piece's first three characters to a bit set of the lengths of such pieces. */
  private readonly lengths = new Map<number, number>();

  constructor(secrets: readonly string[]) {
    for (const secret of new Set(spendOn(secrets)))
      if (secret.length >= lengthMin) for (const form of formsOf(secret)) this.add(form);
  }

  private add(secret: string): void {
    const length = Math.min(secret.length, pieceLength);
    spend(secret.length / length);
    for (let from = 0; from < secret.length; from += length) {
      // The last piece overlaps the one before it.
      const start = Math.min(from, secret.length - length);
      const head = headOf(secret, start);
      this.all.add(secret.slice(start, start + length));
      this.lengths.set(head, (this.lengths.get(head) ?? 0) | (1 << length));
    }
  }

  has(piece: string): boolean {
    return this.all.has(piece);
  }

  /** Adjacent or overlapping pieces share one mask. */
  masked(text: string, shortest: number): string {
    if (this.all.size === 0) return text;
    spend(text.length / 32);
    const parts: string[] = [];
    let end = 0;
    for (let at = 0; at + shortest <= text.length; at++) {
      const length = this.longestAt(text, at);
      if (length < shortest) continue;
      if (at > end || parts.length === 0) parts.push(text.slice(end, at), mask);
      end = Math.max(end, at + length);
    }
    return parts.join('') + text.slice(end);
  }

  private longestAt(text: string, at: number): number {
    let lengths = this.lengths.get(headOf(text, at)) ?? 0;
    while (lengths !== 0) {
      const length = 31 - Math.clz32(lengths);
      spend(1 / 8);
      if (at + length <= text.length && this.all.has(text.slice(at, at + length))) return length;
      lengths ^= 1 << length;
    }
    return 0;
  }
}

/** A collision only costs a lookup. */
const headOf = (text: string, at: number): number =>
  ((text.charCodeAt(at) << 20) ^ (text.charCodeAt(at + 1) << 10) ^ text.charCodeAt(at + 2)) &
  0x3fffffff;

/** The secret as is, escaped for JSON, and escaped by `make_url` in a password or a query. */
function formsOf(secret: string): ReadonlySet<string> {
  const escaped = encodeURIComponent(secret.toWellFormed()).replace(
    /[!'()*]/g,
    (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`,
  );
  return new Set([
    ...[secret, JSON.stringify(secret).slice(1, -1), jsonOf(secret).slice(1, -1)],
    ...[escaped, escaped.replaceAll('%20', '+').replaceAll('%2F', '/')],
  ]);
}
