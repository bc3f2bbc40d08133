/** Arithmetic functions and conversions to numbers. */
import { problem } from '../../problem.ts';
import { spend } from '../budget.ts';
import { checkBits } from '../operators.ts';
import {
  any,
  count,
  func,
  int,
  nullable,
  numeric,
  type Overload,
  optional,
  whole,
} from '../signature.ts';
import { compare, type Item, stringOf } from '../values.ts';

const integerText = /^[-+]?\d+(?:_\d+)*$/;
const floatText = /^[-+]?(?:\d+(?:_\d+)*(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?$/i;

function digitsOf(text: string, form: RegExp, name: string): string {
  if (text.length <= 400 && form.test(text.trim())) return text.trim().replaceAll('_', '');
  throw problem(`invalid literal for ${name}(): '${text.slice(0, 100)}'`);
}

function toFloat(item: Item): number {
  if (typeof item === 'string') return Number(digitsOf(item, floatText, 'float'));
  if (item === null || typeof item !== 'object') return Number(item);
  throw problem(`${stringOf(item).slice(0, 100)} is not a number`);
}

function toInteger(item: Item): bigint {
  if (typeof item === 'bigint') return item;
  if (typeof item === 'string') return BigInt(digitsOf(item, integerText, 'int'));
  const number = toFloat(item);
  if (Number.isFinite(number)) return BigInt(Math.trunc(number));
  throw problem(`${number} cannot be converted to an integer`);
}

/** Rounds to a multiple of 10 ** `places`, with ties to even. */
function roundInteger(integer: bigint, places: number): bigint {
  if (integer < 0n) return -roundInteger(-integer, places);
  const unit = 10n ** BigInt(Math.min(Math.max(places, 0), 500));
  const [down, twice] = [integer / unit, 2n * (integer % unit)];
  return (twice > unit || (twice === unit && down % 2n === 1n) ? down + 1n : down) * unit;
}

/** Python rounds the exact value of a float: 2.675 is a little less, and becomes 2.67. */
export function roundFloat(number: number, digits: number): number {
  if (!(Math.abs(number) < 1e21)) return number;
  const exact = BigInt(number.toFixed(100).replace('.', ''));
  return Number(`${roundInteger(exact, 100 - digits)}e-100`);
}

function power(base: bigint | number, exponent: bigint | number, modulus: bigint | null): Item {
  if (typeof base !== 'bigint' || typeof exponent !== 'bigint' || exponent < 0n) {
    const result = Number(base) ** Number(exponent);
    if (modulus === null && Number.isFinite(result)) return result;
    throw problem('"pow" has no result for these arguments');
  }
  if (modulus === null) {
    checkBits(Math.log2(Math.abs(Number(base))) * Number(exponent));
    return base ** exponent;
  }
  if (modulus === 0n) throw problem('Division by zero');
  let product = 1n;
  for (const bit of exponent.toString(2)) {
    spend(10);
    product = (product * product * (bit === '1' ? base : 1n)) % modulus;
  }
  return (product + modulus) % modulus;
}

const both = { left: whole, right: whole };

export const numbers: readonly Overload[] = [
  func('int', { value: any }, (a) => toInteger(a.value)),
  func('float', { value: any }, (a) => toFloat(a.value)),
  func('abs', { op: numeric }, ({ op }) => (op < 0 ? -op : op)),
  func('sign', { num: numeric }, ({ num }) => BigInt(compare(num, 0))),
  func('max', { a: any, b: any }, ({ a, b }) => (compare(b, a) > 0 ? b : a)),
  func('min', { a: any, b: any }, ({ a, b }) => (compare(b, a) > 0 ? a : b)),
  func('pow', { a: numeric, b: numeric, c: optional(nullable(whole), null) }, ({ a, b, c }) =>
    power(a, b, c),
  ),
  func('round', { number: numeric, ndigits: optional(int, 0) }, ({ number, ndigits }) =>
    typeof number === 'bigint' ? roundInteger(number, -ndigits) : roundFloat(number, ndigits),
  ),
  func('hex', { num: whole }, ({ num }) => num.toString(16).replace(/^-?/, '$&0x')),
  func('bitwiseAnd', both, (a) => a.left & a.right),
  func('bitwiseOr', both, (a) => a.left | a.right),
  func('bitwiseXor', both, (a) => a.left ^ a.right),
  func('bitwiseNot', { arg: whole }, (a) => ~a.arg),
  func(
    'shiftBitsRight',
    { value: whole, bitsNumber: count },
    (a) => a.value >> BigInt(a.bitsNumber),
  ),
  func('shiftBitsLeft', { value: whole, bitsNumber: count }, (a) => {
    checkBits(a.bitsNumber);
    return a.value << BigInt(a.bitsNumber);
  }),
];
