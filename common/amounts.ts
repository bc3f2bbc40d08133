/** Parses, formats and adds sizes and durations. */

/**
 * Parses `256MiB`, `1.2Gi`, `1G` or `512`, rounded to whole bytes. K, KB and KiB all mean 1,024.
 * Undefined if invalid.
 */
export function parseBytes(text: string): number | undefined {
  const match = /^(\d+(?:\.\d+)?)\s*(?:([KMGTP])i?)?B?$/i.exec(text.trim());
  if (match === null) return undefined;
  const [, count, unit] = match;
  const power = unit === undefined ? 0 : 'KMGTP'.indexOf(unit.toUpperCase()) + 1;
  const bytes = power === 0 ? Number(count) : rounded(Number(count) * 1024 ** power);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Zero often means no limit, so nothing else is rounded to it. */
export const rounded = (amount: number): number => Math.round(amount) || Math.ceil(amount);

/** Formats in the largest unit that needs no fraction: `256MiB`. */
export function formatExactBytes(bytes: number): string {
  let power = 0;
  for (let rest = bytes; rest > 0 && rest % 1024 === 0 && power < 5; rest /= 1024) power++;
  return `${bytes / 1024 ** power}${['', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][power]}`;
}

const durations: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

/** Each spelling of a unit. `M` and `mo` could mean months, which have no fixed length. */
const spellings = new Map(
  (
    [
      ['ms', 1],
      ['s sec secs second seconds', 1_000],
      ['m min mins minute minutes', 60_000],
      ['h hour hours', 3_600_000],
      ['d day days', 86_400_000],
      ['w week weeks', 604_800_000],
    ] as const
  ).flatMap(([words, ms]) => words.split(' ').map((word) => [word, ms] as const)),
);

/** Parses `250ms`, `90s`, `5 min`, `1h30m`, `1.5h` or `2 days` into milliseconds, if it can. */
export function parseDuration(text: string): number | undefined {
  const parts = [...text.matchAll(/\s*(\d+(?:\.\d+)?)\s*([a-z]+)\s*/gy)];
  if (parts.length === 0 || parts.map(([part]) => part).join('') !== text) return undefined;
  const lengths = parts.map(([, count, unit = '']) => Number(count) * Number(spellings.get(unit)));
  const ms = rounded(sumOf(lengths));
  return Number.isSafeInteger(ms) ? ms : undefined;
}

/** Formats in the largest unit that needs no fraction: `90s`. */
export function formatExactDuration(ms: number): string {
  const units = Object.entries(durations).toReversed();
  const [unit, length] = units.find(([, one]) => ms > 0 && ms % one === 0) ?? ['ms', 1];
  return ms === 0 ? '0' : `${ms / length}${unit}`;
}

/** Rounded, as in `1.5 MiB`. */
export function renderBytes(count: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let value = count;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${Number.isInteger(value) ? value : value.toFixed(1)} ${units[unit]}`;
}

export function sumOf(numbers: Iterable<number>): number {
  let sum = 0;
  for (const one of numbers) sum += one;
  return sum;
}
