/** Parses price books. docs/operator/billing.md describes their YAML format. */
import Type, { type Static } from 'typebox';
import { Value } from 'typebox/value';
import { parseDocument } from 'yaml';
import { messageOf, typingHint } from '#common';
import { closedObject } from '#core/api';
import { type UsageKind, usageKinds } from '#core/usage';
import { invalid } from '../failures.ts';
import { type Decimal, decimalOf, plainText } from './exact.ts';

/** Counters, which are priced per unit instead of per unit of time. */
const countedKinds: ReadonlySet<string> = new Set(['object-traffic', 'network-traffic']);

const price = Type.Union([Type.Number({ minimum: 0 }), Type.String({ maxLength: 40 })]);
const fact = Type.Union([Type.String({ maxLength: 255 }), Type.Number(), Type.Boolean()]);

const TierInput = closedObject({ above: price, price });

const Line = closedObject({
  name: Type.String({ minLength: 1, maxLength: 100 }),
  kind: Type.Enum([...usageKinds]),
  when: Type.Optional(Type.Record(Type.String(), Type.Union([fact, Type.Array(fact)]))),
  unit: Type.Optional(Type.String({ maxLength: 40 })),
  quantity: Type.Optional(Type.String({ maxLength: 80 })),
  price,
  per: Type.Optional(Type.Enum(['hour', 'month'])),
  monthly_cap: Type.Optional(price),
  free: Type.Optional(price),
  tiers: Type.Optional(
    Type.Array(TierInput, {
      minItems: 1,
      maxItems: 20,
    }),
  ),
  tax: Type.Optional(price),
});

const Book = closedObject({
  currency: Type.String({ pattern: '^[A-Z]{3}$' }),
  digits: Type.Optional(Type.Integer({ minimum: 0, maximum: 6 })),
  valid_from: Type.String({ pattern: '^\\d{4}-\\d{2}-\\d{2}$' }),
  issuer: Type.Optional(Type.String({ maxLength: 1_000 })),
  tax_name: Type.Optional(Type.String({ minLength: 1, maxLength: 40 })),
  tax: Type.Optional(price),
  lines: Type.Array(Line, { minItems: 1, maxItems: 1_000 }),
});

export interface PriceLine {
  readonly name: string;
  readonly kind: UsageKind;
  readonly when: Readonly<Record<string, readonly (string | number | boolean)[]>>;
  readonly unit: string;
  /** The price is multiplied by `fact / divisor`, or by 1 if this is undefined. */
  readonly quantity: { readonly fact: string; readonly divisor: bigint } | undefined;
  readonly price: Decimal;
  readonly priceText: string;
  /** Undefined for counters. */
  readonly per: 'hour' | 'month' | undefined;
  readonly monthlyCap: Decimal | undefined;
  /** Applies to a project's monthly quantity, starting at zero. Undefined for a flat price. */
  readonly tiers: readonly Tier[] | undefined;
  /** In percent. */
  readonly tax: Decimal;
}

export interface Tier {
  readonly above: Decimal;
  readonly price: Decimal;
}

export interface PriceBook {
  readonly currency: string;
  /** Decimal places of amounts. */
  readonly digits: number;
  readonly validFromUs: number;
  /** The name, address and registration numbers that invoices show. */
  readonly issuer: string;
  readonly taxName: string;
  readonly lines: readonly PriceLine[];
}

export function parsePriceBook(text: string): PriceBook {
  const input = contentOf(text);
  if (!Value.Check(Book, input))
    throw invalid(`The price book is invalid at ${schemaProblem(input)}${typingHint(text)}`);
  const validFromMs = Date.parse(`${input.valid_from}T00:00:00Z`);
  if (Number.isNaN(validFromMs))
    throw invalid(
      `valid_from ${input.valid_from} is not a valid date; use a date such as 2026-12-01`,
    );
  const names = new Set(input.lines.map(({ name }) => name));
  if (names.size < input.lines.length)
    throw invalid('Two lines of the price book have the same name. Give each line a unique name');
  return {
    currency: input.currency,
    digits: input.digits ?? 2,
    validFromUs: validFromMs * 1_000,
    issuer: input.issuer ?? '',
    taxName: input.tax_name ?? 'Tax',
    lines: input.lines.map((line) => lineOf(line, input.tax ?? 0)),
  };
}

/** Such as `GiB month` or `GB`. */
export const unitOf = ({ unit, per }: PriceLine): string =>
  per === undefined ? unit : `${unit} ${per}`;

/** Reports an unknown field first, since it is often a misspelled required field. */
function schemaProblem(input: unknown): string {
  const errors = Value.Errors(Book, input);
  const error = errors.find(({ keyword }) => keyword === 'boolean') ?? errors[0];
  const path = error?.instancePath ?? '';
  const location = path.slice(0, 200) || 'its beginning';
  if (error?.keyword === 'boolean') {
    const within = path.includes('/tiers/') ? TierInput : path.startsWith('/lines/') ? Line : Book;
    const comma = /\/\d+$/.test(path) ? ' (write decimals with a point, and no separators)' : '';
    return `${location}: unknown field${comma}; the fields are ${Object.keys(within.properties).join(', ')}`;
  }
  if (error?.keyword === 'enum')
    return `${location}: must be one of ${error.params.allowedValues.join(', ')}`;
  if (input === null) return `${location}: it is empty`;
  if (path === '/currency') return `${location}: must be three capital letters, such as EUR`;
  if (path === '/valid_from') return `${location}: must be a date written as 2026-12-01`;
  return `${location}: ${error?.message}`;
}

export function contentOf(text: string): unknown {
  // A number of up to 15 digits converts back to the text that was written.
  const document = parseDocument(text, { uniqueKeys: true, schema: 'core' });
  const [error] = document.errors;
  if (error !== undefined)
    throw invalid(`The price book is not valid YAML${typingHint(text)}: ${messageOf(error)}`);
  try {
    return document.toJS({ maxAliasCount: 0 });
  } catch (failure) {
    throw invalid(`The price book is not valid YAML: ${messageOf(failure)}`);
  }
}

function lineOf(line: Static<typeof Line>, usualTax: string | number): PriceLine {
  const decimal = (name: string, value: string | number): Decimal => {
    const decimal = decimalOf(plainText(value));
    if (decimal === undefined || decimal.units < 0n)
      throw invalid(
        `Price line ${line.name} has an invalid ${name}: ${value}; write a plain number such as 0.05, without a unit`,
      );
    return decimal;
  };
  const tiers = tiersOf(line, decimal);
  const isCounted = countedKinds.has(line.kind);
  if (isCounted !== (line.per === undefined))
    throw invalid(
      isCounted
        ? `Price line ${line.name} charges for counted units, not for time. Remove "per: ${line.per}"`
        : `Price line ${line.name} has no period. Add "per: hour" or "per: month"`,
    );
  const when = Object.entries(line.when ?? {}).map(([name, value]) => [name, [value].flat()]);
  return {
    name: line.name,
    kind: line.kind,
    per: line.per,
    when: Object.fromEntries(when),
    unit: line.unit ?? line.kind,
    quantity: line.quantity === undefined ? undefined : quantityOf(line.quantity),
    price: decimal('price', line.price),
    priceText: [line.price, ...(line.tiers ?? []).map((tier) => tier.price)]
      .map(plainText)
      .join(' / '),
    monthlyCap:
      line.monthly_cap === undefined ? undefined : decimal('monthly_cap', line.monthly_cap),
    tiers,
    tax: decimal('tax', line.tax ?? usualTax),
  };
}

const nothing: Decimal = { units: 0n, scale: 1n };

/** A free amount becomes a first tier with a price of zero. */
function tiersOf(
  line: Static<typeof Line>,
  decimal: (name: string, value: string | number) => Decimal,
): readonly Tier[] | undefined {
  const { free, tiers: input = [] } = line;
  if (free === undefined && input.length === 0) return undefined;
  if (line.monthly_cap !== undefined)
    throw invalid(
      `Price line ${line.name} combines monthly_cap with free or tiers. Remove one of them`,
    );
  const first = { above: nothing, price: decimal('price', line.price) };
  const tiers = [
    ...(free === undefined
      ? [first]
      : [
          { above: nothing, price: nothing },
          { ...first, above: decimal('free', free) },
        ]),
    ...input.map((tier) => ({
      above: decimal('tier', tier.above),
      price: decimal('tier', tier.price),
    })),
  ];
  const isUnordered = tiers.some(({ above }, at) => {
    const before = tiers[at - 1]?.above;
    return before !== undefined && above.units * before.scale <= before.units * above.scale;
  });
  if (isUnordered)
    throw invalid(
      `Each tier of price line ${line.name} must begin above the previous one. List the tiers in ascending order`,
    );
  return tiers;
}

function quantityOf(text: string): PriceLine['quantity'] {
  const match = /^\s*(\w+)\s*(?:\/\s*([1-9]\d{0,15}))?\s*$/.exec(text);
  if (match === null)
    throw invalid(
      `Invalid quantity "${text}". Use a fact such as vcpus, or a quotient such as memory_mib / 1024`,
    );
  return { fact: match[1] ?? '', divisor: BigInt(match[2] ?? 1) };
}
