/** Parses `changes-since` and similar query parameters. */

import { parseIsoTime } from '#common';
import type { Request } from '../caller.ts';
import { refused } from '../failures.ts';

/** In microseconds; undefined if the parameter is absent. */
export function timeFilter(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name);
  if (text === null) return undefined;
  const us = parseIsoTime(text);
  if (us === undefined) throw refused(`Invalid ${name} value`);
  return us;
}

export function changesIn({ query, minor }: Request): {
  readonly since: number | undefined;
  readonly before: number | undefined;
} {
  const since = timeFilter(query, 'changes-since');
  const before = minor >= 66 ? timeFilter(query, 'changes-before') : undefined;
  if (since !== undefined && before !== undefined && before < since)
    throw refused('The value of changes-since must be less than or equal to changes-before.');
  return { since, before };
}
