/** What people read of an invoice, before it is a page or a PDF. */

import { isoDate } from '#common';
import { decimalText } from '../money/exact.ts';
import type { InvoiceRow } from '../tables.ts';
import { type Content, settled, type Terms } from './content.ts';

export interface Sheet {
  readonly title: string;
  readonly issuer: string;
  readonly customer: string;
  readonly facts: readonly string[];
  /** Name, quantity, price, amount. */
  readonly rows: readonly (readonly string[])[];
  readonly sums: readonly (readonly [name: string, amount: string])[];
  readonly note: string;
  readonly issuedAtMs: number | undefined;
}

export const columns = ['', 'Quantity', 'Price', 'Amount'] as const;

export function sheetOf(
  content: Content,
  terms: Terms,
  issued: Pick<InvoiceRow, 'number' | 'issued_at_us'> | undefined,
): Sheet {
  const { head, lines, taxes, total, digits, currency, issuer } = content;
  const { credits, due } = settled({ ...content, corrects: head.corrects }, terms);
  const money = (amount: bigint) => `${decimalText(amount, digits)} ${currency}`;
  const { customer } = terms;
  const net = lines.reduce((sum, { amount }) => sum + amount, 0n);
  const day = issued && isoDate(issued.issued_at_us);
  return {
    title: titleOf(head.corrects, issued?.number),
    issuer,
    customer: [customer?.name ?? head.project_id, customer?.address, customer?.tax_id]
      .filter((text) => text !== undefined && text !== '')
      .join('\n'),
    facts: [
      `Month: ${head.month}`,
      ...(day ? [`Date: ${day}`] : []),
      `Project: ${head.project_id}`,
    ],
    rows: lines.map(({ name, quantity, unit, price, amount }) => [
      ...[name, `${quantity.replace(/\.?0+$/, '')} ${unit}`, price, money(amount)],
    ]),
    sums: [
      ...(taxes.length === 0 ? [] : [['Net', money(net)] as const]),
      ...taxes.map(({ name, amount }) => [name, money(amount)] as const),
      ['Total', money(total)],
      ...credits.map(({ name, amount }) => [name, money(amount)] as const),
      ...(credits.length === 0 ? [] : [['To pay', money(due)] as const]),
    ],
    note: customer?.note ?? '',
    issuedAtMs: issued && issued.issued_at_us / 1_000,
  };
}

function titleOf(corrects: number | null, number: number | undefined): string {
  if (number === undefined) return 'Draft of an invoice';
  return corrects === null ? `Invoice ${number}` : `Credit note ${number} for invoice ${corrects}`;
}
