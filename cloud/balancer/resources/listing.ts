/** Octavia's query syntax. Filtering and sorting work on views, to cover derived statuses. */
import { type ApiReply, invalid, nextLinks, nextQuery, pickFields, type View } from '#core/api';
import type { Request } from '../core.ts';
import { isInput } from '../model/fields.ts';

const limitMax = 1_000;
const controls = ['fields', 'limit', 'marker', 'page_reverse', 'sort', 'sort_key', 'sort_dir'];

const tagFilters = new Map<string, (hits: readonly boolean[]) => boolean>([
  ['tags', (hits) => !hits.includes(false)],
  ['tags-any', (hits) => hits.includes(true)],
  ['not-tags', (hits) => hits.includes(false)],
  ['not-tags-any', (hits) => !hits.includes(true)],
]);

const aliases = new Map([
  ['loadbalancer_id', 'loadbalancers'],
  ['load_balancer_id', 'loadbalancers'],
  ['listener_id', 'listeners'],
  ['enabled', 'admin_state_up'],
  ['ip_address', 'address'],
]);

export function limitOf(query: URLSearchParams): number {
  const input = query.get('limit') ?? '0';
  if (!/^\d+$/.test(input))
    throw invalid('Supplied pagination limit is not valid. Use a whole number.');
  return Math.min(Number(input) || limitMax, limitMax);
}

export const unknownMarker = (marker: string): Error =>
  invalid(`Supplied pagination marker '${marker.slice(0, 64)}' is not valid.`);

export const isReordered = (query: URLSearchParams): boolean =>
  ['sort', 'sort_key', 'page_reverse'].some((name) => query.has(name));

function attributeOf(view: View, name: string): unknown {
  const key = Object.hasOwn(view, name) ? name : (aliases.get(name) ?? name);
  if (!Object.hasOwn(view, key))
    throw invalid(
      `Cannot filter or sort by ${name.slice(0, 64)}. Use an attribute of the resource.`,
    );
  return view[key];
}

function equals(value: unknown, expected: string): boolean {
  if (Array.isArray(value))
    return value.some((one) => equals(isInput(one) ? one.id : one, expected));
  return String(value) === (typeof value === 'boolean' ? expected.toLowerCase() : expected);
}

export const matches = (view: View, query: URLSearchParams): boolean =>
  [...new Set(query.keys())].every((name) => {
    if (controls.includes(name)) return true;
    const expected = query.getAll(name);
    const byTags = tagFilters.get(name);
    if (byTags === undefined) return expected.some((one) => equals(attributeOf(view, name), one));
    return byTags(expected.flatMap((one) => one.split(',')).map((tag) => equals(view.tags, tag)));
  });

function sorted(views: readonly View[], query: URLSearchParams): View[] {
  const words = (name: string): string[] => query.getAll(name).flatMap((one) => one.split(','));
  const keys = [
    ...words('sort').map((one) => one.split(':')),
    ...words('sort_key').map((key, at) => [key, words('sort_dir')[at]]),
  ];
  if (keys.length > 8) throw invalid('Too many sort keys. Use at most 8.');
  return keys.reduceRight(
    (ordered, [key = '', direction = 'asc']) => {
      if (direction !== 'asc' && direction !== 'desc')
        throw invalid('The sort direction must be asc or desc.');
      const values = new Map(ordered.map((view) => [view, attributeOf(view, key)]));
      return ordered.sort((one, other) => {
        const [first, second] = [values.get(one) ?? '', values.get(other) ?? ''];
        return (Number(first > second) - Number(first < second)) * (direction === 'asc' ? 1 : -1);
      });
    },
    [...views],
  );
}

export function pageReply(
  request: Request,
  name: string,
  page: { rows: readonly View[]; next: string | undefined },
): ApiReply {
  const rows = page.rows.map((view) => pickFields(view, request.query));
  return { body: { [name]: rows, [`${name}_links`]: nextLinks(request, page.next) } };
}

export function listReply(request: Request, name: string, views: readonly View[]): ApiReply {
  const { query } = request;
  const isReversed = query.get('page_reverse')?.toLowerCase() === 'true';
  const ordered = isReversed ? sorted(views, query).reverse() : sorted(views, query);
  const markerOf = (view: View | undefined): string =>
    String(view?.id ?? view?.project_id ?? view?.name);
  const marker = query.get('marker');
  const start = ordered.findIndex((view) => markerOf(view) === marker) + 1;
  if (marker !== null && start === 0) throw unknownMarker(marker);
  const rest = ordered.slice(start).filter((view) => matches(view, query));
  const rows = rest.slice(0, limitOf(query));
  const next = rest.length > rows.length ? nextQuery(query, markerOf(rows.at(-1))) : undefined;
  return pageReply(request, name, { rows: isReversed ? rows.reverse() : rows, next });
}
