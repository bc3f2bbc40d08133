/** The main texts, and formats for numbers and times. */
import { sizeUnits as units } from '../sizes.ts';
import { words as english, type Words } from './en/main.ts';
import { isRightToLeft, language, translated } from './language.ts';

export const w: Words = await translated(english, {
  de: () => import('./de/main.ts'),
  ar: () => import('./ar/main.ts'),
});

const briefMax = 60;

/** A name within a sentence: truncated, and isolated from the surrounding text direction. */
export const inlineName = (name: string): string =>
  `\u2068${name.length > briefMax ? `${name.slice(0, briefMax)}…` : name}\u2069`;

/** Created once, because that takes longer than rendering a table row. */
const tenths = new Intl.NumberFormat(language, { maximumFractionDigits: 1 });

const mibPerGib = 1024;
export const gib = (mib: number): string => tenths.format(mib / mibPerGib);

/** Keeps a number and its unit in order within right-to-left text. */
const together = (text: string): string => `\u2066${text}\u2069`;

export function size(bytes: number): string {
  const power = bytes < 1 ? 0 : Math.min(Math.floor(Math.log2(bytes) / 10), units.length - 1);
  const text = `${tenths.format(bytes / 1024 ** power)} ${units[power]}`;
  return isRightToLeft ? together(text) : text;
}

const dates = new Intl.DateTimeFormat(language, { dateStyle: 'medium', timeStyle: 'short' });
/** Several OpenStack APIs give UTC times without a zone. */
export const dateOf = (time: string): Date => new Date(/T[\d:.]+$/.test(time) ? `${time}Z` : time);
export const formatDateTime = (time: string): string => dates.format(dateOf(time));

/** With seconds. */
const moments = new Intl.DateTimeFormat(language, { dateStyle: 'medium', timeStyle: 'medium' });
export const moment = (time: string): string => moments.format(dateOf(time));

const months = new Intl.DateTimeFormat(language, {
  year: 'numeric',
  month: 'long',
  timeZone: 'UTC',
});

export const month = (time: Date): string => months.format(time);

const days = new Intl.DateTimeFormat(language, { dateStyle: 'medium', timeZone: 'UTC' });
export const utcDay = (date: string): string => days.format(new Date(date));

const [ofLittle, ofMuch] = [1, 4].map(
  (maximumSignificantDigits) => new Intl.NumberFormat(language, { maximumSignificantDigits }),
);

const least = 0.001;

/** For columns of amounts. A small value never shows as zero. */
export const amount = (value: number): string =>
  value > 0 && value < least
    ? together(`< ${ofLittle?.format(least)}`)
    : ((value < 1 ? ofLittle : ofMuch)?.format(value) ?? '');

/** Small prices keep all their digits. */
export const money = (value: number, currency: string): string =>
  new Intl.NumberFormat(language, {
    style: 'currency',
    currency,
    maximumFractionDigits: value < 0.1 ? 5 : 2,
  }).format(value);

const steps = [
  ['second', 60],
  ['minute', 60],
  ['hour', 24],
  ['day', Number.POSITIVE_INFINITY],
] as const;

/** In the largest unit that gives at least 1. */
export function duration(seconds: number, round = Math.round): string {
  let value = seconds;
  for (const [unit, count] of steps) {
    if (value < count)
      return Math.max(1, round(value)).toLocaleString(language, {
        style: 'unit',
        unit,
        unitDisplay: 'long',
      });
    value /= count;
  }
  return '';
}

export function ago(atMs: number): string {
  let value = Math.max(0, Date.now() - atMs) / 1000;
  for (const [unit, count] of steps) {
    if (value < count)
      return new Intl.RelativeTimeFormat(language).format(-Math.round(value), unit);
    value /= count;
  }
  return '';
}

export const integer = (value: number): string => tenths.format(value);

/** One error in an hour must not read as none. */
export const rate = (value: number): string =>
  value < 100
    ? value.toLocaleString(language, { maximumSignificantDigits: 3 })
    : integer(Math.round(value));

const digits = new Intl.NumberFormat(language, { maximumSignificantDigits: 3 });

export function latency(seconds: number): string {
  const text = seconds < 1 ? `${digits.format(seconds * 1_000)} ms` : `${digits.format(seconds)} s`;
  return isRightToLeft ? together(text) : text;
}
