/**
 * Neutron's listings. Candidates are selected by index and owner; policy and filters then apply to
 * their views, batch by batch. `sort_key` may name a computed attribute, so a sorted listing reads
 * all candidates.
 */

import { sql } from 'kysely';
import { readPage, type Sort, tagFilter, tagFilters, wholeNumber } from '#core/api';
import type { Actor, Request } from '../caller.ts';
import type { NetworkCore } from '../core.ts';
import { badRequest } from '../failures.ts';
import type { Kind, Kinds } from './documents.ts';
import { readable, targetsOf } from './enforcement.ts';
import type { Resource, View } from './resource.ts';
import { sharedWith } from './sharing.ts';
import { documentOf, select, type Where } from './store.ts';

const reserved = new Set(['fields', 'limit', 'marker', 'page_reverse', 'sort_key', 'sort_dir']);
/** An extension borrowed from Cinder: `name~=web` matches a substring, ignoring case. */
const substringKey = /^(\w+)~$/;

export interface ListedPage {
  readonly views: readonly View[];
  readonly links: readonly { readonly rel: string; readonly href: string }[];
}

export async function listResources<K extends Kind>(
  core: NetworkCore,
  resource: Resource<K>,
  request: Request,
  actor: Actor,
): Promise<ListedPage> {
  const { query } = request;
  refuseUnknownFilters(resource, query);
  await resource.beforeList?.(actor);
  const narrowed = indexFilters(resource, request);
  const ids = (await visibleTo(core, resource, actor)).flatMap(
    (where) => select(core.db, resource.kind, joined(where, narrowed))?.select('id') ?? [],
  );
  const all = core.db.selectFrom('network_object').selectAll();
  const candidates =
    ids.length === 0
      ? all.where(sql<boolean>`1 = 0`)
      : all.where(
          'id',
          'in',
          ids.reduce((one, other) => one.unionAll(other)),
        );
  const limit = limitOf(query, core.settings.limitMax);
  const read = (order: Sort[], part: { limit: number; marker?: null } = { limit }) =>
    readPage(candidates, {
      ...part,
      query,
      order,
      unknownMarker,
      keep: (rows) => shownOf(core, resource, rows.map(documentOf<K>), { query, actor }),
    });
  const isLimited = Number(query.get('limit')) > 0;
  const reply = (views: readonly View[], isCut: boolean) => ({
    views,
    links: isLimited || isCut ? linksOf(request, views, limit) : [],
  });
  if (query.has('sort_key') || query.has('sort_dir')) {
    const { rows } = await read([['id', 'asc']], { limit: Number.POSITIVE_INFINITY, marker: null });
    return reply(paged(sorted(resource, rows, query), query, limit), rows.length > limit);
  }
  // A listing that fits one page is in creation order; paged listings are in ID order.
  if (!isLimited && !query.has('marker')) {
    const { rows, next } = await read(['created_at_us', 'id'].map((column) => [column, 'asc']));
    if (next === undefined) return reply(rows, false);
  }
  const { rows, next } = await read([['id', isReverse(query) ? 'desc' : 'asc']]);
  return reply(isReverse(query) ? rows.toReversed() : rows, next !== undefined);
}

const unknownMarker = (marker: string) => badRequest(`Invalid marker: ${marker.slice(0, 64)}`);

/** Filters see only the attributes that the caller may read, so they reveal nothing else. */
async function shownOf<K extends Kind>(
  { db }: NetworkCore,
  resource: Resource<K>,
  documents: Kinds[K][],
  { query, actor }: { readonly query: URLSearchParams; readonly actor: Actor },
): Promise<View[]> {
  const views = await resource.views(db, documents, actor);
  const targets = await targetsOf(db, resource, documents, views, actor);
  const hasTags = tagFilter((name) => query.getAll(name).flatMap((value) => value.split(',')));
  return views.flatMap((view, at) => {
    const target = targets[at] ?? {};
    if (!actor.may(`get_${resource.rule}`, target)) return [];
    const shown = readable(resource, view, target, actor);
    const tags = Array.isArray(shown.tags) ? shown.tags : [];
    return matches(resource, shown, query) && hasTags(tags) ? [shown] : [];
  });
}

function refuseUnknownFilters(resource: Resource, query: URLSearchParams): void {
  const unknown = [...new Set(query.keys())].filter(
    (name) =>
      !reserved.has(name) &&
      !tagFilters.includes(name) &&
      name !== 'changed_since' &&
      resource.attributes[substringKey.exec(name)?.[1] ?? name]?.filter !== true &&
      !Object.hasOwn(resource.filters ?? {}, name),
  );
  if (unknown.length > 0)
    throw badRequest(
      `[${unknown.map((name) => `'${name.slice(0, 64)}'`).join(', ')}] are invalid attributes for filtering`,
    );
}

async function visibleTo(core: NetworkCore, resource: Resource, actor: Actor): Promise<Where[]> {
  if (actor.isAdmin) return [{}];
  const wheres: Where[] = [];
  if (actor.projectId !== undefined) wheres.push({ projectId: actor.projectId });
  if (resource.sharedAs !== undefined) {
    const shared = await sharedWith(core, core.db, resource.sharedAs, actor.projectId);
    if (shared.size > 0) wheres.push({ ids: [...shared.keys()] });
  }
  return [...wheres, ...((await resource.alsoVisible?.(core.db, actor)) ?? [])];
}

function joined(where: Where, narrowed: Where): Where {
  const ids =
    where.ids !== undefined && narrowed.ids !== undefined
      ? where.ids.filter((id) => narrowed.ids?.includes(id))
      : (where.ids ?? narrowed.ids);
  const projectId = where.projectId ?? narrowed.projectId;
  return {
    ...(ids === undefined ? {} : { ids }),
    ...(projectId === undefined ? {} : { projectId }),
    by: { ...where.by, ...narrowed.by },
  };
}

function indexFilters(resource: Resource, request: Request): Where {
  const { query } = request;
  const own = resource.within?.(request.params) ?? {};
  const by: Record<string, string | readonly string[]> = { ...own.by };
  for (const [attribute, index] of Object.entries(resource.indexed)) {
    const values = filterValues(resource, query, attribute).filter((value) => value !== '');
    if (values.length > 0 && values.length === query.getAll(attribute).length) by[index] ??= values;
  }
  const ids = query.getAll('id');
  return { ...own, by, ...(ids.length === 0 ? {} : { ids }) };
}

function filterValues(resource: Resource, query: URLSearchParams, name: string): string[] {
  const written = resource.normalizers?.[name];
  const values = query.getAll(name);
  return written === undefined ? values : values.map(written);
}

function matches(resource: Resource, view: View, query: URLSearchParams): boolean {
  for (const name of new Set(query.keys())) {
    if (reserved.has(name) || tagFilters.includes(name)) continue;
    const values = filterValues(resource, query, name);
    if (name === 'changed_since') {
      if (String(view.updated_at) < (values[0] ?? '')) return false;
    } else if (substringKey.test(name)) {
      const held = String(view[name.slice(0, -1)] ?? '').toLowerCase();
      if (!values.some((value) => held.includes(value.toLowerCase()))) return false;
    } else {
      const own = resource.filters?.[name];
      const fits = own?.(view, values) ?? values.some((value) => equals(view[name], value));
      if (!fits) return false;
    }
  }
  return true;
}

function equals(held: unknown, expected: string): boolean {
  if (typeof held === 'boolean') return held === /^(true|1)$/i.test(expected);
  if (held === null || held === undefined)
    return expected === '' || expected === 'null' || expected === 'None';
  if (Array.isArray(held)) return held.some((one) => equals(one, expected));
  return String(held) === expected;
}

function sorted(
  resource: Resource,
  views: readonly View[],
  query: URLSearchParams,
): readonly View[] {
  const keys = query.getAll('sort_key');
  const directions = query.getAll('sort_dir');
  for (const key of keys)
    if (resource.attributes[key]?.sort !== true)
      throw badRequest(`['${key.slice(0, 64)}'] are invalid attributes for sort keys`);
  for (const direction of directions)
    if (direction !== 'asc' && direction !== 'desc')
      throw badRequest("The sort direction must be 'asc' or 'desc'");
  if (directions.length > 0 && directions.length !== keys.length)
    throw badRequest('The number of sort_keys and sort_dirs must be same');
  const orders = [
    ...keys.map((key, at) => ({ key, down: directions[at] === 'desc' })),
    { key: 'id', down: false },
  ];
  return [...views].sort((one, other) => {
    for (const { key, down } of orders) {
      const order = compare(one[key], other[key]);
      if (order !== 0) return down ? -order : order;
    }
    return 0;
  });
}

function compare(one: unknown, other: unknown): number {
  if (typeof one === 'number' && typeof other === 'number') return one - other;
  const [left, right] = [one, other].map((value) =>
    value === null || value === undefined ? '' : String(value),
  );
  return left === right ? 0 : (left ?? '') < (right ?? '') ? -1 : 1;
}

function paged(views: readonly View[], query: URLSearchParams, limit: number): readonly View[] {
  const marker = query.get('marker');
  const reverse = isReverse(query);
  if (marker === null) return reverse ? views.slice(-limit) : views.slice(0, limit);
  const at = views.findIndex((view) => view.id === marker);
  if (at < 0) throw unknownMarker(marker);
  return reverse ? views.slice(Math.max(0, at - limit), at) : views.slice(at + 1, at + 1 + limit);
}

const isReverse = (query: URLSearchParams) => /^true$/i.test(query.get('page_reverse') ?? '');

function limitOf(query: URLSearchParams, limitMax: number): number {
  const refuse = (text: string) =>
    badRequest(`Limit must be an integer 0 or greater and not '${text}'`);
  return Math.min(wholeNumber(query.get('limit') || null, refuse) || limitMax, limitMax);
}

function linksOf(
  request: Request,
  views: readonly View[],
  limit: number,
): { rel: string; href: string }[] {
  const { query } = request;
  const path = request.url.split('?', 1)[0];
  const link = (rel: string, marker: unknown, reverse: boolean) => {
    const following = new URLSearchParams(query);
    following.delete('page_reverse');
    following.delete('marker');
    if (marker !== undefined) following.set('marker', String(marker));
    if (reverse) following.set('page_reverse', 'True');
    return { rel, href: `${request.baseUrl}${path}?${following}` };
  };
  const links = [];
  const full = views.length >= limit;
  const [first, last] = [views[0], views.at(-1)];
  if (last !== undefined && (full || isReverse(query))) links.push(link('next', last.id, false));
  // The empty page after the last has no marker, so its `previous` link yields the last page.
  if (full || !isReverse(query)) links.push(link('previous', first?.id, true));
  return links;
}

export function withFields(view: View, query: URLSearchParams): View {
  const names = query.getAll('fields').filter((name) => name !== '');
  if (names.length === 0) return view;
  return Object.fromEntries(Object.entries(view).filter(([name]) => names.includes(name)));
}
