/** Query strings of listings. */
import { badRequest } from '../failures.ts';
import { misspelling } from '../template/checks/misspelling.ts';

/** Like Heat, listings ignore unknown parameters. A misspelt filter is refused: it would list more than was asked for. */
export function refuseMisspeltFilters(query: URLSearchParams, known: readonly string[]): void {
  for (const name of new Set(query.keys())) {
    const hint = misspelling(name, known);
    if (hint !== '') throw badRequest(`Invalid filter parameters: ${name}${hint}`);
  }
}

/** Undefined when the query does not say. */
export function directionOf(query: URLSearchParams): 'asc' | 'desc' | undefined {
  const given = query.get('sort_dir')?.toLowerCase() || undefined;
  if (given === undefined || given === 'asc' || given === 'desc') return given;
  throw badRequest(`Unknown sort direction "${given}", must be 'desc' or 'asc'`);
}
