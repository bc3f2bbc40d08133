/** The lines, taxes and credits of an invoice. Amounts are in the currency's minor unit. */
import { isoDate } from '#common';

import type { BillingCore } from '../core.ts';
import { invalid } from '../failures.ts';
import { monthStartUs } from '../money/charge.ts';
import { type Decimal, Sum, shortText } from '../money/exact.ts';
import { unitOf } from '../money/price-book.ts';
import type { CustomerRow, InvoiceRow } from '../tables.ts';
import { type LinePart, partsOf } from './calculation.ts';

export type InvoiceHeader = Pick<InvoiceRow, 'project_id' | 'month' | 'corrects' | 'price_book'>;

export type Customer = Pick<CustomerRow, 'name' | 'address' | 'tax_id' | 'tax_free' | 'note'>;

export interface PaidByCredit {
  readonly id: string;
  readonly name: string;
  readonly amount: string;
}

export interface ServerShare {
  readonly id: string;
  readonly name: string;
  /** Before tax. */
  readonly amount: string;
}

/** A snapshot from when the invoice was issued. */
export interface Terms {
  readonly customer: Customer | undefined;
  readonly credits: readonly PaidByCredit[];
  /** Absent up to release 0.7. Only the PDF shows it. */
  readonly projectName?: string | undefined;
  /** Absent up to release 0.5. */
  readonly servers?: readonly ServerShare[];
  /** Absent in format 1. An issued invoice keeps its format, since its digest covers the bytes. */
  readonly format?: typeof currentFormat;
}

export const currentFormat = 2;

export interface InvoiceLine {
  readonly name: string;
  readonly kind: string;
  readonly quantity: string;
  readonly unit: string;
  readonly price: string;
  readonly parts: readonly LinePart[];
  /** The first day of its price book, if the month has several. */
  readonly pricesFrom: string | undefined;
  /** Undefined if the invoice has no taxes. */
  readonly tax: TaxRate | undefined;
  readonly amount: bigint;
}

export interface NamedAmount {
  readonly name: string;
  readonly amount: bigint;
}

export interface TaxRate {
  readonly name: string;
  readonly percent: Decimal;
}

export interface Tax extends TaxRate, NamedAmount {
  readonly net: bigint;
}

export interface Content {
  readonly head: InvoiceHeader;
  readonly issuer: string;
  readonly currency: string;
  readonly digits: number;
  readonly lines: readonly InvoiceLine[];
  readonly taxes: readonly Tax[];
  readonly total: bigint;
  readonly usageDigest: string;
}

export function monthOf(text: string): { readonly fromUs: number; readonly toUs: number } {
  const fromUs = /^\d{4}-(0[1-9]|1[0-2])$/.test(text)
    ? Date.parse(`${text}-01T00:00:00Z`) * 1_000
    : Number.NaN;
  if (Number.isNaN(fromUs))
    throw invalid(`Invalid month ${text.slice(0, 40)}. Use the form 2026-12`);
  return { fromUs, toUs: monthStartUs(fromUs, 1) };
}

/** All amounts of a credit note are negative. */
export async function contentOf(
  core: Pick<BillingCore, 'costs' | 'priceBooks'>,
  head: InvoiceHeader,
  customer: Customer | undefined,
): Promise<Content> {
  const { charges, usageDigest } = await core.costs({
    projectId: head.project_id,
    version: head.price_book,
    ...monthOf(head.month),
  });
  const currencies = new Set(charges.map(({ book }) => book.currency));
  if (currencies.size > 1)
    throw invalid(
      `The invoice for ${head.month} cannot be computed, because the month has price books in different currencies. Use the report /v2/summary for each period`,
    );
  const last = charges.at(-1)?.book ?? (await core.priceBooks(head.price_book)).at(-1);
  const digits = Math.max(0, ...charges.map(({ book }) => book.digits));
  const sign = head.corrects === null ? 1n : -1n;
  const isTaxed = customer?.tax_free !== 1 && charges.some(({ line }) => line.tax.units > 0n);
  const pricesChange = charges.some(({ book }) => book !== last);
  const lines = charges.map((charge): InvoiceLine => {
    const { book, line, amount, quantity } = charge;
    return {
      name: line.name,
      kind: line.kind,
      quantity: quantity.text(6),
      unit: unitOf(line),
      price: line.priceText,
      parts: partsOf(charge, digits),
      pricesFrom: pricesChange ? isoDate(book.validFromUs) : undefined,
      tax: isTaxed
        ? { name: `${book.taxName} ${shortText(line.tax)} %`, percent: line.tax }
        : undefined,
      amount: amount.units(digits) * sign,
    };
  });
  const taxes = taxesOn(lines);
  return {
    head,
    lines,
    taxes,
    digits,
    usageDigest,
    issuer: last?.issuer ?? '',
    currency: last?.currency ?? '',
    total: [...lines, ...taxes].reduce((sum, { amount }) => sum + amount, 0n),
  };
}

/** Each tax is rounded once, on the net sum of its rate. */
function taxesOn(lines: readonly InvoiceLine[]): readonly Tax[] {
  const rates = new Map<string, Omit<Tax, 'amount'>>();
  for (const { tax, amount } of lines)
    if (tax !== undefined)
      rates.set(tax.name, { ...tax, net: (rates.get(tax.name)?.net ?? 0n) + amount });
  return [...rates.values()].map((rate) => {
    const amount = new Sum();
    amount.add(rate.net * rate.percent.units, 100n * rate.percent.scale);
    return { ...rate, amount: amount.units(0) };
  });
}

/** Format 1 omits the rate of zero. */
export const shownTaxes = ({ taxes }: Content, { format }: Terms): readonly Tax[] =>
  taxes.filter(({ percent }) => format !== undefined || percent.units > 0n);

/** The only part of a line that has no cap, free amount or tiers. */
export const plainPart = ({ parts }: InvoiceLine): LinePart | undefined =>
  parts.find(({ label }) => label === '');

export function settlementOf(
  { corrects, digits, total }: Pick<Content, 'digits' | 'total'> & Pick<InvoiceHeader, 'corrects'>,
  { credits }: Terms,
): { readonly credits: readonly NamedAmount[]; readonly due: bigint } {
  const sign = corrects === null ? -1n : 1n;
  const paid = credits.map(({ name, amount }) => ({
    name: `Credit: ${name}`,
    amount: unitsOf(amount, digits) * sign,
  }));
  return { credits: paid, due: paid.reduce((sum, { amount }) => sum + amount, total) };
}

/** Converts a stored amount, which has no more decimal places than the currency. */
export function unitsOf(text: string, digits: number): bigint {
  const [whole = '0', fraction = ''] = text.split('.');
  return BigInt(whole + fraction.slice(0, digits).padEnd(digits, '0'));
}
