/** Parses PromQL with Prometheus' own grammar. */
import type { SyntaxNode } from '@lezer/common';
import { parser } from '@prometheus-io/lezer-promql';
import type { Budget } from '#common';
import { invalid } from '../failures.ts';
import { costs } from '../work/costs.ts';
import { checkArguments, checkModifiers } from './signatures.ts';
import type {
  Binary,
  Grouping,
  Matcher,
  Matching,
  Node,
  Selector,
  TimeModifiers,
  VectorMatching,
} from './tree.ts';

const queryMax = 16_384;
const depthMax = 100;

export function parseQuery(text: string, budget: Budget): Node {
  if (text.length > queryMax) throw invalid(`The query exceeds ${queryMax} characters. Shorten it`);
  budget.charge(text.length * costs.queryCharacter);
  const tree = parser.parse(text);
  tree.iterate({
    enter: ({ type, from }) => {
      if (type.isError) throw wrong(text, from);
    },
  });
  const top = tree.topNode.firstChild;
  if (top === null) throw invalid('parse error: no expression found in input');
  return new Reader(text).node(top, 0);
}

const wrong = (text: string, at: number) =>
  invalid(`1:${at + 1}: parse error: unexpected ${JSON.stringify(text.slice(at, at + 20))}`);

const unitMs: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
  y: 31_536_000_000,
};

export function durationMs(text: string): number | undefined {
  const parts = [...text.matchAll(/(\d+)(ms|[smhdwy])/gy)];
  if (parts.length > 0 && parts.map(([all]) => all).join('') === text)
    return parts.reduce(
      (sum, [, count, unit = '']) => sum + Number(count) * (unitMs[unit] ?? 0),
      0,
    );
  const seconds = Number(text);
  return text.trim() === '' || !Number.isFinite(seconds) ? undefined : seconds * 1_000;
}

class Reader {
  private readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  node(node: SyntaxNode, depth: number): Node {
    if (depth > depthMax) throw invalid('The query is too deeply nested. Simplify it');
    const inner = (one: SyntaxNode | null): Node => {
      if (one === null) throw wrong(this.text, node.from);
      return this.node(one, depth + 1);
    };
    switch (node.name) {
      case 'ParenExpr':
        return inner(expressions(node)[0] ?? null);
      case 'NumberDurationLiteral':
        return { kind: 'number', value: this.number(node) };
      case 'StringLiteral':
        return { kind: 'text', value: this.string(node) };
      case 'UnaryExpr': {
        const of = inner(expressions(node)[0] ?? null);
        return this.of(node).startsWith('-') ? { kind: 'minus', of } : of;
      }
      case 'VectorSelector':
        return this.selector(node);
      case 'MatrixSelector':
      case 'SubqueryExpr':
        return this.range(node, inner(expressions(node)[0] ?? null));
      case 'OffsetExpr':
      case 'StepInvariantExpr':
        return this.shifted(node, inner(expressions(node)[0] ?? null));
      case 'FunctionCall': {
        const body = node.getChild('FunctionCallBody');
        const name = this.of(node.getChild('FunctionIdentifier') ?? node);
        const of = body === null ? [] : expressions(body).map(inner);
        checkArguments(name, of);
        return { kind: 'call', name, of };
      }
      case 'AggregateExpr':
        return this.aggregate(node, inner);
      case 'BinaryExpr':
        return this.binary(node, inner);
      default:
        throw invalid(
          `The PromQL construct ${node.name} is not implemented. Rewrite the query without ${this.of(node).slice(0, 100)}`,
        );
    }
  }

  private of = (node: SyntaxNode): string => this.text.slice(node.from, node.to);

  private number(node: SyntaxNode): number {
    const text = this.of(node);
    const [, sign = '', rest = ''] = /^([+-]?)\s*(.*)$/s.exec(text) ?? [];
    const named: Readonly<Record<string, number>> = { inf: Infinity, nan: Number.NaN };
    const plain = rest.replaceAll('_', '');
    const value = named[rest.toLowerCase()] ?? (plain === '' ? Number.NaN : Number(plain));
    const isNumber = !Number.isNaN(value) || rest.toLowerCase() === 'nan';
    const read = isNumber ? value : (durationMs(rest) ?? Number.NaN) / 1_000;
    return sign === '-' ? -read : read;
  }

  private string(node: SyntaxNode): string {
    const text = this.of(node);
    const inside = text.slice(1, -1);
    if (text.startsWith('`')) return inside;
    return inside.replace(
      /\\(?:x([0-9a-fA-F]{2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|([0-7]{3})|(.))/gs,
      (_, hex, short, long, octal, plain) => {
        const code = hex ?? short ?? long;
        if (code !== undefined) {
          const point = Number.parseInt(code, 16);
          if (point > 0x10ffff)
            throw invalid(`parse error: \\U${code} is not a valid Unicode code point`);
          return String.fromCodePoint(point);
        }
        if (octal !== undefined) return String.fromCodePoint(Number.parseInt(octal, 8));
        return escapes[plain] ?? plain;
      },
    );
  }

  private selector(node: SyntaxNode): Selector {
    const name = node.getChild('Identifier');
    const matchers: Matcher[] =
      name === null ? [] : [{ name: '__name__', op: '=', value: this.of(name) }];
    for (const one of children(node.getChild('LabelMatchers'))) {
      if (one.name === 'QuotedLabelName') {
        const value = this.string(one.getChild('StringLiteral') ?? one);
        matchers.push({ name: '__name__', op: '=', value });
        continue;
      }
      const quoted = one.getChild('QuotedLabelName')?.getChild('StringLiteral');
      const plain = one.getChild('LabelName');
      const value = one.getChild('StringLiteral');
      const op = one.getChild('MatchOp');
      if (value === null || op === null || (plain === null && !quoted)) continue;
      matchers.push({
        name: quoted ? this.string(quoted) : this.of(plain ?? one),
        op: this.of(op) as Matching,
        value: this.string(value),
      });
    }
    if (matchers.every(({ op, value }) => value === '' || (op !== '=' && op !== '=~')))
      throw invalid('parse error: vector selector must contain at least one non-empty matcher');
    return { kind: 'selector', matchers, offsetMs: 0 };
  }

  private range(node: SyntaxNode, of: Node): Node {
    const [range, step] = node.getChildren('DurationExpr').map((one) => this.duration(one));
    if (range === undefined || range <= 0)
      throw invalid('parse error: duration must be greater than 0');
    if (node.name === 'SubqueryExpr')
      return { kind: 'subquery', of, rangeMs: range, stepMs: step, offsetMs: 0 };
    if (of.kind !== 'selector')
      throw invalid('parse error: ranges only allowed for vector selectors');
    return { kind: 'window', of, rangeMs: range };
  }

  private duration(node: SyntaxNode): number {
    const ms = durationMs(this.of(node).trim());
    if (ms === undefined)
      throw invalid(
        `Duration expressions are not implemented. Replace ${this.of(node).slice(0, 50)} with a literal such as 5m`,
      );
    return ms;
  }

  private shifted(node: SyntaxNode, of: Node): Node {
    return this.changed(of, node.name === 'OffsetExpr' ? this.offset(node) : this.at(node));
  }

  /** The grammar attaches a modifier to the whole preceding expression, not its last selector. */
  private changed(of: Node, change: Partial<TimeModifiers>): Node {
    if (of.kind === 'binary') return { ...of, right: this.changed(of.right, change) };
    if (of.kind === 'minus') return { ...of, of: this.changed(of.of, change) };
    if (of.kind === 'window') return { ...of, of: { ...of.of, ...change } };
    if (of.kind === 'selector' || of.kind === 'subquery') return { ...of, ...change };
    throw invalid(
      'parse error: offset and @ modifiers must follow a vector selector, a range or a subquery',
    );
  }

  private offset(node: SyntaxNode) {
    const text = this.of(node.getChild('OffsetDurationExpr') ?? node).trim();
    const ms = durationMs(text.replace(/^[+-]\s*/, ''));
    if (ms === undefined) throw wrong(this.text, node.from);
    return { offsetMs: text.startsWith('-') ? -ms : ms };
  }

  private at(node: SyntaxNode) {
    const number = node.getChildren('NumberDurationLiteral').at(-1);
    const named = node.getChild('AtModifierPreprocessors');
    if (named !== null) return { atMs: this.of(named) === 'start' ? 'start' : 'end' } as const;
    if (number === undefined) throw wrong(this.text, node.from);
    return { atMs: this.number(number) * 1_000 };
  }

  private aggregate(node: SyntaxNode, inner: (one: SyntaxNode) => Node): Node {
    const body = node.getChild('FunctionCallBody');
    const args = body === null ? [] : expressions(body).map(inner);
    const of = args.at(-1);
    if (of === undefined) throw wrong(this.text, node.from);
    const modifier = node.getChild('AggregateModifier');
    const grouping: Grouping = {
      by: modifier?.getChild('Without') == null,
      labels: this.labels(modifier),
    };
    const op = this.of(node.getChild('AggregateOp') ?? node).toLowerCase();
    checkArguments(op, args);
    return {
      kind: 'aggregate',
      op,
      of,
      grouping,
      parameter: args.length > 1 ? args[0] : undefined,
    };
  }

  private labels(node: SyntaxNode | null | undefined): readonly string[] {
    return children(node?.getChild('GroupingLabels') ?? null).flatMap((one) => {
      if (one.name === 'LabelName') return this.of(one);
      const quoted = one.getChild('StringLiteral');
      return quoted === null ? [] : this.string(quoted);
    });
  }

  private binary(node: SyntaxNode, inner: (one: SyntaxNode) => Node): Node {
    const [left, right] = expressions(node);
    if (left === undefined || right === undefined) throw wrong(this.text, node.from);
    if (node.getChild('FillModifier') !== null)
      throw invalid('PromQL fill modifiers are not implemented. Use "or" to supply missing series');
    const clause = node.getChild('MatchingModifierClause');
    const lists = clause?.getChildren('GroupingLabels') ?? [];
    const namesIn = (list: SyntaxNode | undefined): readonly string[] =>
      children(list ?? null).map((one) => this.of(one).replace(/^["']|["']$/g, ''));
    const many =
      clause?.getChild('GroupLeft') != null
        ? 'left'
        : clause?.getChild('GroupRight') != null
          ? 'right'
          : undefined;
    const matching: VectorMatching = {
      on: clause?.getChild('On') != null,
      labels: namesIn(lists[0]),
      many,
      included: namesIn(lists[1]),
    };
    const op = this.text.slice(left.to, right.from).trim().split(/[\s(]/, 1)[0]?.toLowerCase();
    const binary: Binary = {
      kind: 'binary',
      op: op ?? '',
      left: inner(left),
      right: inner(right),
      matching,
      bool: node.getChild('BoolModifier') !== null,
    };
    checkModifiers(binary);
    return binary;
  }
}

const escapes: Readonly<Record<string, string>> = {
  n: '\n',
  t: '\t',
  r: '\r',
  a: '\x07',
  b: '\b',
  f: '\f',
  v: '\v',
};

function children(node: SyntaxNode | null): readonly SyntaxNode[] {
  const all: SyntaxNode[] = [];
  for (let one = node?.firstChild ?? null; one !== null; one = one.nextSibling) all.push(one);
  return all;
}

const kinds = new Set([
  ...['AggregateExpr', 'BinaryExpr', 'FunctionCall', 'MatrixSelector', 'NumberDurationLiteral'],
  ...['OffsetExpr', 'AnchoredExpr', 'SmoothedExpr', 'ParenExpr', 'StringLiteral', 'SubqueryExpr'],
  ...['UnaryExpr', 'VectorSelector', 'StepInvariantExpr'],
]);

const expressions = (node: SyntaxNode): readonly SyntaxNode[] =>
  children(node).filter(({ name }) => kinds.has(name));
