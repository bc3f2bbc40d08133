/** The queries of listings. A filter that was dropped would list more than was asked for, so an unknown one is refused. */
import { suggest } from '#common';
import { badRequest } from '../failures.ts';

/** What clients add to any listing, and that selects nothing here. */
const harmless = ['_', 'format', 'all_tenants', 'all_projects', 'show_hidden'];

export function refuseUnknownFilters(query: URLSearchParams, known: readonly string[]): void {
  const odd = [...new Set(query.keys())].filter((name) => ![...known, ...harmless].includes(name));
  if (odd[0] !== undefined)
    throw badRequest(`Invalid filter parameters: ${odd.join(', ')}${suggest(odd[0], known)}`);
}

/** Undefined when the query does not say. */
export function directionOf(query: URLSearchParams): 'asc' | 'desc' | undefined {
  const given = query.get('sort_dir')?.toLowerCase() || undefined;
  if (given === undefined || given === 'asc' || given === 'desc') return given;
  throw badRequest(`Unknown sort direction "${given}", must be 'desc' or 'asc'`);
}
