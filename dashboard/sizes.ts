/** Sizes as people type them. As in the `pileus` command, `G`, `GB` and `GiB` all mean 1024³. */

export const sizeUnits = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const;
export type SizeUnit = (typeof sizeUnits)[number];

export const bytesPer = (unit: SizeUnit): number => 1024 ** sizeUnits.indexOf(unit);

/** A comma before three digits could also separate thousands, so it is refused. */
const form = /^(\d+(?:\.\d+|,(?!\d{3}(?!\d))\d+)?)\s*(?:([KMGTP])(?:i?B)?|(B))?$/i;

/** In bytes; undefined if the text is no size. A number alone is in `unit`. */
export function parseSize(text: string, unit: SizeUnit = 'GiB'): number | undefined {
  const latin = text.replace(/[٠-٩]/g, (digit) => String(digit.charCodeAt(0) - 0x660));
  const [, number, prefix, isBytes] = form.exec(latin.replace('٫', '.').trim()) ?? [];
  if (number === undefined) return undefined;
  const typed = sizeUnits.find((one) => one[0] === (prefix ?? isBytes)?.toUpperCase());
  const bytes = Math.round(Number(number.replace(',', '.')) * bytesPer(typed ?? unit));
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** For an API that counts in `unit`. NaN if the text is no size. */
export const sizeIn = (unit: SizeUnit, text: string): number =>
  (parseSize(text) ?? Number.NaN) / bytesPer(unit);

/** The shortest text that `parseSize` reads as exactly these bytes. */
export const sizeText = (bytes: number): string =>
  sizeUnits
    .flatMap((unit) =>
      [3, 6].map((digits) => `${Number((bytes / bytesPer(unit)).toFixed(digits))} ${unit}`),
    )
    .filter((text) => parseSize(text) === bytes)
    .reduce((best, text) => (text.length < best.length ? text : best), `${bytes} B`);
