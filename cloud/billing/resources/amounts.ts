/** Amounts of money in requests, as decimal strings or numbers. */
import { invalid } from '../failures.ts';
import { decimalOf, decimalText } from '../money/exact.ts';

const places = 6;
const scaleMax = 10n ** BigInt(places);

/** Normalizes an amount for storage; it must be positive. */
export function amountIn(input: string | number): string {
  const text = String(input);
  const decimal = decimalOf(text);
  if (decimal === undefined || decimal.units <= 0n || decimal.scale > scaleMax)
    throw invalid(
      `Invalid amount ${text.slice(0, 40)}. Use a positive decimal number such as 40.00`,
    );
  return trimAmount(decimalText(decimal.units * (scaleMax / decimal.scale), places));
}

/** `5.000000` → `5.00` */
export const trimAmount = (text: string): string => text.replace(/(\.\d\d\d*?)0+$/, '$1');
