/** Policy condition operators. Each compares a request value with a policy value. */

import { BlockList, isIP } from 'node:net';
import { parseIsoTime } from '../request/iso-time.ts';
import { MatchBudget, matchesGlob } from './glob.ts';

type Compare = (actual: string, expected: string, effort: MatchBudget) => boolean;

function numbers(compare: (a: number, b: number) => boolean): Compare {
  return (actual, expected) => {
    const [a, b] = [Number(actual), Number(expected)];
    return actual !== '' && !Number.isNaN(a) && !Number.isNaN(b) && compare(a, b);
  };
}

/** Stored policies may have dates in other forms than ISO 8601. */
function timeOf(text: string): number {
  return /^\d+$/.test(text) ? Number(text) * 1000 : (parseIsoTime(text) ?? Date.parse(text));
}

function times(compare: (a: number, b: number) => boolean): Compare {
  return (actual, expected) => {
    const [a, b] = [timeOf(actual), timeOf(expected)];
    return !Number.isNaN(a) && !Number.isNaN(b) && compare(a, b);
  };
}

function inNetwork(actual: string, expected: string): boolean {
  const address = actual.replace(/^::ffff:(?=\d+\.)/, '');
  const [network = '', bits] = expected.split('/');
  const family = isIP(network);
  if (family === 0 || isIP(address) !== family) return false;
  const length = bits === undefined ? (family === 4 ? 32 : 128) : Number(bits);
  if (!Number.isInteger(length) || length < 0 || length > (family === 4 ? 32 : 128)) return false;
  const kind = family === 4 ? 'ipv4' : 'ipv6';
  const list = new BlockList();
  list.addSubnet(network, length, kind);
  return list.check(address, kind);
}

const equals: Compare = (a, b) => a === b;
const sameLetters: Compare = (a, b) => a.toLowerCase() === b.toLowerCase();
const like: Compare = (a, b, effort) => matchesGlob(b, a, effort);

interface Operator {
  readonly compare: Compare;
  readonly negated: boolean;
}

const positive: Readonly<Record<string, Compare>> = {
  StringEquals: equals,
  StringEqualsIgnoreCase: sameLetters,
  StringLike: like,
  NumericEquals: numbers((a, b) => a === b),
  NumericLessThan: numbers((a, b) => a < b),
  NumericLessThanEquals: numbers((a, b) => a <= b),
  NumericGreaterThan: numbers((a, b) => a > b),
  NumericGreaterThanEquals: numbers((a, b) => a >= b),
  DateEquals: times((a, b) => a === b),
  DateLessThan: times((a, b) => a < b),
  DateLessThanEquals: times((a, b) => a <= b),
  DateGreaterThan: times((a, b) => a > b),
  DateGreaterThanEquals: times((a, b) => a >= b),
  Bool: sameLetters,
  BinaryEquals: equals,
  IpAddress: inNetwork,
  ArnEquals: like,
  ArnLike: like,
};

const negative: Readonly<Record<string, Compare>> = {
  StringNotEquals: equals,
  StringNotEqualsIgnoreCase: sameLetters,
  StringNotLike: like,
  NumericNotEquals: numbers((a, b) => a === b),
  DateNotEquals: times((a, b) => a === b),
  NotIpAddress: inNetwork,
  ArnNotEquals: like,
  ArnNotLike: like,
};

const form = /^(?:(ForAllValues|ForAnyValue):)?([A-Za-z]+?)(IfExists)?$/;

export function isKnownOperator(text: string): boolean {
  const name = form.exec(text)?.[2] ?? '';
  return name === 'Null' || operatorOf(name) !== undefined;
}

function operatorOf(name: string): Operator | undefined {
  if (Object.hasOwn(positive, name)) {
    const compare = positive[name];
    return compare === undefined ? undefined : { compare, negated: false };
  }
  const compare = Object.hasOwn(negative, name) ? negative[name] : undefined;
  return compare === undefined ? undefined : { compare, negated: true };
}

export function takesPatterns(operator: string): boolean {
  return operatorOf(form.exec(operator)?.[2] ?? '')?.compare === like;
}

function isNetwork(text: string): boolean {
  const [, address = '', bits = '0'] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const family = isIP(address);
  return family !== 0 && Number(bits) <= (family === 4 ? 32 : 128);
}

const valueTypes: readonly (readonly [RegExp, string, (value: string) => boolean])[] = [
  [/IpAddress$/, 'an IP address or a CIDR block', isNetwork],
  [/^Numeric/, 'a number', (value) => /^[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i.test(value)],
  [
    /^Date/,
    'an ISO 8601 date such as 2030-12-24T00:00:00Z, or seconds since 1970',
    // Fewer digits are a year or a date without hyphens; more are milliseconds.
    (value) => /^(0|\d{9,11})$/.test(value) || parseIsoTime(value) !== undefined,
  ],
  [/^(Bool|Null)$/, 'true or false', (value) => /^(true|false)$/i.test(value)],
  [/^Binary/, 'base64', (value) => /^[A-Za-z0-9+/]*={0,2}$/.test(value)],
  [/^Arn/, 'an ARN', (value) => /^(arn:|\*)/.test(value)],
];

export function expectedValue(operator: string, value: string): string | undefined {
  const name = form.exec(operator)?.[2] ?? '';
  const [, expected, accepts] = valueTypes.find(([names]) => names.test(name)) ?? [];
  return accepts?.(value) === false ? expected : undefined;
}

/** The cost of a comparison without matching. One step reads about four characters. */
const stepsOf = (value: string): number => 4 + (value.length >> 2);

/** `actual` is undefined if the request has no value for the key. */
export function conditionHolds(
  operator: string,
  actual: readonly string[] | undefined,
  expected: readonly string[],
  effort = new MatchBudget(),
): boolean {
  const [, set, name = '', ifExists] = form.exec(operator) ?? [];
  if (name === 'Null')
    return expected.some((value) => (value.toLowerCase() === 'true') === (actual === undefined));
  const known = operatorOf(name);
  if (known === undefined) return false;
  if (actual === undefined) {
    if (ifExists !== undefined || set === 'ForAllValues') return true;
    return known.negated && set === undefined;
  }
  const fits = (value: string): boolean =>
    known.negated !==
    expected.some((each) => effort.spend(stepsOf(value)) && known.compare(value, each, effort));
  return set === 'ForAllValues' ? actual.every(fits) : actual.some(fits);
}
