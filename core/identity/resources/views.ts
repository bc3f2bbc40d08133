/** Response bodies, links and pagination of the identity API. */

import { type RawBuilder, sql } from 'kysely';
import {
  type ApiReply,
  invalidPage,
  type ListingRules,
  nextLinks,
  type Page,
  parseListing,
  readPage,
} from '#core/api';
import type { Request } from '../caller.ts';
import type { Db } from '../core.ts';
import { notFound } from '../failures.ts';
import type { Identified } from './rows.ts';

export type View = Record<string, unknown>;

export function linked(request: Request, collection: string, view: View): View {
  return { ...view, links: { self: `${request.baseUrl}/v3/${collection}/${String(view.id)}` } };
}

export function listLinks(request: Request, next?: string): View {
  const [following] = nextLinks(request, next);
  const self = `${request.baseUrl}${request.url}`;
  const links = { next: following?.href ?? null, self, previous: null };
  return following === undefined ? { links } : { links, truncated: true };
}

export function listReply(
  request: Request,
  collection: string,
  views: readonly View[],
  next?: string,
): ApiReply {
  return { body: { [collection]: views, ...listLinks(request, next) } };
}

/** The marker must exist, since a deleted row has no position in the order. */
export async function listRows<R extends Identified>(
  request: Request,
  db: Db,
  rules: ListingRules,
  where: readonly RawBuilder<boolean>[] = [],
): Promise<Page<R>> {
  const all = db.selectFrom(sql<Identified>`${sql.table(rules.table)}`.as('row')).selectAll('row');
  const visible = where.reduce((rows, condition) => rows.where(condition), all);
  return await readPage(visible.$castTo<R>(), {
    ...parseListing(request.query, { ...rules, table: 'row' }, invalidPage),
    unknownMarker: () => invalidPage('The marker could not be found.'),
  });
}

export function requireRow<R>(row: R | undefined, what: string, id: string): R {
  if (row === undefined) throw notFound(what, id);
  return row;
}
