/** YAQL's operators. The short-circuiting `and`, `or` and `->` are in `evaluate.ts`. */
import { includes } from '../functions/text.ts';
import { problem } from '../problem.ts';
import { spend, spendCharacters } from './budget.ts';
import { Regex } from './regex.ts';
import {
  areEqual,
  compare,
  Dict,
  type Item,
  ItemSet,
  Iteration,
  isArray,
  isNumeric,
  itemsOf,
  keyOf,
  typeNameOf,
} from './values.ts';

export function operate(operator: string, one: Item, other: Item): Item {
  const result = resultOf(operator, one, other);
  if (result !== undefined) return result;
  throw problem(
    `The operator "${operator}" does not apply to ${typeNameOf(one)} and ${typeNameOf(other)}`,
  );
}

function resultOf(operator: string, one: Item, other: Item): Item | undefined {
  if (operator === '=' || operator === '!=') return areEqual(one, other) === (operator === '=');
  if (/^[<>]=?$/.test(operator)) return isOrdered(operator, one, other);
  if (operator === 'in') return isIn(one, other);
  if (operator === '=~' || operator === '!~') {
    const regex = typeof other === 'string' ? new Regex(other) : other;
    if (typeof one !== 'string' || !(regex instanceof Regex)) return undefined;
    return regex.test(one) === (operator === '=~');
  }
  if (isNumeric(one) && isNumeric(other)) return arithmetic(operator, one, other);
  if (operator === '+') return sum(one, other);
  if (operator === '*') return repeated(one, other) ?? repeated(other, one);
  const areSets = one instanceof ItemSet && other instanceof ItemSet;
  return operator === '-' && areSets ? new ItemSet(without(one.items, other.items)) : undefined;
}

export function without(items: readonly Item[], others: readonly Item[]): Item[] {
  const removed = new Set(others.map(keyOf));
  return items.filter((item) => !removed.has(keyOf(item)));
}

function isOrdered(operator: string, left: Item, right: Item): boolean {
  const [one, other] = operator.startsWith('<') ? [left, right] : [right, left];
  const isStrict = operator.length === 1;
  if (!(one instanceof ItemSet && other instanceof ItemSet))
    return isStrict ? compare(one, other) < 0 : compare(one, other) <= 0;
  const isSubset = without(one.items, other.items).length === 0;
  return isSubset && (!isStrict || one.items.length < other.items.length);
}

function isIn(one: Item, other: Item): boolean | undefined {
  if (typeof one === 'string' && typeof other === 'string') {
    spendCharacters(other.length);
    return includes(other, one);
  }
  return itemsOf(other)?.map(keyOf).includes(keyOf(one));
}

function sum(one: Item, other: Item): Item | undefined {
  if (typeof one === 'string' && typeof other === 'string') {
    spendCharacters(one.length + other.length);
    return one + other;
  }
  if (one instanceof Dict && other instanceof Dict)
    return new Dict([...one.entries, ...other.entries]);
  const [left, right] = [itemsOf(one), itemsOf(other)];
  if (left === undefined || right === undefined) return undefined;
  spend(left.length + right.length);
  const both = [...left, ...right];
  if (one instanceof ItemSet && other instanceof ItemSet) return new ItemSet(both);
  return isArray(one) && isArray(other) ? both : new Iteration(both);
}

function repeated(what: Item, times: Item): Item | undefined {
  if (typeof times !== 'bigint') return undefined;
  const count = Math.max(0, Number(times));
  if (typeof what === 'string') {
    spendCharacters(Math.max(1, what.length) * count);
    return what.repeat(count);
  }
  if (!isArray(what)) return undefined;
  spend(Math.max(1, what.length) * count);
  return Array.from({ length: what.length * count }, (_, at) => what[at % what.length] ?? null);
}

const bitsMax = 1_024;
const integerMax = 1n << BigInt(bitsMax);

export function bounded(integer: bigint): bigint {
  if (integer < integerMax && integer > -integerMax) return integer;
  throw tooLarge();
}

/** Call it before an operation whose result could be too large to compute. */
export function checkBits(bits: number): void {
  if (bits > bitsMax) throw tooLarge();
}

const tooLarge = () => problem(`An integer has more than ${bitsMax} bits. Use smaller numbers`);

/** As in Python, integer division rounds down, and a remainder has the divisor's sign. */
function arithmetic(operator: string, one: bigint | number, other: bigint | number): Item {
  if ((operator === '/' || operator === 'mod') && Number(other) === 0)
    throw problem('Division by zero');
  if (typeof one === 'bigint' && typeof other === 'bigint') {
    if (operator === '+') return bounded(one + other);
    if (operator === '-') return bounded(one - other);
    if (operator === '*') return bounded(one * other);
    const remainder = ((one % other) + other) % other;
    return operator === 'mod' ? remainder : (one - remainder) / other;
  }
  const [left, right] = [Number(one), Number(other)];
  if (operator === '+') return left + right;
  if (operator === '-') return left - right;
  if (operator === '*') return left * right;
  if (operator === '/') return left / right;
  const remainder = left % right;
  return remainder !== 0 && remainder < 0 !== right < 0 ? remainder + right : remainder;
}
