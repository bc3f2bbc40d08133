/** Python-style regular expressions on RE2, in linear time. No lookaround or backreferences. */
import { RE2JS, RE2JSException } from 're2js';
import { problem } from '../problem.ts';
import { spend } from './budget.ts';
import { Opaque } from './values.ts';

export interface Group {
  readonly value: string | null;
  readonly start: number;
  readonly end: number;
}

/** The whole match, then its groups. */
export type Match = readonly [Group & { readonly value: string }, ...Group[]];

const patternLengthMax = 1_000;

export class Regex extends Opaque {
  readonly typeName = 'regex';
  private readonly compiled: RE2JS;
  private readonly size: number;

  constructor(pattern: string, flags = '') {
    super();
    if (pattern.length > patternLengthMax)
      throw problem(
        `A regular expression has more than ${patternLengthMax} characters. Shorten it`,
      );
    try {
      this.compiled = RE2JS.compile(`${flags && `(?${flags})`}${translated(pattern)}`);
    } catch (error) {
      if (!(error instanceof RE2JSException)) throw error;
      throw problem(
        `The regular expression "${pattern}" cannot be used (lookaround and backreferences are not supported): ${error.message}`,
      );
    }
    this.size = this.compiled.programSize();
    spend(100 + 4 * this.size);
  }

  get names(): Readonly<Record<string, number>> {
    return this.compiled.namedGroups();
  }

  /** Python's `$` also matches before a final line feed. */
  test(text: string): boolean {
    const texts = text.endsWith('\n') ? [text, text.slice(0, -1)] : [text];
    return texts.some((one) => this.matches(one, 1).length > 0);
  }

  /** A `countMax` of 0 means unlimited. */
  matches(text: string, countMax: number): Match[] {
    const matcher = this.compiled.matcher(text);
    const all: Match[] = [];
    spend((text.length * this.size) / 8);
    while ((countMax === 0 || all.length < countMax) && matcher.find()) {
      const [start, end] = [matcher.start(0), matcher.end(0)];
      // A search may read the rest of the text before it settles on a short match.
      spend(4 + this.size + ((text.length - end) * this.size) / 64);
      const groups = Array.from({ length: matcher.groupCount() }, (_, index) => ({
        value: matcher.group(index + 1),
        start: matcher.start(index + 1),
        end: matcher.end(index + 1),
      }));
      all.push([{ value: text.slice(start, end), start, end }, ...groups]);
    }
    return all;
  }
}

/** Python's `\w` covers Unicode letters, its `\Z` is RE2's `\z`, and `{,3}` is `{0,3}`. */
function translated(pattern: string): string {
  const word = '\\pL\\pN_';
  const outside: Readonly<Record<string, string>> = {
    '\\w': `[${word}]`,
    '\\W': `[^${word}]`,
    '\\Z': '\\z',
    '{,': '{0,',
  };
  return pattern.replace(/\[\^?\]?(?:\\.|[^\]\\])*\]|\\.|\{,(?=\d+\})/gs, (part) =>
    part.startsWith('[')
      ? part.replace(/\\./gs, (one) => (one === '\\w' ? word : one))
      : (outside[part] ?? part),
  );
}
