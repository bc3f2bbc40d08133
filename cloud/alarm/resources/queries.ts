/** Filters (`q.field=…` or JSON), sorting and paging for alarms and their history. */
import { type RawBuilder, sql } from 'kysely';
import Type, { type Static } from 'typebox';
import { parseIsoTime } from '#common';
import {
  closedObject,
  type ListingRules,
  parseFlag,
  parseListing,
  refuseUnknownArguments,
} from '#core/api';
import type { Request } from '../caller.ts';
import { invalid, notImplemented } from '../failures.ts';

type Condition = RawBuilder<boolean>;
type Kind = 'text' | 'flag' | 'time';

export type FilterFields = Readonly<Record<string, readonly [column: string, kind: Kind]>>;

export interface SimpleFilter {
  readonly field: string;
  readonly op: string;
  readonly value: string;
}

/** Repeated `q.field`, `q.op` and `q.value` parameters are matched by position. */
export function parseSimpleFilters({ query }: Pick<Request, 'query'>): readonly SimpleFilter[] {
  refuseUnknownArguments(query, [
    'q.field',
    'q.op',
    'q.value',
    'q.type',
    'sort',
    'limit',
    'marker',
  ]);
  const fields = query.getAll('q.field');
  const [ops, values] = [query.getAll('q.op'), query.getAll('q.value')];
  if (values.length !== fields.length || ops.length > fields.length)
    throw invalid('Each filter needs one q.field and one q.value');
  return fields.map((field, at) => ({ field, op: ops[at] ?? 'eq', value: values[at] ?? '' }));
}

const signs: Readonly<Record<string, string>> = {
  eq: '=',
  ne: '<>',
  lt: '<',
  le: '<=',
  gt: '>',
  ge: '>=',
  '=': '=',
  '!=': '<>',
  '<': '<',
  '<=': '<=',
  '=<': '<=',
  '>': '>',
  '>=': '>=',
  '=>': '>=',
};

export function filterCondition(
  fields: FilterFields,
  { field, op, value }: Omit<SimpleFilter, 'value'> & { readonly value: unknown },
): Condition {
  const [column, kind] = fieldOf(fields, field);
  const sign = Object.hasOwn(signs, op) ? signs[op] : undefined;
  if (sign === undefined) throw invalid(`Invalid input for field/attribute op. Value: '${op}'.`);
  return sql<boolean>`${sql.ref(column)} ${sql.raw(sign)} ${typed(kind, field, value)}`;
}

function fieldOf(fields: FilterFields, name: string) {
  const field = Object.hasOwn(fields, name) ? fields[name] : undefined;
  if (field !== undefined) return field;
  throw invalid(
    `Invalid input for field/attribute field. Value: '${name.slice(0, 64)}'. only fields ${Object.keys(fields).join(', ')} are allowed`,
  );
}

const unconvertible = (name: string, text: string) =>
  invalid(`Unable to convert the value ${text.slice(0, 64)} of ${name} to the expected data type`);

export function flagIn(name: string, text: string): boolean {
  const flag = parseFlag(text);
  if (flag === undefined) throw unconvertible(name, text);
  return flag;
}

function typed(kind: Kind, name: string, value: unknown): string | number {
  if (typeof value === 'object') throw unconvertible(name, JSON.stringify(value));
  const text = String(value);
  if (kind === 'text') return text;
  if (kind === 'flag') return Number(flagIn(name, text));
  const us = parseIsoTime(text);
  if (us === undefined) throw unconvertible(name, text);
  return us;
}

export const complexQuery = closedObject({
  filter: Type.Optional(Type.Union([Type.String({ maxLength: 65_536 }), Type.Null()])),
  orderby: Type.Optional(Type.Union([Type.String({ maxLength: 4_096 }), Type.Null()])),
  limit: Type.Optional(Type.Union([Type.Integer({ minimum: 1 }), Type.Null()])),
});
export type ComplexQuery = Static<typeof complexQuery>;

const partsMax = 500;
const depthMax = 32;

export function parseComplexFilter(fields: FilterFields, text: string): Condition {
  let parts = 0;
  const one = (expression: unknown, depth: number): Condition => {
    const [operator, operand] = only(expression, 'Filter');
    if (++parts > partsMax || depth > depthMax)
      throw invalid(
        'Filter expression not valid: too long. Use fewer or less deeply nested conditions',
      );
    const op = operator.toLowerCase();
    if (op === 'not') return sql<boolean>`not (${one(operand, depth + 1)})`;
    if (op === 'and' || op === 'or') {
      if (!Array.isArray(operand) || operand.length === 0)
        throw invalid(`Filter expression not valid: ${op} takes a list`);
      const joined = sql.join(
        operand.map((part) => one(part, depth + 1)),
        sql.raw(` ${op} `),
      );
      return sql<boolean>`(${joined})`;
    }
    const [name, value] = only(operand, 'Filter');
    const field = (Object.hasOwn(formerNames, name) ? formerNames[name] : undefined) ?? name;
    if (op === 'in') {
      if (!Array.isArray(value) || value.length === 0 || value.length > partsMax)
        throw invalid('Filter expression not valid: in takes a list');
      const [column, kind] = fieldOf(fields, field);
      return sql<boolean>`${sql.ref(column)} in (${sql.join(value.map((item) => typed(kind, field, item)))})`;
    }
    if (op === '=~')
      throw notImplemented(
        'Filters with regular expressions are not implemented. Use a comparison or "in".',
      );
    return filterCondition(fields, { field, op, value });
  };
  return one(parsed(text, 'Filter'), 1);
}

const formerNames: Readonly<Record<string, string>> = { user: 'user_id', project: 'project_id' };

function parsed(text: string, what: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError)
      throw invalid(`${what} expression not valid: ${error.message.slice(0, 200)}`);
    throw error;
  }
}

function only(expression: unknown, what: string): [string, unknown] {
  const entries =
    typeof expression === 'object' && expression !== null ? Object.entries(expression) : [];
  const [entry] = entries;
  if (entry === undefined || entries.length !== 1 || Array.isArray(expression))
    throw invalid(`${what} expression not valid: ${JSON.stringify(expression).slice(0, 100)}`);
  return entry;
}

interface Paged {
  readonly table: string;
  readonly fields: FilterFields;
  readonly limitMax: number;
}

/** Reads `sort=name:asc&sort=…`, `limit` and `marker`. The default is newest first. */
export function parseAlarmPage(query: URLSearchParams, { table, fields, limitMax }: Paged) {
  const sorts = query.getAll('sort').filter((one) => one !== '');
  const rules: ListingRules = {
    table,
    limitMax,
    filters: {},
    defaultSort: 'timestamp',
    defaultDescending: true,
    sortKeys: Object.keys(fields),
    columns: Object.fromEntries(Object.entries(fields).map(([name, [column]]) => [name, column])),
  };
  const ascending = sorts.map((one) => (one.includes(':') ? one : `${one}:asc`));
  const pageQuery = new URLSearchParams(sorts.length === 0 ? {} : { sort: ascending.join(',') });
  for (const name of ['limit', 'marker']) {
    const value = query.get(name);
    if (value !== null && value !== '') pageQuery.set(name, value);
  }
  return parseListing(pageQuery, rules, invalid);
}

export function orderOf({ orderby, limit }: ComplexQuery): URLSearchParams {
  const query = new URLSearchParams(typeof limit === 'number' ? { limit: String(limit) } : {});
  const order = typeof orderby === 'string' ? parsed(orderby, 'Order-by') : [];
  if (!Array.isArray(order)) throw invalid('Order-by expression not valid: expected a list');
  for (const one of order) {
    const [name, direction] = only(one, 'Order-by');
    query.append('sort', `${name}:${String(direction).toLowerCase()}`);
  }
  return query;
}
