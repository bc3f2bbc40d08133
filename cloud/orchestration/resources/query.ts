/** Query parameters of listings. */
import { badRequest } from '../failures.ts';
import { misspelling } from '../template/checks/misspelling.ts';

/** Heat ignores unknown parameters. A misspelled filter is refused, as it would list too much. */
export function refuseMisspeltFilters(query: URLSearchParams, known: readonly string[]): void {
  for (const name of new Set(query.keys())) {
    const hint = misspelling(name, known);
    if (hint !== '') throw badRequest(`Invalid filter parameters: ${name}${hint}`);
  }
}

export function directionOf(query: URLSearchParams): 'asc' | 'desc' | undefined {
  const direction = query.get('sort_dir')?.toLowerCase() || undefined;
  if (direction === undefined || direction === 'asc' || direction === 'desc') return direction;
  throw badRequest(`Unknown sort direction "${direction}", must be 'desc' or 'asc'`);
}
