/** Finds the mutants of a source file, and compiles all of them in behind `mutant-switch.ts`. */
import { stripTypeScriptTypes } from 'node:module';
import { parseAst } from 'vitest/node';

export interface Mutant {
  readonly id: number;
  readonly path: string;
  readonly firstLine: number;
  readonly lastLine: number;
  /** The function, the code and its replacement. Edits elsewhere in the file do not change it. */
  readonly name: string;
}

export interface MutatedFile {
  readonly mutants: readonly Mutant[];
  /** JavaScript, with the lines of the source. */
  readonly code: string;
}

type Node = { readonly type: string; readonly start: number; readonly end: number } & {
  readonly [field: string]: unknown;
};

/** What the parent does with an expression. */
type Use = 'value' | 'branch' | 'loop' | '&&' | '||';

interface Place {
  /** The nearest named function. */
  readonly scope: string;
  /** False for code that runs once, when the module loads. */
  readonly isInFunction: boolean;
  readonly use: Use;
  /** Whether only the truth of the value matters. */
  readonly isTested: boolean;
}

const shifted: Readonly<Record<string, string>> = { '<': '<=', '<=': '<', '>': '>=', '>=': '>' };
const comparisons = new Set([...Object.keys(shifted), '===', '!==', 'instanceof', 'in']);
const predicate =
  /^(is|has|may|can)[A-Z]|^(has|includes|some|every|test|equals|(starts|ends)With)$/;
const checking = /^(check|ensure|enforce|require|refuse|throwIf|verify)/;
const nameCharactersMax = 70;

/** The IDs of the mutants count up from `firstId`. */
export function mutate(path: string, source: string, firstId: number): MutatedFile {
  // Types become spaces, so that offsets hold for both texts.
  const script = stripTypeScriptTypes(source);
  const mutants: Mutant[] = [];
  const namesakes = new Map<string, number>();
  const lineAt = (offset: number) => source.slice(0, offset).split('\n').length;
  const textOf = ({ start, end }: Node) => source.slice(start, end).replace(/\s+/g, ' ');

  function add(node: Node, { scope }: Place, replacement: string, end = node.end): number {
    const text = textOf({ ...node, end }).trim();
    const name = `${scope}: ${text.slice(0, nameCharactersMax).trim()} -> ${replacement}`;
    const count = (namesakes.get(name) ?? 0) + 1;
    namesakes.set(name, count);
    const id = firstId + mutants.length;
    const [firstLine, lastLine] = [lineAt(node.start), lineAt(end)];
    mutants.push({ id, path, firstLine, lastLine, name: count > 1 ? `${name} (${count})` : name });
    return id;
  }

  function compile(node: Node, place: Place): string {
    // An assertion holds in a correct program, so no test can need it.
    if (node.type === 'CallExpression' && nameOf(node) === 'assert')
      return script.slice(node.start, node.end);
    const parts: string[] = [];
    let at = node.start;
    for (const [field, child] of childrenOf(node)) {
      // A shorthand property is both its key and its value.
      if (child.start < at) continue;
      parts.push(script.slice(at, child.start), compile(child, placeOf(node, field, place)));
      at = child.end;
    }
    parts.push(script.slice(at, node.end));
    return place.isInFunction ? withMutants(node, place, parts) : parts.join('');
  }

  /** `parts` alternates between the text around the node's children and their code. */
  function withMutants(node: Node, place: Place, parts: string[]): string {
    let code = parts.join('');
    const operator = String(node.operator);
    if (node.type === 'BinaryExpression' && hasBoundary(operator, textOf(node), place)) {
      const id = add(node, place, shifted[operator] ?? '');
      const operands = parts.with(2, parts[2]?.replace(operator, ',') ?? '').join('');
      code = `$mutants.compare(${id},'${operator}',${operands})`;
    }
    for (const value of forcedValues(node, place))
      code = `$mutants.force(${add(node, place, String(value))},${value},(${code}))`;
    if (node.type === 'ExpressionStatement' && isStep(childAt(node, 'expression')))
      code = `{if(!$mutants.skips(${add(node, place, 'removed', node.end - 1)}))${code}}`;
    if (node.type === 'ForOfStatement' || (node.type === 'ForStatement' && node.test !== null)) {
      const id = add(node, place, 'once', childAt(node, 'body')?.start);
      const body = `{if($rounds${id}++>0&&$mutants.skips(${id}))break;${parts.at(-2)}}`;
      code = `{let $rounds${id}=0;${parts.with(-2, body).join('')}}`;
    }
    return code;
  }

  const program: unknown = parseAst(script);
  if (!isNode(program)) throw new TypeError(`${path} has no syntax tree`);
  const top: Place = { scope: 'module', isInFunction: false, use: 'value', isTested: false };
  return { code: compile({ ...program, start: 0, end: script.length }, top), mutants };
}

/**
 * An operand is forced to the value that removes it. The whole condition is forced only to the
 * value that removing its operands does not give.
 */
function forcedValues(node: Node, { use, isTested }: Place): boolean[] {
  if (use === 'loop' || !(isTested || isBoolean(node))) return [];
  const operator = node.type === 'LogicalExpression' ? node.operator : undefined;
  const isJunction = operator === '&&' || operator === '||';
  if (use === '&&' || use === '||') return operator === use ? [] : [use === '&&'];
  if (use === 'value' && (isTested || !isOperation(node))) return [];
  return isJunction ? [operator === '||'] : [true, false];
}

function placeOf(parent: Node, field: string, outer: Place): Place {
  const isFunction = /Function/.test(parent.type);
  const holdsFunction = /Function/.test(childAt(parent, field)?.type ?? '');
  const named = isFunction || holdsFunction ? (parent.id ?? parent.key) : undefined;
  const scope = isNode(named) ? (nameOf(named) ?? outer.scope) : outer.scope;
  const isInFunction = outer.isInFunction || isFunction;
  const { operator } = parent;
  if (field === 'test' && parent.type !== 'SwitchCase') {
    const isBranch = parent.type === 'IfStatement' || parent.type === 'ConditionalExpression';
    return { scope, isInFunction, use: isBranch ? 'branch' : 'loop', isTested: true };
  }
  if (operator === '&&' || operator === '||')
    return { scope, isInFunction, use: operator, isTested: outer.isTested || isBoolean(parent) };
  return { scope, isInFunction, use: 'value', isTested: operator === '!' };
}

const isOperation = ({ type }: Node) => /^(Binary|Logical|Unary)Expression$/.test(type);

function isBoolean(node: Node | undefined): boolean {
  if (node === undefined) return false;
  const { operator } = node;
  if (operator === '&&' || operator === '||') return isBoolean(childAt(node, 'right'));
  return (
    operator === '!' || comparisons.has(String(operator)) || predicate.test(nameOf(node) ?? '')
  );
}

/** `length >= 0` is the same mutant as `true`. */
const hasBoundary = (operator: string, text: string, { use }: Place): boolean =>
  operator in shifted && use !== 'loop' && !/\.(length|size) > 0$/.test(text);

/** A call that is awaited, or one that exists to throw. */
const isStep = (node: Node | undefined): boolean =>
  node?.type === 'AwaitExpression' ||
  (node?.type === 'CallExpression' && checking.test(nameOf(node) ?? ''));

/** The last name in an identifier, a member or a call. */
function nameOf(node: Node): string | undefined {
  if (typeof node.name === 'string') return node.name;
  const inner = childAt(node, 'callee') ?? childAt(node, 'property');
  return inner && nameOf(inner);
}

const isNode = (value: unknown): value is Node =>
  typeof value === 'object' && value !== null && 'type' in value && 'start' in value;

function childAt(node: Node, field: string): Node | undefined {
  const child = node[field];
  return isNode(child) ? child : undefined;
}

/** In the order of the text. Of two that start together, the longer one is first. */
const childrenOf = (node: Node): (readonly [string, Node])[] =>
  Object.entries(node)
    .flatMap(([field, value]) =>
      [value]
        .flat()
        .filter(isNode)
        .map((child) => [field, child] as const),
    )
    .sort(([, a], [, b]) => a.start - b.start || b.end - a.end);
