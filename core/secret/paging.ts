/** Paging by offset and limit. As in Barbican, a value that is not a number is ignored. */

import type { SelectQueryBuilder } from 'kysely';
import { type ApiReply, readPage, type Sort } from '#core/api';
import type { Request } from './caller.ts';
import type { SecretCore } from './core.ts';

export interface Paging {
  readonly offset: number;
  readonly limit: number;
}

export function pagingOf(core: SecretCore, request: Request): Paging {
  const { limitDefault, limitMax } = core.settings;
  const offset = wholeOf(request.query.get('offset')) ?? 0;
  const limit = wholeOf(request.query.get('limit'));
  return {
    offset: Math.max(offset, 0),
    // Barbican treats 0 as absent.
    limit:
      limit === undefined || limit === 0 ? limitDefault : Math.min(Math.max(limit, 1), limitMax),
  };
}

function wholeOf(text: string | null): number | undefined {
  if (text === null || !/^-?\d{1,15}$/.test(text.trim())) return undefined;
  return Number(text);
}

/** A page with links to the previous and next page. `path` is relative to `/v1/`. */
export function pageReply(
  request: Request,
  path: string,
  name: string,
  page: Paging & { readonly total: number; readonly entries: readonly unknown[] },
): ApiReply {
  const { offset, limit, total, entries } = page;
  const at = (from: number) =>
    `${request.baseUrl}/v1/${path}?limit=${limit}&offset=${Math.max(from, 0)}`;
  return {
    body: {
      [name]: entries,
      ...(entries.length > 0 && offset > 0 ? { previous: at(offset - limit) } : {}),
      ...(entries.length > 0 && total > offset + limit ? { next: at(offset + limit) } : {}),
      total,
    },
  };
}

/** The requested page of a collection, oldest first among rows that are equal in `order`. */
export async function listReply<DB, TB extends keyof DB, R extends object>(
  core: SecretCore,
  request: Request,
  rows: SelectQueryBuilder<DB, TB, R>,
  of: { readonly name: string; readonly order?: readonly Sort[]; view(row: R): unknown },
): Promise<ApiReply> {
  const paging = { ...pagingOf(core, request), query: request.query, marker: null, counted: true };
  const order: Sort[] = [...(of.order ?? []), ['created_at_us', 'asc'], ['id', 'asc']];
  const page = await readPage(rows, { ...paging, order });
  const entries = [];
  for (const row of page.rows) entries.push(await of.view(row));
  return pageReply(request, of.name, of.name, { ...paging, total: page.count ?? 0, entries });
}
