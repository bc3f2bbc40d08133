/**
 * Keyset pagination for all APIs. A page continues after the sort values of the marker's row, so
 * concurrent changes neither repeat nor skip rows. Null sorts lowest on both engines.
 */
import { type RawBuilder, type SelectQueryBuilder, sql } from 'kysely';

export type SortColumn = string | RawBuilder<unknown>;
export type Direction = 'asc' | 'desc';
export type Sort = readonly [column: SortColumn, direction: Direction];

export interface Paging<DB, TB extends keyof DB, R, T = R> {
  /** The request's query string, for its `marker` and the next page's link. */
  readonly query: URLSearchParams;
  readonly where?: readonly RawBuilder<boolean>[] | undefined;
  /** A total order, whose last column is never null. */
  readonly order: readonly Sort[];
  readonly limit: number;
  readonly offset?: number | undefined;
  readonly marker?: string | null;
  /** The column that a marker refers to; `id` by default. */
  readonly markerColumn?: string;
  /** Where to look up the marker; by default the listed query without its filters. */
  readonly markerAmong?: SelectQueryBuilder<DB, TB, unknown>;
  /** The API's error, or the first page. By default an unknown marker gives an empty page. */
  readonly unknownMarker?: ((marker: string) => Error) | 'first-page';
  /** Filters a batch by what SQL cannot compute. Batches are read until the page is full. */
  readonly keep?: ((batch: readonly R[]) => readonly T[] | Promise<readonly T[]>) | undefined;
  /** A full page links to the next page even if that page is empty, as in Cinder and Heat. */
  readonly linksFullPage?: boolean;
  readonly counted?: boolean;
}

export interface Page<R> {
  readonly rows: readonly R[];
  readonly next: string | undefined;
  /** With `counted`: the number of matches after the marker. */
  readonly count?: number | undefined;
}

const batchRowsMin = 100;
const batchRowsMax = 2_000;

export async function readPage<DB, TB extends keyof DB, R extends object, T extends object = R>(
  listed: SelectQueryBuilder<DB, TB, R>,
  paging: Paging<DB, TB, R, T>,
): Promise<Page<T>> {
  const { query, limit, offset = 0, keep, counted, unknownMarker } = paging;
  const { marker = query.get('marker'), markerColumn = 'id' } = paging;
  const keys = sortKeys(paging.order);
  const positions = keys.map(({ value, alias }) => value.as(alias));
  let position: unknown[] | undefined;
  if (marker !== null) {
    const row = await (paging.markerAmong ?? listed)
      .clearSelect()
      .select(positions)
      .where(sql<boolean>`${sql.ref(markerColumn)} = ${marker}`)
      .executeTakeFirst();
    if (row !== undefined) position = takePosition(row, keys);
    else if (unknownMarker === undefined) return { rows: [], next: undefined };
    else if (unknownMarker !== 'first-page') throw unknownMarker(marker);
  }
  const matching = (paging.where ?? []).reduce((rows, one) => rows.where(one), listed);
  const remaining = () => (position ? matching.where(after(keys, position)) : matching);
  const ordered = () => remaining().orderBy(sql.join(keys.map(({ order }) => order)));

  let results: T[] = [];
  let count = 0;
  if (keep === undefined) {
    const page = ordered().limit(limit + 1);
    // Without `keep`, T is R.
    results = (await page.offset(offset).execute()) as object[] as T[];
    if (counted) count = await countOf(remaining());
  } else {
    let size = Math.min(Math.max(offset + limit + 1, batchRowsMin), batchRowsMax);
    while (counted || results.length <= limit) {
      const batch = (await ordered().select(positions).limit(size).execute()) as R[];
      for (const row of batch) position = takePosition(row, keys);
      for (const row of await keep(batch))
        if (count++ >= offset && results.length <= limit) results.push(row);
      if (batch.length < size) break;
      size = Math.min(4 * size, batchRowsMax);
    }
  }
  const last = results.length > limit || paging.linksFullPage ? results[limit - 1] : undefined;
  const next = last && nextQuery(query, String(Reflect.get(last, markerColumn)));
  return { rows: results.slice(0, limit), next, count: counted ? count : undefined };
}

async function countOf<DB, TB extends keyof DB>(rows: SelectQueryBuilder<DB, TB, unknown>) {
  const [row] = await rows.clearSelect().select(sql`count(*)`.as('count')).execute();
  return Number(Reflect.get(row ?? {}, 'count'));
}

type SortKeys = ReturnType<typeof sortKeys>;

function sortKeys(sorts: readonly Sort[]) {
  const distinct = sorts.filter(
    ([column], at) => sorts.findIndex(([one]) => one === column) === at,
  );
  return distinct.map(([column, direction], at) => {
    const value = typeof column === 'string' ? sql.ref(column) : sql`(${column})`;
    const descending = direction === 'desc';
    // Without a NULLS clause PostgreSQL can read an index in order.
    const nullable = column !== sorts.at(-1)?.[0];
    const nulls = nullable ? (descending ? sql`nulls last` : sql`nulls first`) : sql``;
    const order = sql`${value} ${descending ? sql`desc` : sql`asc`} ${nulls}`;
    return { value, descending, nullable, order, alias: `page_key_${at}` };
  });
}

/** Removes the extra sort values from a selected row, and returns them. */
function takePosition(row: object, keys: SortKeys): unknown[] {
  const position = keys.map(({ alias }): unknown => Reflect.get(row, alias));
  for (const { alias } of keys) Reflect.deleteProperty(row, alias);
  return position;
}

/**
 * Selects the rows that are after the position in the first key, or equal in that key and after the
 * position in the other keys.
 */
function after(keys: SortKeys, position: readonly unknown[]): RawBuilder<boolean> {
  return keys.reduceRight((rest, { value, descending, nullable }, index) => {
    const at = position[index];
    if (at === null)
      return descending
        ? sql<boolean>`(${value} is null and ${rest})`
        : sql<boolean>`(${value} is not null or ${rest})`;
    const beyond = descending ? sql`${value} < ${at}` : sql`${value} > ${at}`;
    const nulls = descending && nullable ? sql`or ${value} is null` : sql``;
    return sql<boolean>`(${beyond} ${nulls} or (${value} = ${at} and ${rest}))`;
  }, sql<boolean>`1 = 0`);
}

export function nextQuery(query: URLSearchParams, marker: string): string {
  const following = new URLSearchParams(query);
  following.delete('offset');
  following.set('marker', marker);
  return `?${following}`;
}

export function nextLinks(
  request: { readonly baseUrl: string; readonly url: string },
  next: string | undefined,
): readonly { readonly rel: 'next'; readonly href: string }[] {
  if (next === undefined) return [];
  return [{ rel: 'next', href: `${request.baseUrl}${request.url.split('?', 1)[0]}${next}` }];
}
