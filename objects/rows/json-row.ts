/** The format of containers, accounts, uploads and other small rows: magic, version and JSON. */
import { Buffer } from 'node:buffer';
import type { RowValue } from '#quorum';
import { objectFailure } from '../failures.ts';
import { type Fields, noFields } from '../fields.ts';

export type RowLetter =
  | 'a'
  | 'b'
  | 'c'
  | 'd'
  | 'f'
  | 'h'
  | 'i'
  | 'j'
  | 'k'
  | 'l'
  | 'm'
  | 'p'
  | 'r'
  | 's'
  | 'u'
  | 'w'
  | 'x';

export function encodeJsonRow(letter: RowLetter, value: unknown, version = 1): Buffer {
  const text = JSON.stringify(value);
  const meta = Buffer.allocUnsafe(2 + Buffer.byteLength(text));
  meta[0] = letter.charCodeAt(0);
  meta[1] = version;
  meta.write(text, 2);
  return meta;
}

export function jsonRowValue(letter: RowLetter, value: unknown, bytes = 0, version = 1): RowValue {
  return { meta: encodeJsonRow(letter, value, version), bytes, body: Buffer.alloc(0) };
}

/** Typed access to a row's values. A wrong type fails with `row-malformed`. */
export class JsonRow {
  readonly values: Readonly<Record<string, unknown>>;
  private readonly letter: RowLetter;

  constructor(letter: RowLetter, meta: Buffer, versionMax = 1) {
    this.letter = letter;
    const version = meta[1] ?? 0;
    if (meta[0] !== letter.charCodeAt(0) || version < 1 || version > versionMax)
      throw this.malformed('magic');
    let parsed: unknown;
    try {
      parsed = JSON.parse(meta.toString('utf8', 2, meta.length));
    } catch {
      throw this.malformed('json');
    }
    if (typeof parsed !== 'object' || parsed === null) throw this.malformed('json');
    this.values = parsed as Record<string, unknown>;
  }

  has(name: string): boolean {
    return this.values[name] !== undefined;
  }

  text(name: string): string {
    const value = this.values[name];
    if (typeof value !== 'string') throw this.malformed(name);
    return value;
  }

  number(name: string): number {
    const value = this.values[name];
    if (typeof value !== 'number') throw this.malformed(name);
    return value;
  }

  fields(name: string): Fields {
    const value = this.values[name];
    if (value === undefined) return noFields;
    if (typeof value !== 'object' || value === null) throw this.malformed(name);
    // `JSON.parse` makes even `__proto__` an ordinary property.
    if (Array.isArray(value) || Object.values(value).some((held) => typeof held !== 'string'))
      throw this.malformed(name);
    return value as Fields;
  }

  /** Pairs of text and number. */
  pairs(name: string): readonly (readonly [string, number])[] {
    const value = this.values[name];
    if (!Array.isArray(value)) throw this.malformed(name);
    return value.map((pair: unknown) => {
      if (!Array.isArray(pair)) throw this.malformed(name);
      const [text, number]: unknown[] = pair;
      if (typeof text !== 'string' || typeof number !== 'number') throw this.malformed(name);
      return [text, number] as const;
    });
  }

  private malformed(why: string): Error {
    const message =
      'A metadata row cannot be decoded. Check that all nodes run compatible releases';
    return objectFailure('row-malformed', message, { facts: { row: this.letter, why } });
  }
}
