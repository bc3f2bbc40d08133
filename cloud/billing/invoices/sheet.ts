/** The text of an invoice, shared by the HTML and PDF renderers. */

import { isoDate } from '#common';
import { decimalText, withoutTrailingZeros } from '../money/exact.ts';
import type { InvoiceRow } from '../tables.ts';
import {
  type Content,
  type InvoiceLine,
  plainPart,
  settlementOf,
  shownTaxes,
  type Terms,
  unitsOf,
} from './content.ts';

export interface InvoiceSheet {
  readonly title: string;
  readonly issuer: string;
  readonly customer: string;
  readonly facts: readonly string[];
  /** Name, quantity, price, amount. */
  readonly rows: readonly (readonly string[])[];
  readonly sums: readonly (readonly [name: string, amount: string])[];
  /** A second table, of the amounts in `rows` that servers caused. */
  readonly servers?: InvoiceSheet['rows'];
  readonly note: string;
  readonly issuedAtMs: number | undefined;
}

export const columns = ['', 'Quantity', 'Price', 'Amount'] as const;
export const serverColumns = ['Servers included above', '', '', 'Net amount'] as const;

export function sheetOf(
  content: Content,
  terms: Terms,
  issued: Pick<InvoiceRow, 'number' | 'issued_at_us'> | undefined,
): InvoiceSheet {
  const { head, lines, total, digits, currency, issuer } = content;
  const { credits, due } = settlementOf({ ...content, corrects: head.corrects }, terms);
  const money = (amount: bigint) => `${decimalText(amount, digits)} ${currency}`;
  const { customer, format } = terms;
  const taxes = shownTaxes(content, terms);
  const net = lines.reduce((sum, { amount }) => sum + amount, 0n);
  const sign = head.corrects === null ? 1n : -1n;
  const servers = (terms.servers ?? []).map(({ id, name, amount }) => [
    name && id ? `${name} (${id.slice(0, 8)})` : name || id,
    '',
    '',
    money(unitsOf(amount, digits) * sign),
  ]);
  const day = issued && isoDate(issued.issued_at_us);
  return {
    title: titleOf(head.corrects, issued?.number),
    issuer,
    customer: [
      customer?.name ?? terms.projectName ?? head.project_id,
      customer?.address,
      customer?.tax_id,
    ]
      .filter((text) => text !== undefined && text !== '')
      .join('\n'),
    facts: [
      `Month: ${head.month}`,
      ...(day ? [`Date: ${day}`] : []),
      `Project: ${head.project_id}`,
    ],
    rows: lines.flatMap((line) =>
      format === undefined
        ? [[line.name, quantityText(line), line.price, money(line.amount)]]
        : explainedRows(line, money(line.amount)),
    ),
    sums: [
      ...(taxes.length === 0 ? [] : [['Net', money(net)] as const]),
      ...taxes.map(
        (tax) =>
          [
            format === undefined ? tax.name : `${tax.name} of ${money(tax.net)}`,
            money(tax.amount),
          ] as const,
      ),
      ['Total', money(total)],
      ...credits.map(({ name, amount }) => [name, money(amount)] as const),
      ...(credits.length === 0 ? [] : [['To pay', money(due)] as const]),
    ],
    ...(servers.length > 0 && { servers }),
    note: customer?.note ?? '',
    issuedAtMs: issued && issued.issued_at_us / 1_000,
  };
}

const quantityText = ({ quantity, unit }: Pick<InvoiceLine, 'quantity' | 'unit'>): string =>
  `${withoutTrailingZeros(quantity)} ${unit}`;

/** Parts have no amounts of their own, because only their sum is rounded. */
function explainedRows(line: InvoiceLine, amount: string): InvoiceSheet['rows'] {
  const notes = [line.pricesFrom && `prices from ${line.pricesFrom}`, line.tax?.name].filter(
    Boolean,
  );
  const name = notes.length === 0 ? line.name : `${line.name} (${notes.join(', ')})`;
  const plain = plainPart(line);
  if (plain !== undefined) return [[name, quantityText(plain), plain.price, amount]];
  return [
    [name, quantityText(line), '', amount],
    ...line.parts.map((part) => [`– ${part.label}`, quantityText(part), part.price, '']),
  ];
}

function titleOf(corrects: number | null, number: number | undefined): string {
  if (number === undefined) return 'Draft invoice';
  return corrects === null ? `Invoice ${number}` : `Credit note ${number} for invoice ${corrects}`;
}
