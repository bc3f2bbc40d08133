/** Amounts of money in requests: text, or a number that prints as it was written. */
import { invalid } from '../failures.ts';
import { decimalOf, decimalText } from '../money/exact.ts';

const places = 6;
const scaleMax = 10n ** BigInt(places);

/** As they are stored: more than nothing. */
export function amountIn(given: string | number): string {
  const text = String(given);
  const found = decimalOf(text);
  if (found === undefined || found.units <= 0n || found.scale > scaleMax)
    throw invalid(
      `Invalid amount ${text.slice(0, 40)}. Use a positive decimal number such as 40.00`,
    );
  return shortened(decimalText(found.units * (scaleMax / found.scale), places));
}

/** `5.000000` → `5.00` */
export const shortened = (text: string): string => text.replace(/(\.\d\d\d*?)0+$/, '$1');
