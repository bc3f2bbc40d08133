/** Translates a listing filter to SQL, with upstream's case sensitivity on every engine. */
import { type RawBuilder, sql } from 'kysely';

export type FilterKind = 'text' | 'flag' | 'number';

export interface FilterValue {
  readonly kind: FilterKind;
  readonly name: string;
  readonly reference: RawBuilder<unknown>;
  /** The suffix after `__`, such as `contains` or `istartswith`. */
  readonly comparator: string;
  readonly value: string;
  readonly operators: boolean;
  refuse(detail: string): Error;
}

const inMax = 200;
const comparisons: Readonly<Record<string, string>> = {
  eq: '=',
  neq: '<>',
  gt: '>',
  gte: '>=',
  lt: '<',
  lte: '<=',
};

export function conditionOf(filter: FilterValue): RawBuilder<boolean> | undefined {
  const operator = filter.operators ? /^(in|eq|neq|gte?|lte?):(.*)$/s.exec(filter.value) : null;
  if (operator !== null) return operated(filter, operator[1] ?? '', operator[2] ?? '');
  if (filter.kind !== 'text') return equal(filter, filter.value);
  return compared(filter);
}

function operated(filter: FilterValue, operator: string, operand: string): RawBuilder<boolean> {
  const { reference } = filter;
  if (operator === 'in') {
    const values = listOf(operand).map((value) => typed(filter, value));
    if (values.length > inMax)
      throw filter.refuse(
        `The filter ${filter.name} takes at most ${inMax} values. Split the request.`,
      );
    return sql<boolean>`${reference} in (${sql.join(values)})`;
  }
  const comparison = sql.raw(comparisons[operator] ?? '=');
  const condition = sql<boolean>`${reference} ${comparison} ${typed(filter, operand)}`;
  // NULL differs from every value.
  return operator === 'neq' ? sql<boolean>`(${condition} or ${reference} is null)` : condition;
}

/** Splits at commas. A value may be double-quoted, with a backslash to escape a quote. */
function listOf(text: string): string[] {
  const parts = text.match(/"(?:[^"\\]|\\.)*"|[^,]+/g) ?? [''];
  return parts.map((part) =>
    part.startsWith('"') && part.endsWith('"') && part.length > 1
      ? part.slice(1, -1).replace(/\\(.)/g, '$1')
      : part,
  );
}

function typed(filter: FilterValue, value: string): string | number {
  if (filter.kind === 'flag') return /^(0|false|no|off|f|n)$/i.test(value) ? 0 : 1;
  if (filter.kind === 'text') return value;
  const number = Number(value);
  if (value.trim() === '' || !Number.isSafeInteger(number))
    throw filter.refuse(`The filter ${filter.name} must be an integer.`);
  return number;
}

function equal(filter: FilterValue, value: string): RawBuilder<boolean> {
  return sql<boolean>`${filter.reference} = ${typed(filter, value)}`;
}

function compared({ reference, comparator, value }: FilterValue): RawBuilder<boolean> | undefined {
  const insensitive = /^i(contains|startswith|endswith)$/.test(comparator);
  const column = insensitive ? sql`lower(${reference})` : reference;
  const needle = insensitive ? value.toLowerCase() : value;
  // `like` is unsuitable: it has wildcards, and only SQLite ignores case.
  switch (insensitive ? comparator.slice(1) : comparator) {
    case 'eq':
      return value === ''
        ? sql<boolean>`${reference} is null`
        : sql<boolean>`${reference} = ${value}`;
    case 'contains':
      return sql<boolean>`replace(${column}, ${needle}, '') <> ${column}`;
    case 'startswith':
      return sql<boolean>`substr(${column}, 1, ${needle.length}) = ${needle}`;
    case 'endswith':
      return sql<boolean>`(length(${column}) >= ${needle.length} and substr(${column}, length(${column}) - ${needle.length} + 1) = ${needle})`;
    default:
      return undefined;
  }
}
