/** Parses filter expressions, such as `a=1 and not (b in ["x", "y"])`, into JSON filters. */
import { invalid } from '../failures.ts';

const tokenPattern =
  /\s*(?:("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')|([()[\],∧∨])|(>=|<=|!=|==|[=<>≠≥≤])|([^\s()[\],∧∨=<>!≠≥≤"']+))/uy;

const operators = new Set('>= <= != == = < > ≠ ≥ ≤ eq ne lt gt ge le in like'.split(' '));

const negationsMax = 500;

interface Token {
  readonly text: string;
  readonly quoted: boolean;
}

export function parseQuery(text: string): unknown {
  const tokens = tokenize(text);
  let at = 0;
  const refuse = () => invalid(`Invalid filter: ${text.slice(0, 200)}`);
  const next = (): Token => tokens[at++] ?? raise(refuse());
  const isNext = (...expected: readonly string[]) => {
    const token = tokens[at];
    return token !== undefined && !token.quoted && expected.includes(token.text.toLowerCase());
  };
  const many = (name: 'or' | 'and', signs: readonly string[], one: () => unknown): unknown => {
    const parts = [one()];
    while (isNext(...signs)) {
      at++;
      parts.push(one());
    }
    return parts.length === 1 ? parts[0] : { [name]: parts };
  };
  let depth = 0;
  let negations = 0;
  const anyOf = (): unknown => {
    if (++depth > 32) throw refuse();
    const node = many('or', ['or', '∨'], () => many('and', ['and', '∧'], one));
    depth--;
    return node;
  };
  const one = (): unknown => {
    if (isNext('not')) {
      at++;
      if (++negations > negationsMax) throw refuse();
      return { not: one() };
    }
    if (!isNext('(')) return condition();
    at++;
    const inner = anyOf();
    if (next().text !== ')') throw refuse();
    return inner;
  };
  const condition = (): unknown => {
    const field = next().text;
    const operator = next().text.toLowerCase();
    if (!operators.has(operator)) throw refuse();
    return { [operator]: { [field]: isNext('[') ? list() : valueIn(next()) } };
  };
  const list = (): unknown[] => {
    at++;
    const values: unknown[] = [];
    while (!isNext(']')) {
      values.push(valueIn(next()));
      if (isNext(',')) at++;
    }
    at++;
    return values;
  };
  const whole = anyOf();
  if (at < tokens.length) throw refuse();
  return whole;
}

function tokenize(text: string): Token[] {
  const tokens: Token[] = [];
  tokenPattern.lastIndex = 0;
  const end = text.trimEnd().length;
  while (tokenPattern.lastIndex < end) {
    const match = tokenPattern.exec(text);
    if (match === null) throw invalid(`Invalid filter: ${text.slice(0, 200)}`);
    const [whole, quoted] = match;
    tokens.push(
      quoted === undefined
        ? { text: whole.trim(), quoted: false }
        : { text: quoted.slice(1, -1).replace(/\\(.)/g, '$1'), quoted: true },
    );
  }
  return tokens;
}

function valueIn({ text, quoted }: Token): unknown {
  if (quoted) return text;
  if (/^(none|null)$/i.test(text)) return null;
  if (/^(true|false)$/i.test(text)) return text.toLowerCase() === 'true';
  return /^[+-]?\d{1,15}(\.\d*)?$/.test(text) ? Number(text) : text;
}

function raise(error: Error): never {
  throw error;
}
