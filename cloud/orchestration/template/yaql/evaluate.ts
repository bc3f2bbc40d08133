/** Evaluates a parsed YAQL expression. */
import { problem } from '../problem.ts';
import type { Value } from '../value-types.ts';
import { spend, withBudget } from './budget.ts';
import { call } from './call.ts';
import { library } from './library/library.ts';
import { bounded, operate } from './operators.ts';
import { type Expression, partsOf } from './parse.ts';
import { type Argument, Context } from './signature.ts';
import {
  Dict,
  fromValue,
  type Item,
  Iteration,
  isArray,
  isNumeric,
  itemsOf,
  stringOf,
  toValue,
  truth,
  typeNameOf,
} from './values.ts';

/** The cost of one expression node, in budget units. */
const stepUnits = 10;

export function evaluateYaql(expression: Expression, data: Value): Value {
  refuseUnknown(expression);
  try {
    return withBudget(() =>
      toValue(evaluate(expression, new Context(undefined, [['1', fromValue({ data })]]))),
    );
  } catch (error) {
    // The call stack is the bound on recursion, of `def` and of values alike.
    throw error instanceof RangeError
      ? problem('The expression is nested too deeply. Simplify it')
      : error;
  }
}

/** Refuses unknown functions, even in branches that are not evaluated. */
function refuseUnknown(expression: Expression): void {
  const calls = partsOf(expression).filter((one) => one.kind === 'call');
  const defined = calls.flatMap(({ name, given: [first] }) =>
    name === 'def' && first?.kind === 'value' ? [first.value] : [],
  );
  const odd = calls.find(({ name }) => !library.has(name) && !defined.includes(name));
  if (odd !== undefined)
    throw problem(`Unknown function "${odd.name}". See the YAQL section of docs/user/stacks.md`);
}

function evaluate(expression: Expression, context: Context): Item {
  spend(stepUnits);
  const of = (part: Expression) => evaluate(part, context);
  switch (expression.kind) {
    case 'value':
      return expression.value;
    case 'variable':
      return context.variable(expression.name.slice(1) || '1');
    case 'list':
      return expression.items.map(of);
    case 'map':
      return new Dict(expression.entries.map(([key, value]) => [of(key), of(value)]));
    case 'member': {
      const receiver = of(expression.of);
      return receiver === null && expression.safe ? null : member(receiver, expression.name);
    }
    case 'index':
      return indexed(of(expression.of), expression.at.map(of));
    case 'call':
      return called(expression, context);
    case 'unary':
      return unary(expression.operator, of(expression.one));
    case 'binary':
      return binary(expression, context);
    case 'pair':
      throw problem('"=>" is valid only in a map or in the arguments of a function');
  }
}

function unary(operator: string, item: Item): Item {
  if (operator === 'not') return !truth(item);
  if (isNumeric(item)) return operator === '-' ? -item : item;
  throw problem(`The operator "${operator}" does not apply to ${typeNameOf(item)}`);
}

function binary({ operator, one, other }: Expression & { kind: 'binary' }, context: Context): Item {
  const left = evaluate(one, context);
  if (operator === 'and' || operator === 'or')
    return truth(left) === (operator === 'and') ? evaluate(other, context) : left;
  if (operator !== '->') return operate(operator, left, evaluate(other, context));
  if (left instanceof Context) return evaluate(other, left);
  throw problem('"->" needs let(), with(), def() or unpack() on its left');
}

function called({ name, on, given, safe }: Expression & { kind: 'call' }, context: Context): Item {
  const all = [...(on === undefined ? [] : [on]), ...given].map((one) => argumentOf(one, context));
  if (safe && all[0]?.value() === null) return null;
  const own = on === undefined ? context.defined(name) : undefined;
  const overloads = own === undefined ? (library.get(name) ?? []) : [own];
  const result = call(overloads, { name, isMethod: on !== undefined, given: all }, context);
  spend(typeof result === 'string' ? result.length / 8 : (itemsOf(result)?.length ?? 0));
  return typeof result === 'bigint' ? bounded(result) : result;
}

function argumentOf(expression: Expression, context: Context): Argument {
  let known: Item | undefined;
  return {
    value: () => {
      if (known === undefined) known = evaluate(expression, context);
      return known;
    },
    with: (variables, within = context) => evaluate(expression, new Context(within, variables)),
    ...(expression.kind === 'value' && expression.isWord && { word: String(expression.value) }),
    ...(expression.kind === 'pair' && {
      pair: [argumentOf(expression.one, context), argumentOf(expression.other, context)],
    }),
  };
}

function member(of: Item, name: string): Item {
  spend(1);
  const items = itemsOf(of);
  if (items !== undefined) return new Iteration(items.map((one) => member(one, name)));
  if (of instanceof Dict) return indexed(of, [name]);
  throw problem(
    `Cannot read the key "${name}" of a value of type ${typeNameOf(of)}: it must be a dict`,
  );
}

function indexed(of: Item, [key, fallback, ...more]: readonly Item[]): Item {
  if (of instanceof Dict && key !== undefined && more.length === 0) {
    const result = [of.find(key), fallback].find((one) => one !== undefined);
    if (result !== undefined) return result;
    throw problem(
      `There is no "${stringOf(key)}" in the data of the expression. Check the key, or use get() with a default`,
    );
  }
  if (!isArray(of) || typeof key !== 'bigint' || fallback !== undefined)
    throw problem(
      of instanceof Iteration
        ? `A value of type ${of.typeName} has no index: call toList() first`
        : 'An index must have the form list[integer], dict[key] or dict[key, default]',
    );
  const element = of.at(Number(key));
  if (element === undefined)
    throw problem(`The index ${key} is out of range. Check the length with len() first`);
  return element;
}
