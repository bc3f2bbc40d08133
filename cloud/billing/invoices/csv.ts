/** An invoice as CSV. Format 2 appends columns to format 1; its rows still sum to the total. */
import { decimalText, shortText, withoutTrailingZeros } from '../money/exact.ts';
import {
  type Content,
  type InvoiceLine,
  plainPart,
  settlementOf,
  shownTaxes,
  type Tax,
  type Terms,
} from './content.ts';

const firstColumns = [
  'invoice',
  'project',
  'month',
  'line',
  'kind',
  'quantity',
  'unit',
  'price',
  'amount',
  'currency',
] as const;
const allColumns = [
  ...firstColumns,
  'tax_rate',
  'net_amount',
  'calculation',
  'explanation',
] as const;

type Row = Partial<Record<(typeof allColumns)[number], string>>;

export function csvOf(content: Content, terms: Terms, number: number | undefined): string {
  const { head, lines, total, digits, currency } = content;
  const { credits, due } = settlementOf({ ...content, corrects: head.corrects }, terms);
  const row = (line: string, kind: string, amount: bigint): Row => ({
    invoice: String(number ?? 'draft'),
    project: head.project_id,
    month: head.month,
    line,
    kind,
    amount: decimalText(amount, digits),
    currency,
  });
  const rows = [
    ...lines.map((line) => ({
      ...row(line.name, line.kind, line.amount),
      ...lineCells(content, terms, line),
    })),
    ...shownTaxes(content, terms).map((tax) => ({
      ...row(tax.name, 'tax', tax.amount),
      ...taxCells(content, tax),
    })),
    row('Total', '', total),
    ...credits.map(({ name, amount }) => row(name, 'credit', amount)),
    ...(credits.length === 0 ? [] : [row('To pay', '', due)]),
  ];
  const columns = terms.format === undefined ? firstColumns : allColumns;
  return [columns, ...rows.map((cells) => columns.map((name) => cells[name] ?? ''))]
    .map((cells) => `${cells.map(cell).join(',')}\r\n`)
    .join('');
}

function lineCells(content: Content, { format }: Terms, line: InvoiceLine): Row {
  const { quantity, unit, price, tax, parts, pricesFrom } = line;
  if (format === undefined) return { quantity, unit, price };
  const products = parts.map((part) => `${withoutTrailingZeros(part.quantity)} * ${part.price}`);
  const labels = parts.map(({ label }) => label).join(' + ');
  return {
    quantity: plainPart(line)?.quantity ?? quantity,
    unit,
    price,
    tax_rate: tax === undefined ? '' : shortText(tax.percent),
    calculation: signed(content, products.join(' + ')),
    explanation: [labels, pricesFrom && `prices from ${pricesFrom}`].filter(Boolean).join('; '),
  };
}

function taxCells(content: Content, { percent, net }: Tax): Row {
  const factor = shortText({ units: percent.units, scale: percent.scale * 100n });
  return {
    tax_rate: shortText(percent),
    net_amount: decimalText(net, content.digits),
    calculation: signed(
      content,
      `${decimalText(net < 0n ? -net : net, content.digits)} * ${factor}`,
    ),
  };
}

/** A spreadsheet would take a leading minus for a formula. */
const signed = ({ head }: Content, sum: string): string =>
  head.corrects === null ? sum : `(${sum}) * -1`;

/** RFC 4180 quoting. Values that a spreadsheet would run as a formula are escaped. */
function cell(text: string): string {
  const safe = /^(?:[=+@\t\r]|-(?![\d.]+$))/.test(text) ? `'${text}` : text;
  return /[",\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}
