/** Filters as people write them, `project_id=… and not (flavor_name in ["a", "b"])`, into the tree that programs send. */
import { invalid } from '../failures.ts';

const word =
  /\s*(?:("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')|([()[\],∧∨])|(>=|<=|!=|==|[=<>≠≥≤])|([^\s()[\],∧∨=<>!≠≥≤"']+))/uy;

const operators = new Set('>= <= != == = < > ≠ ≥ ≤ eq ne lt gt ge le in like'.split(' '));

const negationsMax = 500;

interface Word {
  readonly text: string;
  readonly quoted: boolean;
}

export function parseQuery(text: string): unknown {
  const words = wordsOf(text);
  let at = 0;
  const refuse = () => invalid(`Invalid filter: ${text.slice(0, 200)}`);
  const next = (): Word => words[at++] ?? raise(refuse());
  const isNext = (...wanted: readonly string[]) => {
    const found = words[at];
    return found !== undefined && !found.quoted && wanted.includes(found.text.toLowerCase());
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
    const found = many('or', ['or', '∨'], () => many('and', ['and', '∧'], one));
    depth--;
    return found;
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
  if (at < words.length) throw refuse();
  return whole;
}

function wordsOf(text: string): Word[] {
  const words: Word[] = [];
  word.lastIndex = 0;
  const end = text.trimEnd().length;
  while (word.lastIndex < end) {
    const found = word.exec(text);
    if (found === null) throw invalid(`Invalid filter: ${text.slice(0, 200)}`);
    const [whole, quoted] = found;
    words.push(
      quoted === undefined
        ? { text: whole.trim(), quoted: false }
        : { text: quoted.slice(1, -1).replace(/\\(.)/g, '$1'), quoted: true },
    );
  }
  return words;
}

function valueIn({ text, quoted }: Word): unknown {
  if (quoted) return text;
  if (/^(none|null)$/i.test(text)) return null;
  if (/^(true|false)$/i.test(text)) return text.toLowerCase() === 'true';
  return /^[+-]?\d{1,15}(\.\d*)?$/.test(text) ? Number(text) : text;
}

function raise(error: Error): never {
  throw error;
}
