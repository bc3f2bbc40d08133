/** Nova's paging: its limits, its errors, and the link to the next page. */
import type { SelectQueryBuilder } from 'kysely';
import { nextLinks, type Paging, readPage, wholeNumber } from '#core/api';
import type { Request } from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { refused } from '../failures.ts';

export const unknownMarker = (marker: string): Error =>
  refused(`marker [${marker.slice(0, 64)}] not found`);

export function limitOf({ settings: { pageMax } }: ComputeCore, { query }: Request): number {
  const requested = wholeNumber(query.get('limit'), () => refused('limit must be a whole number'));
  return Math.min(requested || pageMax, pageMax);
}

/** A page, with its link under the key `links`. Before microversion `since`, all rows. */
export async function pageOf<DB, TB extends keyof DB, R extends object>(
  core: ComputeCore,
  request: Request,
  listed: SelectQueryBuilder<DB, TB, R>,
  paging: Omit<Paging<DB, TB, R>, 'query' | 'limit'> & { links: string; since?: number },
) {
  const { query, minor } = request;
  const part =
    minor < (paging.since ?? 0)
      ? { limit: 2 ** 30, marker: null }
      : { limit: limitOf(core, request) };
  const { rows, next } = await readPage(listed, { ...paging, ...part, query, unknownMarker });
  return { rows, links: next === undefined ? {} : { [paging.links]: nextLinks(request, next) } };
}
