/** What stands on an invoice: a project's month line by line, taxes, and credits that pay a part. Every amount is a whole number of the currency's last place. */
import type { BillingCore } from '../core.ts';
import { invalid } from '../failures.ts';
import { type Charge, monthStartUs } from '../money/charge.ts';
import { type Decimal, decimalText, Sum } from '../money/exact.ts';
import { unitOf } from '../money/price-book.ts';
import type { CustomerRow, InvoiceRow } from '../tables.ts';

export type Head = Pick<InvoiceRow, 'project_id' | 'month' | 'corrects' | 'price_book'>;

export type Customer = Pick<CustomerRow, 'name' | 'address' | 'tax_id' | 'tax_free' | 'note'>;

export interface PaidByCredit {
  readonly id: string;
  readonly name: string;
  readonly amount: string;
}

/** As they were when the invoice was issued. */
export interface Terms {
  readonly customer: Customer | undefined;
  readonly credits: readonly PaidByCredit[];
}

export interface InvoiceLine {
  readonly name: string;
  readonly kind: string;
  readonly quantity: string;
  readonly unit: string;
  readonly price: string;
  readonly amount: bigint;
}

export interface Named {
  readonly name: string;
  readonly amount: bigint;
}

export interface Content {
  readonly head: Head;
  readonly issuer: string;
  readonly currency: string;
  readonly digits: number;
  readonly lines: readonly InvoiceLine[];
  readonly taxes: readonly Named[];
  readonly total: bigint;
  readonly usageDigest: string;
}

export function monthOf(text: string): { readonly fromUs: number; readonly toUs: number } {
  const fromUs = /^\d{4}-(0[1-9]|1[0-2])$/.test(text)
    ? Date.parse(`${text}-01T00:00:00Z`) * 1_000
    : Number.NaN;
  if (Number.isNaN(fromUs)) throw invalid(`No month: ${text.slice(0, 40)}; write it as 2026-12`);
  return { fromUs, toUs: monthStartUs(fromUs, 1) };
}

/** Of a credit note everything is negative. */
export async function contentOf(
  core: BillingCore,
  head: Head,
  customer: Customer | undefined,
): Promise<Content> {
  const { charges, usageDigest } = await core.costs({
    projectId: head.project_id,
    version: head.price_book,
    ...monthOf(head.month),
  });
  const currencies = new Set(charges.map(({ book }) => book.currency));
  if (currencies.size > 1) throw invalid('Prices changed their currency within the month');
  const last = charges.at(-1)?.book ?? (await core.priceBooks(head.price_book)).at(-1);
  const digits = Math.max(0, ...charges.map(({ book }) => book.digits));
  const sign = head.corrects === null ? 1n : -1n;
  const lines = charges.map(({ line, amount, quantity }) => ({
    name: line.name,
    kind: line.kind,
    quantity: quantity.text(6),
    unit: unitOf(line),
    price: line.priceText,
    amount: amount.units(digits) * sign,
  }));
  const amounts = lines.map(({ amount }) => amount);
  const taxes = customer?.tax_free === 1 ? [] : taxesOn(charges, amounts);
  return {
    head,
    lines,
    taxes,
    digits,
    usageDigest,
    issuer: last?.issuer ?? '',
    currency: last?.currency ?? '',
    total: [...amounts, ...taxes.map(({ amount }) => amount)].reduce((sum, one) => sum + one, 0n),
  };
}

/** Once for each rate, on the sum of what has it. */
function taxesOn(charges: readonly Charge[], amounts: readonly bigint[]): readonly Named[] {
  const sums = new Map<string, { readonly tax: Decimal; sum: bigint }>();
  for (const [at, { line, book }] of charges.entries()) {
    if (line.tax.units === 0n) continue;
    const name = `${book.taxName} ${percentText(line.tax)} %`;
    const known = sums.get(name) ?? { tax: line.tax, sum: 0n };
    sums.set(name, known);
    known.sum += amounts[at] ?? 0n;
  }
  return [...sums].map(([name, { tax, sum }]) => {
    const amount = new Sum();
    amount.add(sum * tax.units, 100n * tax.scale);
    return { name, amount: amount.units(0) };
  });
}

const percentText = ({ units, scale }: Decimal): string => {
  const text = decimalText(units, String(scale).length - 1);
  return text.includes('.') ? text.replace(/\.?0+$/, '') : text;
};

/** What credits have paid of it, and what is left to pay. */
export function settled(
  { corrects, digits, total }: Pick<Content, 'digits' | 'total'> & Pick<Head, 'corrects'>,
  { credits }: Terms,
): { readonly credits: readonly Named[]; readonly due: bigint } {
  const sign = corrects === null ? -1n : 1n;
  const paid = credits.map(({ name, amount }) => ({
    name: `Credit: ${name}`,
    amount: unitsOf(amount, digits) * sign,
  }));
  return { credits: paid, due: paid.reduce((sum, { amount }) => sum + amount, total) };
}

/** Of an amount as it is stored, which has no more places than the currency. */
export function unitsOf(text: string, digits: number): bigint {
  const [whole = '0', fraction = ''] = text.split('.');
  return BigInt(whole + fraction.slice(0, digits).padEnd(digits, '0'));
}
