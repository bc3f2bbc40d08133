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
/** A hyphen before the minutes, as in `2026-05-01 12-15`, would be read as a zone. */
const isoStart = /^\d{4}-\d\d$|^(\d{4}-\d\d-\d\d|\d{8}(?=T))(?!([T ]\d\d)?\s*-)/i;
const weekday = /^(mon|tue|wed|thu|fri|sat|sun)[a-z]*,?/;
const timeOfDay = /(^|\s)\d\d?:\d\d(:\d\d(\.\d+)?)?(\s[ap]m)?/;
const zone = /\s((utc|gmt)?[+-]\d\d?(:?\d\d)?( \(.*\)$| utc$)?|utc|gmt|z|[ecmp][sd]t)(?!\S)/;
/** `Date.parse` takes these for North America's. China, Cuba and the Philippines use them too. */
const sharedZone = /\b(cst|cdt|pst)\b/i;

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

/** Milliseconds since 1970. A date without a zone is in this machine's zone. */
export function parseDate(text: string, otherForms = ''): number {
  const atMs = dateOf(text.trim());
  if (Number.isNaN(atMs)) throw badInput(`expected a date such as ${example}${otherForms}`);
  return Math.floor(atMs);
}

function dateOf(text: string): number {
  const us = isoStart.test(text) ? parseIsoTime(text) : undefined;
  if (us !== undefined) {
    const hasZone = /(z|utc)$|[T ].*[+-]\d|\+/i.test(text);
    return hasZone ? us / 1000 : Date.parse(new Date(us / 1000).toISOString().slice(0, -1));
  }
  const [year, month, day] = calendarDayOf(withoutTime(text.toLowerCase())).map(Number);
  if (year === undefined || month === undefined) return Number.NaN;
  if (new Date(Date.UTC(year, month - 1, day)).getUTCMonth() !== month - 1)
    throw badInput(`month ${month} of ${year} has no day ${day}`);
  const atMs = Date.parse(text);
  if (Number.isNaN(atMs) || atMs === Date.parse(text.replace(sharedZone, ''))) return atMs;
  throw badInput('several time zones have that abbreviation: write an offset such as +08:00');
}

/** Only the day may be left, because `Date.parse` skips what it does not understand. */
function withoutTime(text: string): string {
  const rest = text.replace(weekday, '').replace(timeOfDay, ' ');
  return rest.replace(timeOfDay.test(text) ? zone : / (utc|gmt)$/, '').replace(/^\s+|[\s,]+$/g, '');
}

/** Year, month and day of `2026/5/1`, and of what `date` and HTTP print. Otherwise empty. */
function calendarDayOf(text: string): readonly (string | number)[] {
  const yearFirst = /^(\d{4})[-/.](\d\d?)[-/.](\d\d?)$/.exec(text);
  if (yearFirst !== null) return yearFirst.slice(1);
  if (/^\d\d?[-/.]\d\d?[-/.]\d/.test(text))
    throw badInput(`the order of day and month is unclear: begin with the year, as in ${example}`);
  const words = text.split(/[\s,]+|(?<=[a-z])[-/]|[-/](?=[a-z])/);
  const month = months.findIndex((name) => words.some((word) => word.startsWith(name))) + 1;
  const [year, day] = [/^\d{4}$/, /^\d\d?$/].map((form) => words.find((word) => form.test(word)));
  if (month === 0 || day === undefined || words.length > 3) return [];
  if (year === undefined) throw badInput(`it has no year: write it as in ${example}`);
  return [year, month, day];
}
