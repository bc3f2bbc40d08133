/** Glance's paging: limits, sort parameters, and the links beside a listing. */
import type { Direction, Sort, SortColumn } from '#core/api';
import type { ImageCore } from './core.ts';
import { invalid } from './failures.ts';

const sortKeysMax = 10;

export function limitOf(core: ImageCore, query: URLSearchParams): number {
  const text = query.get('limit') ?? String(core.settings.limitDefault);
  if (!/^[-+]?\d{1,15}$/.test(text.trim())) throw invalid('limit param must be an integer');
  if (Number(text) < 0) throw invalid('limit param must be positive');
  return Math.min(Number(text), core.settings.limitMax);
}

export function directionOf(text: string): Direction {
  if (text === 'asc' || text === 'desc') return text;
  throw invalid(`Invalid sort direction: ${text.slice(0, 64)}`);
}

export const unknownMarker = (marker: string): Error =>
  invalid(`Marker ${marker.slice(0, 64)} could not be found.`);

/** `sort=name:asc,size`, or repeated `sort_key` and `sort_dir`. */
export function orderOf(query: URLSearchParams, columns: Record<string, SortColumn>): Sort[] {
  const [keys, directions] = [query.getAll('sort_key'), query.getAll('sort_dir')];
  if (query.has('sort') && keys.length + directions.length > 0)
    throw invalid('Old and new sorting syntax cannot be combined');
  if (directions.length > 1 && directions.length !== keys.length)
    throw invalid('Number of sort dirs does not match the number of sort keys');
  if (keys.length === 0) keys.push('created_at');
  const parts = query.get('sort')?.split(',');
  const pairs =
    parts?.map((part) => part.split(':')) ??
    keys.map((key, at) => [key, directions[at] ?? directions[0]]);
  const requested = pairs.map(([name = '', direction]): Sort => {
    const key = name.trim();
    const column = Object.hasOwn(columns, key) ? columns[key] : undefined;
    if (column !== undefined) return [column, directionOf(direction?.trim() || 'desc')];
    throw invalid(
      `Invalid sort key: ${key.slice(0, 64)}. It must be one of the following: ${Object.keys(columns).join(', ')}.`,
    );
  });
  if (requested.length > sortKeysMax)
    throw invalid('The image listing has too many sort keys. Remove some of them.');
  const ties = (requested.length === 1 && requested[0]?.[1]) || 'desc';
  return [...requested, ['created_at_us', ties], ['id', ties]];
}

/** `first`, `schema` and `next` of the listing at `/v2/COLLECTION`. */
export function pageLinks(collection: string, query: URLSearchParams, next: string | undefined) {
  const first = new URLSearchParams(query);
  first.delete('marker');
  return {
    first: `/v2/${collection}${first.size === 0 ? '' : `?${first}`}`,
    schema: `/v2/schemas/${collection}`,
    ...(next === undefined ? {} : { next: `/v2/${collection}${next}` }),
  };
}
