/** Parses and formats Gnocchi's timestamps and timespans. Internal values are microseconds. */
import { isoMicros, isoSeconds, parseIsoTime } from '#common';

const secondUs = 1_000_000;
const minuteUs = 60 * secondUs;
const hourUs = 60 * minuteUs;
const dayUs = 24 * hourUs;

const units: readonly (readonly [name: RegExp, us: number])[] = [
  [/^(w|wks?|weeks?)$/, 7 * dayUs],
  [/^(d|dys?|days?)$/, dayUs],
  [/^(h|hrs?|hours?)$/, hourUs],
  [/^(m|mins?|minutes?)$/, minuteUs],
  [/^(s|secs?|seconds?)$/, secondUs],
];

export const decimalNumber = /^[+-]?(\d+(?:\.\d*)?|\.\d+)(e[+-]?\d+)?$/i;

/** Seconds, `5 minutes`, `1h30m` or `1 day, 2:00:00`; undefined for anything else. */
export function timespanOf(value: unknown): number | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? micros(value) : undefined;
  if (typeof value !== 'string') return undefined;
  const text = value.trim().toLowerCase();
  if (decimalNumber.test(text)) return micros(Number(text));
  // The patterns below take quadratic time.
  if (text.length > spanTextMax) return undefined;
  const sign = text.startsWith('-') ? -1 : 1;
  const span = unsignedSpan(text.replace(/^[+-]\s*/, ''));
  return span === undefined ? undefined : sign * span;
}

const spanTextMax = 100;

const micros = (seconds: number) => Math.round(seconds * secondUs);

function unsignedSpan(text: string): number | undefined {
  const clock = /(?:^|[\s,]+)(?:(\d{1,9}):)?(\d{1,9}):(\d{1,2}(?:\.\d{1,9})?)$/.exec(text);
  let total = 0;
  let rest = text;
  if (clock !== null) {
    const [whole, hours = '0', minutes = '0', seconds = '0'] = clock;
    total = Number(hours) * hourUs + Number(minutes) * minuteUs + micros(Number(seconds));
    rest = text.slice(0, text.length - whole.length);
  }
  const parts = [...rest.matchAll(/(\d+(?:\.\d+)?)\s*([a-z]+)[\s,]*/g)];
  if (parts.map(([whole]) => whole).join('') !== rest) return undefined;
  for (const [, amount, name = ''] of parts) {
    const unit = units.find(([pattern]) => pattern.test(name));
    if (unit === undefined) return undefined;
    total += Math.round(Number(amount) * unit[1]);
  }
  return clock === null && parts.length === 0 ? undefined : total;
}

/** Formats like Python's timedelta: `0:05:00`, `30 days, 0:00:00`. */
export function spanText(us: number): string {
  const days = Math.floor(us / dayUs);
  const two = (value: number) => String(value).padStart(2, '0');
  const rest = us % dayUs;
  const seconds = Math.floor((rest % minuteUs) / secondUs);
  const fraction = rest % secondUs === 0 ? '' : `.${String(rest % secondUs).padStart(6, '0')}`;
  const clock = `${Math.floor(rest / hourUs)}:${two(Math.floor((rest % hourUs) / minuteUs))}:${two(seconds)}${fraction}`;
  return days === 0 ? clock : `${days} day${days === 1 ? '' : 's'}, ${clock}`;
}

/** Unix seconds, ISO 8601 (UTC by default) or relative (`-10 minutes`); otherwise undefined. */
export function timeOf(value: unknown, nowUs: number): number | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? micros(value) : undefined;
  if (typeof value !== 'string') return undefined;
  const text = value.trim();
  if (text === 'now') return nowUs;
  // As in Gnocchi, four digits are seconds, not a year.
  if (decimalNumber.test(text)) return micros(Number(text));
  const span = timespanOf(text);
  return parseIsoTime(text) ?? (span === undefined ? undefined : nowUs + span);
}

export const measureTime = (us: number): string => isoSeconds(us, '+00:00');

/** Resource timestamps include microseconds unless they are zero. */
export const resourceTime = (us: number): string =>
  us % secondUs === 0 ? measureTime(us) : isoMicros(us, '+00:00');
