/** Splits an invoice line into quantities times prices that add up exactly to its amount. */
import type { Charge } from '../money/charge.ts';
import { type Decimal, decimalText, type Fraction, Sum, shortText } from '../money/exact.ts';
import { type Tier, unitOf } from '../money/price-book.ts';

export interface LinePart {
  /** Empty if the whole line has one price. */
  readonly label: string;
  readonly quantity: string;
  readonly unit: string;
  readonly price: string;
}

interface ExactPart extends Pick<LinePart, 'label' | 'unit'> {
  readonly quantity: Fraction;
  readonly price: Decimal;
}

/** Enough for prices of 18 digits. */
const placesMax = 80;

/** For one project and month. Quantities get six decimal places, or more if needed. */
export function partsOf(charge: Charge, digits: number): readonly LinePart[] {
  const parts = exactParts(charge);
  const amount = charge.amount.units(digits);
  for (let places = 6; ; places++)
    // A third of 0.015 is half a cent, which 0.333… never reaches unless it is rounded up.
    for (const roundsUp of [false, true]) {
      const scale = 10n ** BigInt(places);
      const sum = new Sum();
      const printed = parts.map(({ label, unit, price, quantity: { numerator, denominator } }) => {
        const units =
          (numerator * scale + (roundsUp ? denominator - 1n : denominator / 2n)) / denominator;
        sum.add(units * price.units, scale * price.scale);
        return { label, unit, quantity: decimalText(units, places), price: shortText(price) };
      });
      if (sum.units(digits) === amount || places === placesMax) return printed;
    }
}

function exactParts({ line, quantity, amount, cappedCount }: Charge): readonly ExactPart[] {
  const { tiers, monthlyCap: cap, price } = line;
  const unit = unitOf(line);
  if (tiers !== undefined)
    return tiers
      .map((tier, at) => ({
        label: tierLabel(tier, tiers[at + 1]),
        quantity: quantity.part(tier.above, tiers[at + 1]?.above),
        unit,
        price: tier.price,
      }))
      .filter((part, at) => at === 0 || part.quantity.numerator > 0n);
  if (cap === undefined) return [{ label: '', quantity: quantity.fraction(), unit, price }];
  const label = `below the monthly cap of ${shortText(cap)} each`;
  if (cappedCount === 0) return [{ label, quantity: quantity.fraction(), unit, price }];
  const count = BigInt(cappedCount);
  const uncapped = Sum.of(amount.terms);
  uncapped.add(-count * cap.units, cap.scale);
  const { numerator, denominator } = uncapped.fraction();
  return [
    {
      label: 'at the monthly cap',
      quantity: { numerator: count, denominator: 1n },
      unit: count === 1n ? 'resource' : 'resources',
      price: cap,
    },
    {
      label,
      quantity: { numerator: numerator * price.scale, denominator: denominator * price.units },
      unit,
      price,
    },
  ].filter((part) => part.quantity.numerator > 0n);
}

function tierLabel({ above, price }: Tier, next: Tier | undefined): string {
  return [
    ...(price.units === 0n ? ['free'] : []),
    ...(above.units === 0n ? [] : [`above ${shortText(above)}`]),
    ...(next === undefined ? [] : [`up to ${shortText(next.above)}`]),
  ].join(' ');
}
