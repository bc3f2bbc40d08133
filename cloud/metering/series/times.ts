/** Times and spans as Gnocchi's clients write and read them. Everything inside is microseconds. */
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

/** Seconds, `5 minutes`, `1h30m`, `1 day, 2:00:00`; undefined when it is none of them. */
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

/** As Python prints a span: `0:05:00`, `30 days, 0:00:00`. */
export function spanText(us: number): string {
  const days = Math.floor(us / dayUs);
  const two = (value: number) => String(value).padStart(2, '0');
  const rest = us % dayUs;
  const seconds = Math.floor((rest % minuteUs) / secondUs);
  const fraction = rest % secondUs === 0 ? '' : `.${String(rest % secondUs).padStart(6, '0')}`;
  const clock = `${Math.floor(rest / hourUs)}:${two(Math.floor((rest % hourUs) / minuteUs))}:${two(seconds)}${fraction}`;
  return days === 0 ? clock : `${days} day${days === 1 ? '' : 's'}, ${clock}`;
}

/** Seconds since 1970, ISO 8601 (UTC unless it says otherwise), or a span from now such as `-10 minutes`; undefined when it is no time. */
export function timeOf(value: unknown, nowUs: number): number | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? micros(value) : undefined;
  if (typeof value !== 'string') return undefined;
  const text = value.trim();
  if (text === 'now') return nowUs;
  // Four digits alone are a number of seconds, as for the original.
  if (decimalNumber.test(text)) return micros(Number(text));
  const span = timespanOf(text);
  return parseIsoTime(text) ?? (span === undefined ? undefined : nowUs + span);
}

/** Of a measure: whole seconds. */
export const measureTime = (us: number): string => isoSeconds(us, '+00:00');

/** Of a resource: with microseconds where there are any. */
export const resourceTime = (us: number): string =>
  us % secondUs === 0 ? measureTime(us) : isoMicros(us, '+00:00');
