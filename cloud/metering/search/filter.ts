/** Translates resource filters such as `{"and": [{"=": {"project_id": "…"}}]}` to SQL. */
import { type RawBuilder, sql } from 'kysely';
import { parseFlag } from '#core/api';
import { uuidOf } from '../caller.ts';
import { invalid, invalidInput } from '../failures.ts';
import { timeOf, timespanOf } from '../series/times.ts';
import type { Field, ResourceFields } from './fields.ts';

export type Condition = RawBuilder<boolean>;

export interface FilterContext {
  readonly fields: ResourceFields;
  readonly alias: string;
  readonly nowUs: number;
  readonly resourceId: (text: string) => string;
}

const names: Readonly<Record<string, string>> = {
  '=': '=',
  '==': '=',
  eq: '=',
  '!=': '<>',
  '≠': '<>',
  ne: '<>',
  '<': '<',
  lt: '<',
  '>': '>',
  gt: '>',
  '<=': '<=',
  '≤': '<=',
  le: '<=',
  '>=': '>=',
  '≥': '>=',
  ge: '>=',
  in: 'in',
  like: 'like',
  and: 'and',
  '∧': 'and',
  or: 'or',
  '∨': 'or',
  not: 'not',
};

const conditionsMax = 500;
/** Across all lists of a filter, since each item is a parameter of one statement. */
const listedMax = 10_000;

export function filterOf(tree: unknown, context: FilterContext): Condition {
  let count = 0;
  let listed = 0;
  const build = (node: unknown, ...below: string[]): Condition => {
    if (++count > conditionsMax)
      throw invalid(`The filter has more than ${conditionsMax} conditions. Split the search`);
    const [entry, ...others] = Object.entries(objectOf(node, ...below));
    if (entry === undefined) return sql<boolean>`1 = 1`;
    if (others.length > 0) throw invalidInput('length of value must be at most 1');
    const [input, operand] = entry;
    const operator = Object.hasOwn(names, input) ? names[input] : undefined;
    if (operator === undefined) throw invalidInput('extra keys not allowed', input);
    if (operator === 'in') listed += Object.values(objectOf(operand, input)).flat().length;
    if (listed > listedMax)
      throw invalid(
        `The lists of the filter have more than ${listedMax} values in total. Split the search`,
      );
    if (operator === 'not') return sql<boolean>`(not coalesce(${build(operand, input)}, false))`;
    if (operator !== 'and' && operator !== 'or')
      return comparison(input, operator, operand, context);
    if (!Array.isArray(operand)) throw invalidInput('expected a list', input);
    if (operand.length === 0) throw invalidInput('length of value must be at least 1', input);
    return sql<boolean>`(${sql.join(
      operand.map((one) => build(one)),
      sql.raw(` ${operator} `),
    )})`;
  };
  return build(tree);
}

function objectOf(node: unknown, ...at: string[]): object {
  if (typeof node === 'object' && node !== null && !Array.isArray(node)) return node;
  throw invalidInput('expected a dictionary', ...at);
}

function comparison(
  input: string,
  operator: string,
  operand: unknown,
  context: FilterContext,
): Condition {
  const [entry, ...others] = Object.entries(objectOf(operand, input));
  if (entry === undefined || others.length > 0)
    throw invalidInput('length of value must be at least 1', input);
  const [name, value] = entry;
  const { fields, alias } = context;
  const field = fields.find(name);
  if (field === undefined)
    throw invalid(`Resource type ${fields.typeName} has no ${name.slice(0, 64)} attribute`);
  const reference = field.of(alias);
  const stored = (one: unknown) => {
    if (typeof one === 'object') throw invalidInput('expected str', input, name);
    return storedValueOf(field, name, one, context);
  };
  if (operator === 'in') {
    if (!Array.isArray(value)) throw invalidInput('expected a list', input, name);
    if (value.length === 0) throw invalidInput('length of value must be at least 1', input, name);
    if (value.length > conditionsMax)
      throw invalid(`A list in the filter has more than ${conditionsMax} values. Split the search`);
    return sql<boolean>`${reference} in (${sql.join(value.map(stored))})`;
  }
  if (value === null) {
    if (operator === '=') return sql<boolean>`${reference} is null`;
    return operator === '<>' ? sql<boolean>`${reference} is not null` : sql<boolean>`1 = 0`;
  }
  if (typeof value === 'object') throw invalidInput('expected str', input, name);
  // `like` ignores case on SQLite, but not on PostgreSQL.
  if (operator === 'like')
    return sql<boolean>`lower(${reference}) like ${String(value).toLowerCase()} escape '\\'`;
  const compared = sql<boolean>`${reference} ${sql.raw(operator)} ${stored(value)}`;
  // NULL differs from every value.
  return operator === '<>' ? sql<boolean>`(${compared} or ${reference} is null)` : compared;
}

function storedValueOf(
  { kind }: Field,
  name: string,
  value: unknown,
  { nowUs, resourceId }: FilterContext,
): string | number {
  const stored = {
    text: () => String(value),
    id: () => resourceId(String(value)),
    uuid: () => uuidOf(String(value)),
    number: () =>
      String(value).trim() !== '' && Number.isFinite(Number(value)) ? Number(value) : undefined,
    flag: () => {
      const flag = parseFlag(String(value).replace(/^([01])\.0$/, '$1'));
      return flag === undefined ? undefined : Number(flag);
    },
    time: () => timeOf(value, nowUs),
    span: () => timespanOf(value),
  }[kind]();
  if (stored === undefined)
    throw invalid(`Invalid value: \`${String(value).slice(0, 64)}' for field \`${name}'`);
  return stored;
}
