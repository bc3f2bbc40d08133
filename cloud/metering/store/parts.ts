/** Row keys of a group's measures: a day, and a part of that day. */

import { table } from '#core/schemas/metering/referrers';
import type { RowRef } from '#quorum';
import { dayUs } from './block.ts';

export { table };
export const pageRows = 1_000;
export const lastPart = 9_999;

/** In the year 2255; later microseconds are not exact in a double. */
export const timeUsMax = Math.floor(Number.MAX_SAFE_INTEGER / dayUs) * dayUs - 1;

export const dayOf = (timeUs: number): number => Math.floor(timeUs / dayUs);

export const nameOf = (day: number, part: number): string =>
  `${String(day).padStart(6, '0')}/${String(part).padStart(4, '0')}`;

export const refOf = (group: string, day: number, part: number): RowRef => ({
  table,
  partition: group,
  sort: nameOf(day, part),
});

export function parsePartKey(sort: string): { readonly day: number; readonly part: number } {
  const [day = '', part = ''] = sort.split('/');
  return { day: Number(day), part: Number(part) };
}
