/** Keyset pagination of resources and metrics, sorted by any field. */
import { sql } from 'kysely';
import type { Sort } from '#core/api';
import type { Request } from '../caller.ts';
import { invalid } from '../failures.ts';
import type { Field } from './fields.ts';

const keysMax = 8;

export interface PagingRules {
  readonly limitMax: number;
  readonly usual: readonly string[];
  readonly find: (name: string) => Field | undefined;
  /** The table's alias in the statement, and the columns that identify a row. */
  readonly alias: string;
  readonly unique: readonly string[];
}

export function pagingOf(request: Pick<Request, 'query'>, rules: PagingRules) {
  const requested = request.query.get('limit');
  if (requested !== null && !/^[1-9]\d{0,8}$/.test(requested))
    throw invalid('Argument value error: limit must be a whole number, at least 1');
  const limit = Math.min(requested === null ? rules.limitMax : Number(requested), rules.limitMax);
  const input = request.query.getAll('sort').filter((text) => text !== '');
  if (input.length > keysMax)
    throw invalid(`The request has more than ${keysMax} sort keys. Remove some`);
  const sort = input.length === 0 ? rules.usual : input;
  const unique = rules.unique.map((column): Sort => [column, 'asc']);
  const order = [...sort.flatMap((text) => keysOf(text, rules)), ...unique];
  const marker = request.query.get('marker')?.slice(0, 80);
  const unknownMarker = () => invalid(`Invalid pagination: \`Invalid marker: \`${marker}''`);
  return { query: request.query, limit, sort, order, unknownMarker };
}

/** `user_id`, `user_id:desc`, `user_id:desc-nullslast` */
function keysOf(text: string, rules: PagingRules): Sort[] {
  const match = /^(\w+)(?::(asc|desc)(?:-(nullsfirst|nullslast))?)?$/.exec(text);
  const [, name = text.slice(0, 64), direction, nulls] = match ?? [];
  const field = match === null ? undefined : rules.find(name);
  if (field === undefined)
    throw invalid(`Invalid pagination: \`Sort key supplied is invalid: ${name}'`);
  const value: Sort = [field.of(rules.alias), direction === 'desc' ? 'desc' : 'asc'];
  if (nulls === undefined) return [value];
  const isNull = sql`case when ${field.of(rules.alias)} is null then 1 else 0 end`;
  return [[isNull, nulls === 'nullsfirst' ? 'desc' : 'asc'], value];
}

export function nextLink(
  request: Pick<Request, 'baseUrl' | 'url' | 'query'>,
  { limit, sort }: ReturnType<typeof pagingOf>,
  marker: string,
): Readonly<Record<string, string>> {
  const query = new URLSearchParams(request.query);
  query.set('limit', String(limit));
  query.set('marker', marker);
  query.delete('sort');
  for (const key of sort) query.append('sort', key);
  query.sort();
  return { Link: `<${request.baseUrl}${request.url.split('?', 1)[0]}?${query}>; rel="next"` };
}
