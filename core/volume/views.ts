/** Rows as the API shows them: links and listings. */
import { nextLinks } from '#core/api';
import type { Request } from './caller.ts';
import type { Page } from './listing.ts';

export type View = Record<string, unknown>;

/** The `self` and `bookmark` links. They include the project if the request's path did. */
export function linksOf(request: Request, collection: string, id: string): View[] {
  const project = request.params.project_id;
  const path = `${project === undefined ? '' : `/${project}`}/${collection}/${id}`;
  return [
    { rel: 'self', href: `${request.baseUrl}/v3${path}` },
    { rel: 'bookmark', href: `${request.baseUrl}${path}` },
  ];
}

/** The link to the next page, and the count if it was requested. */
export function pageLinks(
  request: Request,
  collection: string,
  { next, count }: Page<unknown>,
): View {
  return { [`${collection}_links`]: next && nextLinks(request, next), count };
}

export function pageReply<R>(
  request: Request,
  name: string,
  page: Page<R>,
  view: (row: R) => View,
) {
  return { body: { [name]: page.rows.map(view), ...pageLinks(request, name, page) } };
}
