/** The values that a template's expressions have. */

const { rawJSON } = JSON as typeof JSON & { rawJSON(text: string): unknown };

export type Value = null | boolean | number | Numeral | string | readonly Value[] | ValueMap;

export interface ValueMap {
  readonly [name: string]: Value;
}

/** A number that JavaScript would misrepresent: a float such as `2.0`, or an integer over 2^53. */
export class Numeral {
  /** As Python formats it. */
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  get isFloat(): boolean {
    return this.text.includes('.');
  }

  valueOf(): number {
    return Number(this.text);
  }

  toString(): string {
    return this.text;
  }

  toJSON(): unknown {
    return rawJSON(this.text);
  }
}
