/** Exact arithmetic for money and quantities: integer fractions, rounded only for output. */

export interface Fraction {
  readonly numerator: bigint;
  readonly denominator: bigint;
}

/** Denominator → numerator. */
export type Terms = ReadonlyMap<bigint, bigint>;

/** Keeps a numerator per denominator. There are few denominators, so adding is cheap. */
export class Sum {
  private readonly parts = new Map<bigint, bigint>();

  static of(terms: Terms): Sum {
    const sum = new Sum();
    for (const [denominator, numerator] of terms) sum.add(numerator, denominator);
    return sum;
  }

  get terms(): Terms {
    return this.parts;
  }

  add(numerator: bigint, denominator: bigint): void {
    this.parts.set(denominator, (this.parts.get(denominator) ?? 0n) + numerator);
  }

  addAll(other: Sum, times = 1n): void {
    for (const [denominator, numerator] of other.parts) this.add(numerator * times, denominator);
  }

  isMoreThan(other: Sum): boolean {
    const [a, b] = [this.fraction(), other.fraction()];
    return a.numerator * b.denominator > b.numerator * a.denominator;
  }

  /** Rounds to `digits` decimal places, half away from zero: `-12.50`. */
  text(digits: number): string {
    return decimalText(this.units(digits), digits);
  }

  /** Rounds like `text`, to an integer of minor units. */
  units(digits: number): bigint {
    const { numerator, denominator } = this.fraction();
    const scaled = numerator * 10n ** BigInt(digits);
    const size = scaled < 0n ? -scaled : scaled;
    const rounded = (size * 2n + denominator) / (denominator * 2n);
    return scaled < 0n ? -rounded : rounded;
  }

  /** The portion between two amounts; without `upTo`, everything above the first. */
  part(above: Decimal, upTo: Decimal | undefined): Fraction {
    const { numerator, denominator } = this.fraction();
    const top = upTo?.scale ?? 1n;
    const scale = denominator * above.scale * top;
    const all = numerator * above.scale * top;
    const most = upTo === undefined ? all : upTo.units * denominator * above.scale;
    const within = (all < most ? all : most) - above.units * denominator * top;
    return { numerator: within > 0n ? within : 0n, denominator: scale };
  }

  shareOf(part: Sum, whole: Sum): Sum {
    const [own, some, all] = [this.fraction(), part.fraction(), whole.fraction()];
    const share = new Sum();
    if (all.numerator !== 0n)
      share.add(
        own.numerator * some.numerator * all.denominator,
        own.denominator * some.denominator * all.numerator,
      );
    return share;
  }

  fraction(): Fraction {
    let numerator = 0n;
    let denominator = 1n;
    for (const [below, above] of this.parts) {
      const common = (denominator / divisor(denominator, below)) * below;
      numerator = numerator * (common / denominator) + above * (common / below);
      denominator = common;
    }
    return { numerator, denominator };
  }
}

function divisor(a: bigint, b: bigint): bigint {
  let [large, small] = [a, b];
  while (small !== 0n) [large, small] = [small, large % small];
  return large;
}

export function decimalText(units: bigint, digits: number): string {
  const sign = units < 0n ? '-' : '';
  const text = String(units < 0n ? -units : units).padStart(digits + 1, '0');
  if (digits === 0) return sign + text;
  return `${sign}${text.slice(0, -digits)}.${text.slice(-digits)}`;
}

export interface Decimal {
  readonly units: bigint;
  /** A power of ten. */
  readonly scale: bigint;
}

export const withoutTrailingZeros = (text: string): string =>
  text.includes('.') ? text.replace(/\.?0+$/, '') : text;

export const shortText = ({ units, scale }: Decimal): string =>
  withoutTrailingZeros(decimalText(units, String(scale).length - 1));

/** Formats a number without an exponent: `4e-7` becomes `0.0000004`. */
export function plainText(value: string | number): string {
  const match = typeof value === 'number' ? /^(\d)\.?(\d*)e-(\d+)$/.exec(String(value)) : null;
  if (match === null) return String(value);
  const [, first, rest, exponent] = match;
  return `0.${'0'.repeat(Number(exponent) - 1)}${first}${rest}`;
}

/** Parses a decimal such as `0.0125` exactly; undefined if it is malformed. */
export function decimalOf(text: string): Decimal | undefined {
  const match = /^(-?)(\d{1,18})(?:\.(\d{1,18}))?$/.exec(text);
  if (match === null) return undefined;
  const [, sign = '', whole = '0', fraction = ''] = match;
  return { units: BigInt(`${sign}${whole}${fraction}`), scale: 10n ** BigInt(fraction.length) };
}
