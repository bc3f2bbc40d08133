/** YAQL for stacks of edition 1 (`edition.ts`). Its results must never change. */

import { includes } from '../../functions/text.ts';
import { withPlainNumbers } from '../../json.ts';
import { limitExceeded, requireThread, spend, spendOn } from '../../meter.ts';
import { problem } from '../../problem.ts';
import { at, isEqual, isList, isMap, textOf } from '../../value.ts';
import type { Value } from '../../value-types.ts';
import { type Expression, partsOf } from '../parse.ts';
import { listOf, order, truth, yaqlFunctions } from './functions.ts';

const stepsMax = 100_000;

export function evaluateEdition1(expression: Expression, data: Value): Value {
  for (const part of partsOf(expression)) {
    if (part.kind === 'call' && !Object.hasOwn(yaqlFunctions, part.name))
      throw problem(`Unknown function "${part.name}". See the YAQL section of docs/user/stacks.md`);
    const isNewer =
      (part.kind === 'binary' && /~|->/.test(part.operator)) ||
      (part.kind === 'unary' && part.operator === '+');
    if (isNewer) throw problem(`Bad expression Parse error: unexpected '${part.operator}'`);
  }
  requireThread();
  return new Evaluation().of(expression, { data: withPlainNumbers(data) });
}

class Evaluation {
  private steps = 0;

  of(expression: Expression, item: Value): Value {
    if (++this.steps > stepsMax)
      throw limitExceeded(`The expression takes too many steps (limit: ${stepsMax}). Simplify it.`);
    spend(2);
    const result = this.step(expression, item);
    // Only these can make a value larger than their arguments.
    return /^(?:list|map|call|binary)$/.test(expression.kind) ? spendOn(result) : result;
  }

  private step(expression: Expression, item: Value): Value {
    switch (expression.kind) {
      case 'value':
        return typeof expression.value === 'bigint' ? Number(expression.value) : expression.value;
      case 'pair':
        throw problem("Bad expression Parse error: unexpected '=>'");
      case 'variable':
        if (expression.name === '$') return item;
        throw problem(`Unknown variable "${expression.name}"`);
      case 'list':
        return expression.items.map((one) => this.of(one, item));
      case 'map':
        return Object.fromEntries(
          expression.entries.map(([key, value]) => [
            textOf(this.of(key, item)),
            this.of(value, item),
          ]),
        );
      case 'member': {
        const of = this.of(expression.of, item);
        return of === null && expression.safe ? null : member(of, expression.name);
      }
      case 'index':
        return this.index(expression, item);
      case 'call':
        return this.call(expression, item);
      case 'unary': {
        const one = this.of(expression.one, item);
        return expression.operator === 'not' ? !truth(one) : -numberOf(one);
      }
      case 'binary':
        return this.binary(expression, item);
    }
  }

  private index({ of, at: indexes }: Expression & { kind: 'index' }, item: Value): Value {
    const within = this.of(of, item);
    const [first] = indexes;
    if (first === undefined)
      throw problem('An index is empty. Put a key or a number in the brackets');
    if (isMap(within)) return at(within, textOf(this.of(first, item))) ?? null;
    if (!isList(within)) throw problem('Only lists and maps can be indexed');
    if (first.kind !== 'value' && !isNumeric(first))
      return within.filter((one) => truth(this.of(first, one)));
    const result = within.at(numberOf(this.of(first, item)));
    if (result === undefined) throw problem('The index is out of range');
    return result;
  }

  private call({ name, on, given, safe }: Expression & { kind: 'call' }, item: Value): Value {
    const run = yaqlFunctions[name];
    if (run === undefined) throw problem(`Unknown function "${name}"`);
    const all = on === undefined ? given : [on, ...given];
    const known = new Map<number, Value>();
    const value = (index: number): Value => {
      const one = all[index];
      if (one === undefined) throw problem(`No function "${name}" matches supplied arguments`);
      return known.getOrInsertComputed(index, () => this.of(one, item));
    };
    if (safe && value(0) === null) return null;
    const about = (index: number, of: Value): Value => {
      const one = all[index];
      if (one === undefined) throw problem(`No function "${name}" matches supplied arguments`);
      return this.of(one, of);
    };
    return run({ name, count: all.length, value, about });
  }

  private binary({ operator, one, other }: Expression & { kind: 'binary' }, item: Value): Value {
    const left = this.of(one, item);
    if (operator === 'and') return truth(left) ? this.of(other, item) : left;
    if (operator === 'or') return truth(left) ? left : this.of(other, item);
    const right = this.of(other, item);
    switch (operator) {
      case '=':
        return isEqual(left, right);
      case '!=':
        return !isEqual(left, right);
      case 'in':
        return typeof right === 'string'
          ? includes(right, textOf(left))
          : listOf(right, 'in').some((value) => isEqual(value, left));
      case '<':
        return order(left, right) < 0;
      case '>':
        return order(left, right) > 0;
      case '<=':
        return order(left, right) <= 0;
      case '>=':
        return order(left, right) >= 0;
      default:
        return arithmetic(operator, left, right);
    }
  }
}

/** `$[0]` and `$[-1]` are indexes. Any other expression is a filter on the items. */
const isNumeric = (one: Expression): boolean =>
  one.kind === 'unary'
    ? one.operator === '-'
    : one.kind === 'binary' && /^[-+*/]$/.test(one.operator);

function member(of: Value, name: string): Value {
  if (isList(of)) return of.map((one) => member(one, name));
  if (isMap(of)) {
    const result = at(of, name);
    if (result !== undefined) return result;
    throw problem(`There is no "${name}" in the data of the expression. Check the key`);
  }
  throw problem(`Cannot read the key "${name}": the value must be a map`);
}

function numberOf(value: Value): number {
  if (typeof value === 'number') return value;
  throw problem(`${textOf(value)} must be a number`);
}

function arithmetic(operator: string, one: Value, other: Value): Value {
  if (operator === '+') {
    if (typeof one === 'string' && typeof other === 'string') return one + other;
    if (isList(one) && isList(other)) return [...one, ...other];
    if (isMap(one) && isMap(other)) return { ...one, ...other };
  }
  const [left, right] = [numberOf(one), numberOf(other)];
  if (operator === '+') return left + right;
  if (operator === '-') return left - right;
  if (operator === '*') return left * right;
  if (right === 0) throw problem('Division by zero');
  const whole = Number.isInteger(left) && Number.isInteger(right);
  // As in Python, integer division rounds down, and a remainder has the divisor's sign.
  if (operator === '/') return whole ? Math.floor(left / right) : left / right;
  return left - right * Math.floor(left / right);
}
