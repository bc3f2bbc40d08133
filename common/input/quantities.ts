/** Sizes, rates and durations as people type them. A refusal names the cause. */
import { formatExactDuration, parseBytes, parseDuration, rounded } from '../amounts.ts';
import { badInput } from './bad-input.ts';
import { type Range, refuseGroupedDigits } from './numbers.ts';

function refuseSeparators(text: string): void {
  refuseGroupedDigits(text);
  if (/\d,\d/.test(text))
    throw badInput('a comma can separate decimals or thousands: write 1.5 or 1500');
}

/** In bytes. */
export function parseSize(text: string): number {
  refuseSeparators(text);
  const bytes = parseBytes(text);
  if (bytes !== undefined) return bytes;
  const cause = /bits?\s*$/i.test(text) ? 'a size is in bytes, not bits: ' : '';
  throw badInput(`${cause}expected a size such as 256MiB or 10G`);
}

/** In bytes a second. As in networks, a kilobit is 1,000 bits. */
export function parseRate(text: string): number {
  refuseSeparators(text);
  const [, count, prefix = '', binary, unit = '', perSecond] =
    /^(\d+(?:\.\d+)?)\s*(?:([KMGTP])(i)?)??(bits?|b)?\s*(\/s|\/sec|ps)?$/i.exec(text.trim()) ?? [];
  // `Mb/s` and `Mbps` are the notation for bits, but `mb/s` and `Mb` are written for both.
  const isNotation =
    !binary && (/^ps$/i.test(perSecond ?? '') || (perSecond && /^[kKMGTP]$/.test(prefix)));
  if (unit === 'b' && !isNotation)
    throw badInput(
      `${prefix}${binary ?? ''}b can mean bits or bytes: write ${count}${prefix.toUpperCase()}bit/s or ${count}${prefix && `${prefix.toUpperCase()}i`}B/s`,
    );
  const power = prefix === '' ? 0 : 'KMGTP'.indexOf(prefix.toUpperCase()) + 1;
  const bytes =
    unit === 'b' || unit.length > 1
      ? rounded((Number(count) * (binary ? 1024 : 1000) ** power) / 8)
      : parseBytes(`${count}${prefix}`);
  if (bytes !== undefined && Number.isSafeInteger(bytes)) return bytes;
  throw badInput('expected a rate such as 50MiB/s or 100Mbit/s');
}

/** In milliseconds. */
export function parseSpan(text: string): number {
  refuseSeparators(text);
  const ms = parseDuration(text);
  if (ms === undefined) throw badInput('expected a duration such as 90s, 10min, 2h or 8d');
  return ms;
}

const units = { seconds: ['s', 1_000], days: ['d', 86_400_000] } as const;

/** A duration in whole seconds or days, which is also what a number without a unit counts. */
export function parseSpanIn(unit: keyof typeof units, text: string, { min, max }: Range): number {
  const [symbol, unitMs] = units[unit];
  const count = parseSpan(/^\s*[\d.]+\s*$/.test(text) ? `${text}${symbol}` : text) / unitMs;
  if (Number.isInteger(count) && count >= min && count <= max) return count;
  const [least, most] = [min, max].map((one) => formatExactDuration(one * unitMs));
  throw badInput(`expected whole ${unit}, from ${least} to ${most}`);
}
