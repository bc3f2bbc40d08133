/** Parses a listing's query string into filters, a sort order and a limit. */
import { type RawBuilder, sql } from 'kysely';
import { conditionOf, type FilterKind } from './filters.ts';
import type { Sort } from './paging.ts';
import { wholeNumber } from './query-arguments.ts';

export interface ListingRules {
  readonly table: string;
  /**
   * The kind of each filter, by query parameter. `text` also accepts `name__contains=x` and the
   * like. A column with another name follows a colon: `text:project_id`.
   */
  readonly filters: Readonly<Record<string, FilterKind | `${FilterKind}:${string}`>>;
  /** Filters also take `in:`, `eq:`, `neq:`, `gt:`, `gte:`, `lt:`, `lte:` before their value. */
  readonly operators?: boolean;
  readonly sortKeys: readonly string[];
  readonly columns?: Readonly<Record<string, string>>;
  readonly defaultSort: string;
  readonly defaultDescending?: boolean;
  readonly limitMax: number;
}

const sortsMax = 8;

/** Ignores unknown parameters, as upstream does. */
export function parseListing(
  query: URLSearchParams,
  rules: ListingRules,
  refuse: (detail: string) => Error,
) {
  const where: RawBuilder<boolean>[] = [];
  for (const [parameter, value] of query) {
    const [name = '', comparator = 'eq'] = parameter.split('__');
    const declared = Object.hasOwn(rules.filters, name) ? rules.filters[name] : undefined;
    if (declared === undefined) continue;
    const [kind = 'text', column = name] = declared.split(':') as [FilterKind, string | undefined];
    const reference = sql.ref(`${rules.table}.${column}`);
    const operators = rules.operators === true;
    const condition = conditionOf({ kind, name, reference, comparator, value, operators, refuse });
    if (condition !== undefined) where.push(condition);
  }
  const requested = wholeNumber(query.get('limit'), () => refuse('limit must be a whole number.'));
  const limit = Math.min(requested || rules.limitMax, rules.limitMax);
  return { query, where, order: sortsOf(query, rules, refuse), limit };
}

/** Accepts `sort=a:asc,b:desc` and the legacy `sort_key=a&sort_dir=asc&sort_key=b`. */
function sortsOf(
  query: URLSearchParams,
  rules: ListingRules,
  refuse: (detail: string) => Error,
): Sort[] {
  const usual = rules.defaultDescending === true ? 'desc' : 'asc';
  const together = query.get('sort');
  const directions = query.getAll('sort_dir');
  const pairs =
    together === null
      ? query.getAll('sort_key').map((key, at) => [key, directions[at] ?? directions.at(-1)])
      : together.split(',').map((part) => part.split(':'));
  const requested = pairs.length === 0 ? [[rules.defaultSort, directions[0]]] : pairs;
  if (requested.length > sortsMax) throw refuse(`Too many sort keys. Use at most ${sortsMax}.`);
  const sorts = requested.map(([key = '', direction = usual]): Sort => {
    if (!rules.sortKeys.includes(key))
      throw refuse(`Cannot sort by ${key.slice(0, 64)}. Use one of: ${rules.sortKeys.join(', ')}.`);
    if (direction !== 'asc' && direction !== 'desc')
      throw refuse('The sort direction must be asc or desc.');
    return [rules.columns?.[key] ?? key, direction];
  });
  return [...sorts, ['id', sorts.at(-1)?.[1] ?? usual]];
}

/**
 * Applies `fields=id,name` or `fields=id&fields=name`; without that parameter, returns all fields.
 */
export function pickFields<V extends object>(view: V, query: URLSearchParams): Partial<V> {
  const names = query.getAll('fields').flatMap((value) => value.split(','));
  if (names.length === 0) return view;
  return Object.fromEntries(
    Object.entries(view).filter(([name]) => names.includes(name)),
  ) as Partial<V>;
}
