/** The YAQL parser. */

import { type Edition, newestEdition } from '../edition.ts';
import { spend } from '../meter.ts';
import { problem } from '../problem.ts';

export type Expression =
  | {
      readonly kind: 'value';
      readonly value: null | boolean | bigint | number | string;
      readonly isWord?: true;
    }
  | { readonly kind: 'pair'; readonly one: Expression; readonly other: Expression }
  | { readonly kind: 'variable'; readonly name: string }
  | {
      readonly kind: 'member';
      readonly of: Expression;
      readonly name: string;
      readonly safe: boolean;
    }
  | { readonly kind: 'index'; readonly of: Expression; readonly at: readonly Expression[] }
  | {
      readonly kind: 'call';
      readonly name: string;
      readonly on?: Expression;
      readonly given: readonly Expression[];
      readonly safe: boolean;
    }
  | { readonly kind: 'list'; readonly items: readonly Expression[] }
  | { readonly kind: 'map'; readonly entries: readonly (readonly [Expression, Expression])[] }
  | { readonly kind: 'unary'; readonly operator: string; readonly one: Expression }
  | {
      readonly kind: 'binary';
      readonly operator: string;
      readonly one: Expression;
      readonly other: Expression;
    };

const charactersMax = 10_000;
const depthMax = 100;
const tokenPattern =
  /\s*(?:(\d+\.\d+|\d+)|("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`(?:[^`\\]|\\.)*`)|(\$\w*)|([\p{L}_][\p{L}\p{N}_]*)|(\?\.|=>|->|=~|!~|!=|<=|>=|[-+*/=<>.,()[\]{}]))/uy;

type Token = readonly [
  kind: 'number' | 'text' | 'variable' | 'word' | 'sign' | 'end',
  text: string,
];

/** Operators from the lowest precedence to the highest. */
const levels: readonly (readonly string[])[] = [
  ...[['->'], ['or'], ['and'], ['=', '!=', '<', '>', '<=', '>=', 'in']],
  ...[
    ['+', '-'],
    ['*', '/', 'mod'],
    ['=~', '!~'],
  ],
];
const levelOf = (operator: string): number => levels.findIndex((one) => one.includes(operator)) + 1;

export function parseYaql(text: string, edition: Edition = newestEdition): Expression {
  return new Parser(tokensOf(text, edition)).whole();
}

export function partsOf(expression: Expression): Expression[] {
  const parts = [expression];
  for (const part of parts)
    for (const one of Object.values(part).flat(2))
      if (typeof one === 'object' && one !== null) parts.push(one as Expression);
  return parts;
}

function tokensOf(text: string, edition: Edition): Token[] {
  if (text.length > charactersMax)
    throw problem('Bad expression: it is too long. Split it into several expressions');
  spend(text.length);
  const tokens: Token[] = [];
  const end = text.trimEnd().length;
  tokenPattern.lastIndex = 0;
  while (tokenPattern.lastIndex < end) {
    const from = tokenPattern.lastIndex;
    const match = tokenPattern.exec(text);
    if (match === null)
      throw problem(
        `Bad expression Lexical error: illegal character '${text.slice(from).trim()[0]}'`,
      );
    const [, number, quoted, variable, word, sign] = match;
    if (number !== undefined) tokens.push(['number', number]);
    else if (quoted !== undefined) tokens.push(['text', unquoted(quoted, edition)]);
    else if (variable !== undefined) tokens.push(['variable', variable]);
    else if (word !== undefined) tokens.push(['word', word]);
    else tokens.push(['sign', sign ?? '']);
  }
  return tokens;
}

const escapes: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
};

/** Python's escapes. Any other backslash is preserved, for regular expressions. */
function unquoted(quoted: string, edition: Edition): string {
  const text = quoted.slice(1, -1);
  if (quoted.startsWith('`')) return text.replaceAll('\\`', '`');
  if (edition === 1)
    return text.replace(/\\(.)/g, (_, one: string) => (/[nt]/.test(one) && escapes[one]) || one);
  return text.replace(/\\(U.{8}|u.{4}|x..|[0-7]{1,3}|N\{|[\\'"abfnrtv])/g, (all, code: string) => {
    if (/^\D$/.test(code)) return escapes[code] ?? code;
    const point = Number(/^\d/.test(code) ? `0o${code}` : `0x${code.slice(1)}`);
    if (point <= 0x10ffff) return String.fromCodePoint(point);
    throw problem(`Bad expression: the escape "${all}" is not supported`);
  });
}

class Parser {
  private readonly tokens: readonly Token[];
  private at = 0;
  private depth = 0;

  constructor(tokens: readonly Token[]) {
    this.tokens = tokens;
  }

  whole(): Expression {
    const expression = this.expression(0);
    if (this.at < this.tokens.length) this.wrong();
    return expression;
  }

  private get next(): Token {
    return this.tokens[this.at] ?? ['end', ''];
  }

  private wrong(): never {
    throw problem(
      `Bad expression Parse error: unexpected '${this.next[1]}' at position ${this.at}`,
    );
  }

  private takes(text: string): boolean {
    const [kind, actual] = this.next;
    if ((kind !== 'sign' && kind !== 'word') || actual !== text) return false;
    this.at++;
    return true;
  }

  private must(text: string): void {
    if (!this.takes(text)) this.wrong();
  }

  private expression(above: number): Expression {
    if (++this.depth > depthMax)
      throw problem('Bad expression: it is nested too deeply. Simplify it');
    let one = this.unary();
    for (;;) {
      const [kind, operator] = this.next;
      const level = kind === 'sign' || kind === 'word' ? levelOf(operator) : 0;
      if (level <= above) break;
      this.at++;
      // Only `->` is right-associative.
      const other = this.expression(operator === '->' ? 0 : level);
      one = { kind: 'binary', operator, one, other };
    }
    this.depth--;
    return one;
  }

  private unary(): Expression {
    if (this.takes('not'))
      return { kind: 'unary', operator: 'not', one: this.expression(levelOf('and')) };
    for (const operator of ['-', '+'])
      if (this.takes(operator))
        return { kind: 'unary', operator, one: this.expression(levels.length) };
    return this.postfix(this.primary());
  }

  private postfix(of: Expression): Expression {
    let one = of;
    for (;;) {
      const safe = this.takes('?.');
      if (safe || this.takes('.')) {
        const [kind, name] = this.next;
        if (kind !== 'word') this.wrong();
        this.at++;
        one = this.takes('(')
          ? { kind: 'call', name, on: one, given: this.items(')'), safe }
          : { kind: 'member', of: one, name, safe };
      } else if (this.takes('[')) one = { kind: 'index', of: one, at: this.items(']') };
      else return one;
    }
  }

  private items(end: string): Expression[] {
    const items: Expression[] = [];
    if (this.takes(end)) return items;
    do {
      const one = this.expression(0);
      items.push(this.takes('=>') ? { kind: 'pair', one, other: this.expression(0) } : one);
    } while (this.takes(','));
    this.must(end);
    return items;
  }

  private primary(): Expression {
    const [kind, text] = this.next;
    this.at++;
    if (kind === 'number')
      return { kind: 'value', value: text.includes('.') ? Number(text) : BigInt(text) };
    if (kind === 'text') return { kind: 'value', value: text };
    if (kind === 'variable') return { kind: 'variable', name: text };
    if (kind === 'word') {
      if (text === 'null') return { kind: 'value', value: null };
      if (text === 'true' || text === 'false') return { kind: 'value', value: text === 'true' };
      return this.takes('(')
        ? { kind: 'call', name: text, given: this.items(')'), safe: false }
        : { kind: 'value', value: text, isWord: true };
    }
    if (text === '(') {
      const one = this.expression(0);
      this.must(')');
      return one;
    }
    if (text === '[') return { kind: 'list', items: this.items(']') };
    if (text === '{') return this.map();
    this.at--;
    return this.wrong();
  }

  private map(): Expression {
    const entries: (readonly [Expression, Expression])[] = [];
    if (this.takes('}')) return { kind: 'map', entries };
    do {
      const key = this.expression(0);
      this.must('=>');
      entries.push([key, this.expression(0)]);
    } while (this.takes(','));
    this.must('}');
    return { kind: 'map', entries };
  }
}
