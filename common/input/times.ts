/**
 * Times as people type them. `Date.parse` alone reads `Jan 01 09:04` as 2001, `03.12.2026` as
 * March, and February 30 as a day in March.
 */
import { parseDuration } from '../amounts.ts';
import { parseIsoTime } from '../time/iso-time.ts';
import { badInput } from './bad-input.ts';
import { refuseGroupedDigits } from './numbers.ts';

const months = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');
const spanMsMax = 365_250 * 86_400_000;
const example = '2026-05-01T12:00:00Z';

/**
 * Milliseconds since 1970, of a date or of a duration from now. `direction` says where a duration
 * points; only one into the past may have a minus.
 */
export function parseTime(text: string, nowMs: number, direction: 'past' | 'future'): number {
  const isPast = direction === 'past';
  const spanMs = parseDuration(isPast ? text.replace(/^-/, '') : text);
  if (spanMs === undefined)
    return parseDate(text, `, or a duration such as ${isPast ? '-90s, -10m, -2h or -1d' : '90d'}`);
  refuseGroupedDigits(text);
  if (spanMs > spanMsMax) throw badInput('expected at most 1,000 years');
  return Math.floor(isPast ? nowMs - spanMs : nowMs + spanMs);
}

/** Milliseconds since 1970. A date without a zone is in this machine's. */
export function parseDate(text: string, otherForms = ''): number {
  const atMs = dateOf(text.trim());
  if (Number.isNaN(atMs)) throw badInput(`expected a date such as ${example}${otherForms}`);
  return Math.floor(atMs);
}

function dateOf(text: string): number {
  const us = /^\d{4}-\d\d|^\d{8}T/.test(text) ? parseIsoTime(text) : undefined;
  if (us !== undefined) {
    const hasZone = /(z|utc)$|[T ].*[+-]\d|\+/i.test(text);
    return hasZone ? us / 1000 : Date.parse(new Date(us / 1000).toISOString().slice(0, -1));
  }
  const [year, month, day] = calendarDayOf(text).map(Number);
  if (year === undefined || month === undefined) return Number.NaN;
  if (new Date(Date.UTC(year, month - 1, day)).getUTCMonth() !== month - 1)
    throw badInput(`month ${month} of ${year} has no day ${day}`);
  return Date.parse(text);
}

/** Year, month and day of `2026/5/1`, and of what `date` and HTTP print. Otherwise empty. */
function calendarDayOf(text: string): readonly (string | number)[] {
  const yearFirst = /^(\d{4})[-/.](\d\d?)[-/.](\d\d?)(?!\d)/.exec(text);
  if (yearFirst !== null) return yearFirst.slice(1);
  if (/^\d\d?[-/.]\d\d?[-/.]\d/.test(text))
    throw badInput(`the order of day and month is unclear: begin with the year, as in ${example}`);
  const words = text.toLowerCase().split(/[\s,]+|(?<=[a-z])[-/]|[-/](?=[a-z])/);
  const month = months.findIndex((name) => words.some((word) => word.startsWith(name))) + 1;
  const [year, day] = [/^\d{4}$/, /^\d\d?$/].map((form) => words.find((word) => form.test(word)));
  if (month === 0 || day === undefined) return [];
  if (year === undefined) throw badInput(`it has no year: write it as in ${example}`);
  return [year, month, day];
}
